package main

import (
	"fmt"
	"log"
	"os"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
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
	client, err := kgo.NewClient(kgo.SeedBrokers(boot), kgo.ConsumeTopics(topic), kgo.ConsumerGroup(group))
	if err != nil {
		log.Fatal(err)
	}
	for {
		fetches := client.PollFetches(ctx)
		fetches.EachRecord(func(record *kgo.Record) { fmt.Println(string(record.Value)) })
		if err := fetches.Err(); err != nil {
			onError(err)
		}
	}
}
