package main

import (
	"log"

	"github.com/IBM/sarama"
	"github.com/xdg-go/scram"
)

func init() {
	sarama.Logger = log.New(log.Writer(), "", log.Lmicroseconds)
}

type scramLogin struct{ *scram.ClientConversation }

func (s *scramLogin) Begin(user, password, authorizationID string) error {
	client, err := scram.SHA512.NewClient(user, password, authorizationID)
	if err == nil {
		s.ClientConversation = client.NewConversation()
	}
	return err
}

func (a *application) saramaConfig() *sarama.Config {
	config := sarama.NewConfig()
	config.ClientID = a.name
	config.Producer.Partitioner = sarama.NewManualPartitioner
	config.Producer.Return.Successes = true
	config.Consumer.Offsets.Initial = sarama.OffsetOldest
	if a.tls != nil {
		config.Net.TLS.Enable, config.Net.TLS.Config = true, a.tls
		login := &config.Net.SASL
		login.Enable, login.Mechanism, login.User, login.Password = true, sarama.SASLTypeSCRAMSHA512, a.user, a.password
		login.SCRAMClientGeneratorFunc = func() sarama.SCRAMClient { return &scramLogin{} }
	}
	return config
}

func (a *application) produceWithSarama() error {
	producer, err := sarama.NewSyncProducer(a.brokers, a.saramaConfig())
	if err != nil {
		return err
	}
	for r := range a.unsent {
		if a.running.Err() != nil {
			break
		}
		_, _, err := producer.SendMessage(
			&sarama.ProducerMessage{Topic: r.topic, Partition: r.partition, Value: sarama.StringEncoder(r.value)})
		a.reportResult(r.value, err)
	}
	return producer.Close()
}

func (a *application) Setup(sarama.ConsumerGroupSession) error   { return nil }
func (a *application) Cleanup(sarama.ConsumerGroupSession) error { return nil }

func (a *application) ConsumeClaim(session sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	for message := range claim.Messages() {
		a.report("received", "%s %d", message.Value, message.Offset)
		session.MarkMessage(message, "")
	}
	return nil
}

func (a *application) consumeWithSarama() error {
	group, err := sarama.NewConsumerGroup(a.brokers, a.name, a.saramaConfig())
	if err != nil {
		return err
	}
	for a.running.Err() == nil {
		a.reportError(group.Consume(a.running, a.topics, a))
	}
	return group.Close()
}
