package main

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	sendEvery    = 20 * time.Millisecond
	pollFor      = 100 * time.Millisecond
	commitEvery  = 100 * time.Millisecond
	adminTimeout = 5 * time.Second
)

// The command that starts or stops a round. Other clients write to the topic too, but the group is exclusive. Now is the test's clock in
// ms.
type roundSpec struct {
	Bootstrap  []string `json:"seeds"`
	Topic      string   `json:"topic"`
	Partitions int32    `json:"partitions"`
	Group      string   `json:"group"`
	Now        float64  `json:"now"`
	Stop       bool     `json:"stop"`
}

// Verifying clients that record their operations as a history (src/sim/history/ndjson.ts): an idempotent producer with acks=all, a reader
// of all partitions, and the only member of a group, which commits its positions and fetches them back.
//
// A JSON line on standard input starts a round, and {"stop": true} ends it. The program then waits for all pending operations and prints
// {"type": "stopped"}.
func verify() {
	in := bufio.NewScanner(os.Stdin)
	var stop func()
	for in.Scan() {
		var w roundSpec
		check(json.Unmarshal(in.Bytes(), &w))
		if w.Stop {
			stop()
			line(map[string]any{"type": "stopped"})
			continue
		}
		stop = w.begin()
	}
}

type round struct {
	roundSpec
	began time.Time
	keys  []string
}

func (w roundSpec) begin() func() {
	r := &round{roundSpec: w, began: time.Now()}
	for p := int32(0); p < w.Partitions; p++ {
		r.keys = append(r.keys, keyOf(w.Topic, p))
	}
	ctx, cancel := context.WithCancel(context.Background())
	var all sync.WaitGroup
	for _, one := range []func(context.Context){r.produce, r.read, r.consume} {
		all.Add(1)
		go func() {
			defer all.Done()
			one(ctx)
		}()
	}
	return func() {
		cancel()
		all.Wait()
	}
}

// ── Lines of the history

var (
	lineLock sync.Mutex
	lastId   atomic.Int64
)

func line(fields map[string]any) {
	lineLock.Lock()
	defer lineLock.Unlock()
	emit(fields)
}

// The test's clock. It lags only by the time that the start command took to arrive.
func (r *round) now() float64 {
	return r.Now + float64(time.Since(r.began).Microseconds())/1000
}

func (r *round) invoke(process, f string, more map[string]any) int64 {
	id := lastId.Add(1)
	fields := map[string]any{"type": "invoke", "id": id, "process": process, "t": r.now(), "f": f}
	for name, value := range more {
		fields[name] = value
	}
	line(fields)
	return id
}

func (r *round) ok(id int64, more map[string]any) {
	fields := map[string]any{"type": "ok", "id": id, "t": r.now()}
	for name, value := range more {
		fields[name] = value
	}
	line(fields)
}

// Records an unknown outcome: despite the client's error, the broker may have applied the operation or may still do so.
func (r *round) unknown(id int64, err error) {
	line(map[string]any{"type": "info", "id": id, "t": r.now(), "error": err.Error()})
}

func keyOf(topic string, partition int32) string {
	return fmt.Sprintf("%s-%d", topic, partition)
}

// Numeric values, which other verifying clients produce, are recorded as JSON numbers.
func polled(fetches kgo.Fetches) [][]any {
	polls := [][]any{}
	fetches.EachRecord(func(r *kgo.Record) {
		var value any = string(r.Value)
		if number, err := strconv.ParseInt(string(r.Value), 10, 64); err == nil {
			value = number
		}
		polls = append(polls, []any{keyOf(r.Topic, r.Partition), value, r.Offset})
	})
	return polls
}

// ── The clients

// Short timeouts: a client that waits 20 s for a paused node would miss most of the round.
func (r *round) client(opts ...kgo.Opt) *kgo.Client {
	return must(kgo.NewClient(append(opts, kgo.SeedBrokers(r.Bootstrap...), kgo.RequestTimeoutOverhead(time.Second), kgo.ProduceRequestTimeout(time.Second),
		kgo.MetadataMinAge(100*time.Millisecond), kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))...))
}

