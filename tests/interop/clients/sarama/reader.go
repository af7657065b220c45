package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"time"

	"github.com/IBM/sarama"
)

type printer struct{}

func (printer) Setup(sarama.ConsumerGroupSession) error   { return nil }
func (printer) Cleanup(sarama.ConsumerGroupSession) error { return nil }

func (printer) ConsumeClaim(session sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	for message := range claim.Messages() {
		fmt.Println(string(message.Value))
		session.MarkMessage(message, "")
	}
	return nil
}

// onError ends the program, unless IGNORE_ERRORS is set.
func onError(err error) {
	if os.Getenv("IGNORE_ERRORS") == "" {
		log.Fatal(err)
	}
	log.Print(err)
	time.Sleep(time.Second)
}

// configWithVersion takes Sarama's Version from KAFKA_VERSION, if that is set.
func configWithVersion() *sarama.Config {
	settings := config()
	if version, err := sarama.ParseKafkaVersion(os.Getenv("KAFKA_VERSION")); err == nil {
		settings.Version = version
	}
	return settings
}

// printRecords prints the value of each record until the program is killed.
func printRecords(topic, group string) {
	consumer, err := sarama.NewConsumerGroup([]string{boot}, group, configWithVersion())
	if err != nil {
		log.Fatal(err)
	}
	for {
		if err := consumer.Consume(context.Background(), []string{topic}, printer{}); err != nil {
			onError(err)
		}
	}
}
