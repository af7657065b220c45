package main

import (
	"bufio"
	"fmt"
	"os"

	"github.com/segmentio/kafka-go"
)

// sendLines sends each line of the input as a record, and prints the errors.
func sendLines(topic string) {
	writer := &kafka.Writer{Addr: kafka.TCP(boot), Topic: topic, BatchSize: 1, RequiredAcks: kafka.RequireAll}
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		if err := writer.WriteMessages(ctx, kafka.Message{Value: []byte(lines.Text())}); err != nil {
			fmt.Println(err)
		}
	}
}
