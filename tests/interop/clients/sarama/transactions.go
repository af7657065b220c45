// Left out for sarama 1.27, which has no transactional producer.
package main

import (
	"errors"
	"fmt"
	"time"

	"github.com/IBM/sarama"
)

func init() { transactions = commitEveryOther }

func commitEveryOther(adm sarama.ClusterAdmin) error {
	name := topic + "-txn"
	if err := adm.CreateTopic(name, &sarama.TopicDetail{NumPartitions: 1, ReplicationFactor: 1}, false); err != nil {
		return err
	}
	c := config()
	c.Producer.Idempotent = true
	c.Producer.Transaction.ID = name
	c.Net.MaxOpenRequests = 1
	c.Consumer.IsolationLevel = sarama.ReadCommitted
	p, err := sarama.NewSyncProducer([]string{boot}, c)
	if err != nil {
		return err
	}
	defer p.Close()
	for i := range 5 {
		end := p.CommitTxn
		if i%2 == 1 {
			end = p.AbortTxn
		}
		offsets := map[string][]*sarama.PartitionOffsetMetadata{name: {{Offset: int64(i), LeaderEpoch: -1}}}
		records := []*sarama.ProducerMessage{{Topic: name, Value: text(fmt.Sprint(i))}}
		if err := errors.Join(p.BeginTxn(), p.SendMessages(records), p.AddOffsetsToTxn(offsets, name), end()); err != nil {
			return err
		}
	}
	consumer, err := sarama.NewConsumer([]string{boot}, c)
	if err != nil {
		return err
	}
	defer consumer.Close()
	partition, err := consumer.ConsumePartition(name, 0, sarama.OffsetOldest)
	if err != nil {
		return err
	}
	defer partition.Close()
	got := ""
	for len(got) < 3 {
		select {
		case m := <-partition.Messages():
			got += string(m.Value)
		case <-time.After(60 * time.Second):
			return fmt.Errorf("only %q in time", got)
		}
	}
	return errors.Join(same("read", got, "024"), until("the committed offset", func() (bool, error) {
		r, err := adm.ListConsumerGroupOffsets(name, map[string][]int32{name: {0}})
		return err == nil && r.GetBlock(name, 0).Offset == 4, err
	}))
}
