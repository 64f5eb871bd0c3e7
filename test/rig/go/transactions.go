package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

const transactionPoll = 100 * time.Millisecond

// A command of test/rig/transaction-scenario.mjs.
type transactionCommand struct {
	ID, Count, Partitions                                              int
	Step, Producer, TransactionalID, Topic, Isolation, Group, From, To string
	Records                                                            [][2]any
	Commit                                                             bool
}

type transactionClients struct {
	seeds     []string
	producers map[string]*kgo.Client
}

// Runs commands until the standard input ends.
func transactions(seeds []string) {
	clients := transactionClients{seeds, map[string]*kgo.Client{}}
	for input := json.NewDecoder(os.Stdin); input.More(); {
		var command transactionCommand
		check(input.Decode(&command))
		if result, err := clients.run(command); err != nil {
			emit(map[string]any{"id": command.ID, "error": err.Error()})
		} else {
			emit(map[string]any{"id": command.ID, "ok": result})
		}
	}
}

func (c transactionClients) options(more ...kgo.Opt) []kgo.Opt {
	return append(more, kgo.SeedBrokers(c.seeds...), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.FetchMaxWait(transactionPoll))
}

func (c transactionClients) run(command transactionCommand) (any, error) {
	ctx, cancel := context.WithTimeout(context.Background(), 2*timeout)
	defer cancel()
	producer := c.producers[command.Producer]
	switch command.Step {
	case "init":
		options := c.options()
		if command.TransactionalID != "" {
			options = append(options, kgo.TransactionalID(command.TransactionalID))
		}
		producer = must(kgo.NewClient(options...))
		c.producers[command.Producer] = producer
		_, _, err := producer.ProducerID(ctx)
		return nil, err
	case "begin":
		return nil, producer.BeginTransaction()
	case "send":
		var records []*kgo.Record
		for _, it := range command.Records {
			records = append(records, &kgo.Record{Topic: command.Topic, Partition: int32(it[0].(float64)), Value: []byte(it[1].(string))})
		}
		return nil, producer.ProduceSync(ctx, records...).FirstErr()
	case "commit":
		return nil, producer.EndTransaction(ctx, kgo.TryCommit)
	case "abort":
		return nil, producer.EndTransaction(ctx, kgo.TryAbort)
	case "close":
		producer.Close()
		return nil, nil
	case "read":
		return c.read(ctx, command)
	case "transform":
		return nil, c.transform(ctx, command)
	}
	return nil, fmt.Errorf("unknown step %s", command.Step)
}

// Polls until it has `count` records, and then once more, so that surplus records show.
func pollRecords(ctx context.Context, poll func(context.Context) kgo.Fetches, count int) ([]*kgo.Record, error) {
	var records []*kgo.Record
	for len(records) < count {
		fetches := poll(ctx)
		if err := fetches.Err(); err != nil {
			return nil, err
		}
		records = append(records, fetches.Records()...)
	}
	last, cancel := context.WithTimeout(ctx, transactionPoll)
	defer cancel()
	return append(records, poll(last).Records()...), nil
}

func (c transactionClients) read(ctx context.Context, command transactionCommand) (any, error) {
	isolation := map[string]kgo.IsolationLevel{"read_committed": kgo.ReadCommitted(), "read_uncommitted": kgo.ReadUncommitted()}
	client := must(kgo.NewClient(c.options(kgo.ConsumeTopics(command.Topic), kgo.FetchIsolationLevel(isolation[command.Isolation]))...))
	defer client.Close()
	records, err := pollRecords(ctx, client.PollFetches, command.Count)
	var read [][2]any
	for _, it := range records {
		read = append(read, [2]any{it.Partition, string(it.Value)})
	}
	return read, err
}

func (c transactionClients) transform(ctx context.Context, command transactionCommand) error {
	session := must(kgo.NewGroupTransactSession(c.options(kgo.TransactionalID(command.TransactionalID), kgo.ConsumerGroup(command.Group),
		kgo.ConsumeTopics(command.From), kgo.FetchIsolationLevel(kgo.ReadCommitted()))...))
	defer session.Close()
	records, err := pollRecords(ctx, session.PollFetches, command.Count)
	if err = errors.Join(err, session.Begin()); err != nil {
		return err
	}
	var output []*kgo.Record
	for _, it := range records {
		output = append(output, &kgo.Record{Topic: command.To, Partition: it.Partition, Value: bytes.ToUpper(it.Value)})
	}
	if err = session.ProduceSync(ctx, output...).FirstErr(); err != nil {
		return err
	}
	committed, err := session.End(ctx, kgo.TransactionEndTry(command.Commit))
	if err == nil && committed != command.Commit {
		return errors.New("the session aborted the transaction")
	}
	return err
}
