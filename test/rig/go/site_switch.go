package main

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// test/system/mirroring/switches/clients.mjs defines the plan and the roles.
type switchPlan struct {
	Name, Bootstrap, Input, Produced        string
	Roles                                   []string
	Partitions, TransactionSize, IntervalMs int
	Login                                   *securedCommand
}

func siteSwitch(argument string) {
	var plan switchPlan
	check(json.Unmarshal([]byte(argument), &plan))
	for _, role := range plan.Roles {
		id := plan.Name + "." + role
		switch role {
		case "plain":
			go plan.produce(role, kgo.DisableIdempotentWrite())
		case "idempotent":
			go plan.produce(role)
		case "transactional":
			go plan.produce(role, kgo.TransactionalID(id))
		case "classic":
			go plan.consume(role, kgo.ConsumerGroup(id))
		case "share":
			go plan.consume(role, kgo.ShareGroup(id))
		case "assign":
			go plan.consume(role)
		}
	}
	select {}
}

func (p switchPlan) client(options ...kgo.Opt) *kgo.Client {
	if p.Login != nil {
		login := *p.Login
		login.Mechanism = "PLAIN"
		options = append(options, login.options()...)
	}
	return must(kgo.NewClient(append(options, kgo.SeedBrokers(strings.Split(p.Bootstrap, ",")...))...))
}

func (p switchPlan) produce(role string, options ...kgo.Opt) {
	ctx := context.Background()
	client := p.client(append(options, kgo.RecordPartitioner(kgo.ManualPartitioner()))...)
	isTransactional, size := role == "transactional", 1
	if isTransactional {
		size = p.TransactionSize
	}
	for first := 0; ; first += size {
		var records []*kgo.Record
		var err error
		if isTransactional {
			if err = client.BeginTransaction(); err != nil {
				fmt.Println(role, "stopped", err)
				return
			}
		}
		for sequence := first; sequence < first+size && err == nil; sequence++ {
			record := &kgo.Record{Topic: p.Produced, Partition: int32(sequence % p.Partitions), Value: fmt.Appendf(nil, "%s.%s:%d", p.Name, role, sequence)}
			records = append(records, record)
			err = client.ProduceSync(ctx, record).FirstErr()
			time.Sleep(time.Duration(p.IntervalMs) * time.Millisecond)
		}
		if isTransactional && err == nil {
			err = client.EndTransaction(ctx, kgo.TryCommit)
		}
		if err == nil {
			reportRecords(role, records)
			continue
		}
		fmt.Println(role, "error", err)
		if isTransactional {
			if err = client.EndTransaction(ctx, kgo.TryAbort); err != nil {
				fmt.Println(role, "stopped", err)
				return
			}
		}
	}
}

func (p switchPlan) consume(role string, options ...kgo.Opt) {
	client := p.client(append(options, kgo.ConsumeTopics(p.Input))...)
	for {
		fetches := client.PollFetches(context.Background())
		if err := fetches.Err(); err != nil {
			fmt.Println(role, "error", err)
		}
		reportRecords(role, fetches.Records())
	}
}
