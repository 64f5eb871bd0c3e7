package main

import (
	"context"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

var acknowledgements = map[string]kgo.AckStatus{"ACCEPT": kgo.AckAccept, "RELEASE": kgo.AckRelease, "REJECT": kgo.AckReject}

// Consumes in a share group until it has acknowledged `count` deliveries, and prints them. A record's value lists the acknowledgement for
// each delivery, such as "RELEASE,ACCEPT"; the last one repeats. A failed acknowledgement ends the program.
func share(ctx context.Context, seeds []string, group string, topic string, count int) {
	client := must(kgo.NewClient(kgo.SeedBrokers(seeds...), kgo.ShareGroup(group), kgo.ConsumeTopics(topic), kgo.FetchMaxWait(50*time.Millisecond),
		kgo.ShareAckCallback(func(_ *kgo.Client, results kgo.ShareAckResults) {
			for _, result := range results {
				check(result.Err)
			}
		})))
	defer client.Close()
	start := time.Now()
	deliveries := []map[string]any{}
	for len(deliveries) < count {
		fetches := client.PollFetches(ctx)
		fetches.EachError(func(_ string, _ int32, err error) { check(err) })
		fetches.EachRecord(func(r *kgo.Record) {
			plan := strings.Split(string(r.Value), ",")
			name := plan[min(int(r.DeliveryCount()), len(plan))-1]
			r.Ack(acknowledgements[name])
			deliveries = append(deliveries, map[string]any{"partition": r.Partition, "offset": r.Offset, "count": r.DeliveryCount(), "type": name,
				"polledAt": time.Since(start).Microseconds()})
		})
		check(client.FlushAcks(ctx))
	}
	emit(deliveries)
}
