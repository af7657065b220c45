package main

import (
	"bufio"
	"fmt"
	"log"
	"os"

	"github.com/IBM/sarama"
)

// sendLines sends each line of the input as a record, and prints the errors.
func sendLines(topic string) {
	producer, err := sarama.NewSyncProducer([]string{boot}, configWithVersion())
	if err != nil {
		log.Fatal(err)
	}
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		message := &sarama.ProducerMessage{Topic: topic, Value: sarama.StringEncoder(lines.Text())}
		if _, _, err := producer.SendMessage(message); err != nil {
			fmt.Println(err)
		}
	}
}
