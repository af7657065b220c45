package main

import (
	"bufio"
	"fmt"
	"log"
	"os"

	"github.com/twmb/franz-go/pkg/kgo"
)

// sendLines sends each line of the input as a record, and prints the errors.
func sendLines(topic string) {
	client, err := kgo.NewClient(kgo.SeedBrokers(boot), kgo.DefaultProduceTopic(topic))
	if err != nil {
		log.Fatal(err)
	}
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		if err := client.ProduceSync(ctx, kgo.StringRecord(lines.Text())).FirstErr(); err != nil {
			fmt.Println(err)
		}
	}
}