func (r *round) produce(ctx context.Context) {
	client := r.client(kgo.RequiredAcks(kgo.AllISRAcks()), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	defer client.Close()
	for n := 0; ctx.Err() == nil; n++ {
		for p := int32(0); p < r.Partitions; p++ {
			value := fmt.Sprintf("franz-%d", n)
			id := r.invoke("franz-producer", "send", map[string]any{"sends": [][]any{{r.keys[p], value}}})
			client.Produce(context.Background(), &kgo.Record{Topic: r.Topic, Partition: p, Value: []byte(value)}, func(sent *kgo.Record, err error) {
				if err != nil {
					r.unknown(id, err)
				} else {
					r.ok(id, map[string]any{"offsets": []int64{sent.Offset}})
				}
			})
		}
		time.Sleep(sendEvery)
	}
	check(client.Flush(context.Background()))
}

// Polls once. An error without any records is recorded as an unknown outcome.
func (r *round) poll(process string, client *kgo.Client, moved func() []string) kgo.Fetches {
	id := r.invoke(process, "poll", nil)
	ctx, cancel := context.WithTimeout(context.Background(), pollFor)
	defer cancel()
	fetches := client.PollFetches(ctx)
	result := map[string]any{"polls": polled(fetches), "rebalanced": moved()}
	if err := fetches.Err(); err != nil && fetches.NumRecords() == 0 && !errors.Is(err, context.DeadlineExceeded) {
		line(map[string]any{"type": "info", "id": id, "t": r.now(), "error": err.Error(), "rebalanced": result["rebalanced"]})
	} else {
		r.ok(id, result)
	}
	return fetches
}

// Reads all partitions. It does not list end offsets: kadm sends no leader epoch, so a deposed leader would return a stale offset, as in
// Kafka.
func (r *round) read(ctx context.Context) {
	from := map[int32]kgo.Offset{}
	for p := int32(0); p < r.Partitions; p++ {
		from[p] = kgo.NewOffset().AtStart()
	}
	client := r.client(kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{r.Topic: from}))
	defer client.Close()
	r.ok(r.invoke("franz-reader", "assign", map[string]any{"keys": r.keys}), nil)
	for ctx.Err() == nil {
		r.poll("franz-reader", client, func() []string { return []string{} })
	}
}

// The partitions that were assigned, revoked or lost since the last call of take.
type moves struct {
	sync.Mutex
	keys []string
}

func (m *moves) note(_ context.Context, _ *kgo.Client, partitions map[string][]int32) {
	m.Lock()
	defer m.Unlock()
	m.keys = append(m.keys, names(partitions)...)
}

func (m *moves) take() []string {
	m.Lock()
	defer m.Unlock()
	taken := append([]string{}, m.keys...)
	m.keys = nil
	return taken
}

func (r *round) consume(ctx context.Context) {
	line(map[string]any{"type": "client", "process": "franz-member", "group": r.Group, "reportsRebalances": true})
	moved := &moves{}
	client := r.client(kgo.ConsumerGroup(r.Group), kgo.ConsumeTopics(r.Topic), kgo.DisableAutoCommit(), kgo.BlockRebalanceOnPoll(),
		kgo.OnPartitionsAssigned(moved.note), kgo.OnPartitionsRevoked(moved.note), kgo.OnPartitionsLost(moved.note))
	defer client.CloseAllowingRebalance()
	r.ok(r.invoke("franz-member", "subscribe", map[string]any{"keys": r.keys}), nil)
	last := map[int32]*kgo.Record{}
	committed := time.Now()
	for ctx.Err() == nil {
		fetches := r.poll("franz-member", client, moved.take)
		fetches.EachRecord(func(record *kgo.Record) { last[record.Partition] = record })
		if len(last) > 0 && time.Since(committed) >= commitEvery {
			r.commit(client, last)
			last = map[int32]*kgo.Record{}
			committed = time.Now()
		}
		client.AllowRebalance()
	}
}

func (r *round) commit(client *kgo.Client, last map[int32]*kgo.Record) {
	records := []*kgo.Record{}
	positions := [][]any{}
	keys := []string{}
	for p, record := range last {
		records = append(records, record)
		positions = append(positions, []any{r.keys[p], record.Offset + 1})
		keys = append(keys, r.keys[p])
	}
	ctx, cancel := context.WithTimeout(context.Background(), adminTimeout)
	defer cancel()
	_, generation := client.GroupMetadata()
	id := r.invoke("franz-member", "commit", map[string]any{"group": r.Group, "generation": generation, "positions": positions})
	if err := client.CommitRecords(ctx, records...); err != nil {
		r.unknown(id, err)
	} else {
		r.ok(id, nil)
	}
	id = r.invoke("franz-member", "committed", map[string]any{"group": r.Group, "keys": keys})
	found, err := kadm.NewClient(client).FetchOffsets(ctx, r.Group)
	if err == nil {
		err = found.Error()
	}
	if err != nil {
		r.unknown(id, err)
		return
	}
	positions = [][]any{}
	for p := range last {
		at := int64(-1)
		if one, ok := found.Lookup(r.Topic, p); ok {
			at = one.At
		}
		positions = append(positions, []any{r.keys[p], at})
	}
	r.ok(id, map[string]any{"positions": positions})
}
