package main

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

func (a *application) franzClient(options ...kgo.Opt) (*kgo.Client, error) {
	options = append(options, kgo.ClientID(a.name), kgo.SeedBrokers(a.brokers...))
	if a.tls != nil {
		login := scram.Auth{User: a.user, Pass: a.password}
		options = append(options, kgo.DialTLSConfig(a.tls), kgo.SASL(login.AsSha512Mechanism()))
	}
	return kgo.NewClient(options...)
}

func (a *application) produceWithFranz() error {
	client, err := a.franzClient(kgo.RecordPartitioner(kgo.ManualPartitioner()))
	if err != nil {
		return err
	}
	defer client.Close()
	for r := range a.unsent {
		client.Produce(context.Background(), &kgo.Record{Topic: r.topic, Partition: r.partition, Value: []byte(r.value)},
			func(_ *kgo.Record, err error) { a.reportResult(r.value, err) })
	}
	closing, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	return client.Flush(closing)
}

func (a *application) consumeWithFranz() error {
	client, err := a.franzClient(kgo.ConsumerGroup(a.name), kgo.ConsumeTopics(a.topics...))
	if err != nil {
		return err
	}
	defer client.Close()
	for a.running.Err() == nil {
		fetches := client.PollFetches(a.running)
		fetches.EachRecord(func(r *kgo.Record) { a.report("received", "%s %d", r.Value, r.Offset) })
		a.reportError(fetches.Err())
	}
	return nil
}
