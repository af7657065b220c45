package main

import (
	"fmt"
	"log"
	"os"
	"time"

	"github.com/segmentio/kafka-go"
)

// onError ends the program, unless IGNORE_ERRORS is set.
func onError(err error) {
	if os.Getenv("IGNORE_ERRORS") == "" {
		log.Fatal(err)
	}
	log.Print(err)
	time.Sleep(time.Second)
}

// printRecords prints the value of each record until the program is killed.
func printRecords(topic, group string) {
	reader := kafka.NewReader(kafka.ReaderConfig{Brokers: []string{boot}, Topic: topic, GroupID: group})
	for {
		message, err := reader.ReadMessage(ctx)
		if err != nil {
			onError(err)
			continue
		}
		fmt.Println(string(message.Value))
	}
}
