package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// test/broker/clients/application.mjs defines the plan, the roles and the output.
type failoverPlan struct {
	Bootstrap, Input, Produced, Copied, Group, CopyGroup, TransactionalID string
	CallSize, IntervalMs                                                  int
}

func failover(argument string) {
	var plan failoverPlan
	check(json.Unmarshal([]byte(argument), &plan))
	ctx := context.Background()
	go plan.produce(ctx, "keyed")
	go plan.produce(ctx, "keyless")
	go plan.consume(ctx)
	for {
		fmt.Println("transactions error", plan.copy(ctx))
	}
}

func (p failoverPlan) options(more ...kgo.Opt) []kgo.Opt {
	return append(more, kgo.SeedBrokers(strings.Split(p.Bootstrap, ",")...), kgo.RequiredAcks(kgo.AllISRAcks()))
}

func (p failoverPlan) pause() {
	time.Sleep(time.Duration(p.IntervalMs) * time.Millisecond)
}

func reportRecords(role string, records []*kgo.Record) {
	words := []string{role, "ok"}
	for _, it := range records {
		words = append(words, string(it.Value))
	}
	fmt.Println(strings.Join(words, " "))
}

func (p failoverPlan) produce(ctx context.Context, role string) {
	client := must(kgo.NewClient(p.options()...))
	for first := 0; ; first += p.CallSize {
		records := make([]*kgo.Record, p.CallSize)
		for at := range records {
			records[at] = &kgo.Record{Topic: p.Produced, Value: fmt.Appendf(nil, "%s:%d", role, first+at)}
			if role == "keyed" {
				records[at].Key = records[at].Value
			}
		}
		if err := client.ProduceSync(ctx, records...).FirstErr(); err != nil {
			fmt.Println(role, "error", err)
		} else {
			reportRecords(role, records)
		}
		p.pause()
	}
}

func (p failoverPlan) consume(ctx context.Context) {
	client := must(kgo.NewClient(p.options(kgo.ConsumerGroup(p.Group), kgo.ConsumeTopics(p.Input))...))
	for {
		fetches := client.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			fmt.Println("consumer error", err)
		}
		reportRecords("consumer", fetches.Records())
	}
}

// Returns the first error that the session does not handle by aborting and rewinding.
func (p failoverPlan) copy(ctx context.Context) error {
	session := must(kgo.NewGroupTransactSession(p.options(kgo.TransactionalID(p.TransactionalID), kgo.ConsumerGroup(p.CopyGroup),
		kgo.ConsumeTopics(p.Input))...))
	defer session.Close()
	for {
		p.pause()
		fetches := session.PollFetches(ctx)
		if err := errors.Join(fetches.Err(), session.Begin()); err != nil {
			return err
		}
		var output []*kgo.Record
		for _, it := range fetches.Records() {
			output = append(output, &kgo.Record{Topic: p.Copied, Key: it.Value, Value: it.Value})
		}
		committed, err := session.End(ctx, session.ProduceSync(ctx, output...).FirstErr() == nil)
		if err != nil {
			return err
		}
		if committed {
			reportRecords("transactions", output)
		} else {
			fmt.Println("transactions error the session aborted the transaction")
		}
	}
}
