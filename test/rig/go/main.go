// Runs unmodified franz-go clients: an idempotent producer, a direct consumer, an admin client and group members. Most commands print one
// JSON line. `member`, `transactions`, `secured` and `witness` (the verifying client) print many, and exit when their standard input ends.
//
//	franz produce BOOTSTRAP TOPIC PARTITION COUNT CODEC
//	franz consume BOOTSTRAP TOPIC PARTITION FROM COUNT
//	franz admin BOOTSTRAP TOPIC
//	franz member BOOTSTRAP SETTINGS
//	franz group-admin BOOTSTRAP GROUP TOPIC PROTOCOL
//	franz share BOOTSTRAP GROUP TOPIC COUNT
//	franz transactions BOOTSTRAP
//	franz failover PLAN
//	franz site-switch PLAN
//	franz secured
//	franz witness
package main

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"sort"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

const timeout = 30 * time.Second

func must[T any](value T, err error) T {
	check(err)
	return value
}

func check(err error) {
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func emit(value any) {
	fmt.Println(string(must(json.Marshal(value))))
}

var codecs = map[string]kgo.CompressionCodec{
	"none": kgo.NoCompression(), "gzip": kgo.GzipCompression(), "snappy": kgo.SnappyCompression(),
	"lz4": kgo.Lz4Compression(), "zstd": kgo.ZstdCompression(),
}

func produce(ctx context.Context, seeds []string, topic string, partition int32, count int, codec string) {
	client := must(kgo.NewClient(kgo.SeedBrokers(seeds...), kgo.RequiredAcks(kgo.AllISRAcks()), kgo.ProducerBatchCompression(codecs[codec]),
		kgo.RecordPartitioner(kgo.ManualPartitioner())))
	defer client.Close()
	records := make([]*kgo.Record, count)
	for i := range records {
		records[i] = &kgo.Record{Topic: topic, Partition: partition, Key: []byte(fmt.Sprintf("key-%d", i)), Value: []byte(fmt.Sprintf("value-%d", i)),
			Headers: []kgo.RecordHeader{{Key: "n", Value: []byte(strconv.Itoa(i))}}}
	}
	results := client.ProduceSync(ctx, records...)
	check(results.FirstErr())
	emit(map[string]any{"acknowledged": len(results), "first": results[0].Record.Offset, "last": results[len(results)-1].Record.Offset})
}

func consume(ctx context.Context, seeds []string, topic string, partition int32, from int64, count int) {
	client := must(kgo.NewClient(kgo.SeedBrokers(seeds...),
		kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{topic: {partition: kgo.NewOffset().At(from)}})))
	defer client.Close()
	type record struct {
		Offset  int64  `json:"offset"`
		Key     string `json:"key"`
		Value   string `json:"value"`
		Headers int    `json:"headers"`
		Epoch   int32  `json:"leaderEpoch"`
	}
	var read []record
	for len(read) < count {
		fetches := client.PollFetches(ctx)
		check(fetches.Err0())
		fetches.EachError(func(_ string, _ int32, err error) { check(err) })
		fetches.EachRecord(func(r *kgo.Record) {
			read = append(read, record{r.Offset, string(r.Key), string(r.Value), len(r.Headers), r.LeaderEpoch})
		})
	}
	emit(read)
}

// Creates, describes, expands, configures and deletes a topic. Also queries brokers, offsets and log directories.
func admin(ctx context.Context, seeds []string, topic string) {
	client := kadm.NewClient(must(kgo.NewClient(kgo.SeedBrokers(seeds...))))
	defer client.Close()
	result := map[string]any{}
	value := "60000"
	created := must(client.CreateTopic(ctx, 3, 3, map[string]*string{"retention.ms": &value}, topic))
	check(created.Err)
	metadata := must(client.Metadata(ctx, topic))
	// The request may go to a broker that has not yet applied the new topic.
	for start := time.Now(); time.Since(start) < timeout && len(metadata.Topics[topic].Partitions) == 0; time.Sleep(20 * time.Millisecond) {
		metadata = must(client.Metadata(ctx, topic))
	}
	brokers := []int32{}
	for _, b := range metadata.Brokers {
		brokers = append(brokers, b.NodeID)
	}
	sort.Slice(brokers, func(a, b int) bool { return brokers[a] < brokers[b] })
	result["brokers"] = brokers
	result["cluster"] = metadata.Cluster
	result["sameId"] = metadata.Topics[topic].ID == created.ID
	result["partitions"] = len(metadata.Topics[topic].Partitions)
	grown := must(client.UpdatePartitions(ctx, 5, topic))
	check(grown[topic].Err)
	altered := must(client.AlterTopicConfigs(ctx, []kadm.AlterConfig{{Op: kadm.SetConfig, Name: "max.message.bytes", Value: &value}}, topic))
	for _, one := range altered {
		check(one.Err)
	}
	var configs kadm.ResourceConfigs
	for start := time.Now(); time.Since(start) < timeout; time.Sleep(20 * time.Millisecond) {
		configs = must(client.DescribeTopicConfigs(ctx, topic))
		metadata = must(client.Metadata(ctx, topic))
		if valueOf(configs[0], "max.message.bytes") == value && len(metadata.Topics[topic].Partitions) == 5 {
			break
		}
	}
	result["retention"] = valueOf(configs[0], "retention.ms")
	result["maxMessage"] = valueOf(configs[0], "max.message.bytes")
	result["grown"] = len(metadata.Topics[topic].Partitions)
	ends := must(client.ListEndOffsets(ctx, topic))
	for start := time.Now(); time.Since(start) < timeout && (ends.Error() != nil || len(ends[topic]) < 5); time.Sleep(20 * time.Millisecond) {
		ends = must(client.ListEndOffsets(ctx, topic))
	}
	check(ends.Error())
	result["ends"] = len(ends[topic])
	dirs := must(client.DescribeAllLogDirs(ctx, nil))
	dirs.Each(func(dir kadm.DescribedLogDir) { check(dir.Err) })
	result["logDirs"] = len(dirs)
	deleted := must(client.DeleteTopic(ctx, topic))
	check(deleted.Err)
	gone := false // according to one broker; others may still lag
	for start := time.Now(); time.Since(start) < timeout && !gone; time.Sleep(20 * time.Millisecond) {
		gone = !must(client.ListTopics(ctx)).Has(topic)
	}
	result["gone"] = gone
	emit(result)
}

func valueOf(resource kadm.ResourceConfig, name string) string {
	for _, config := range resource.Configs {
		if config.Key == name {
			return config.MaybeValue()
		}
	}
	return ""
}

func main() {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	args := os.Args[1:]
	if len(args) == 1 && args[0] == "witness" {
		verify()
		return
	}
	if len(args) == 1 && args[0] == "secured" {
		secured()
		return
	}
	number := func(i int) int { return must(strconv.Atoi(args[i])) }
	seeds := strings.Split(args[1], ",")
	switch args[0] {
	case "produce":
		produce(ctx, seeds, args[2], int32(number(3)), number(4), args[5])
	case "consume":
		consume(ctx, seeds, args[2], int32(number(3)), int64(number(4)), number(5))
	case "admin":
		admin(ctx, seeds, args[2])
	case "member":
		member(seeds, args[2])
	case "group-admin":
		groupAdmin(ctx, seeds, args[2], args[3], args[4])
	case "share":
		share(ctx, seeds, args[2], args[3], number(4))
	case "failover":
		failover(args[1])
	case "site-switch":
		siteSwitch(args[1])
	case "transactions":
		transactions(seeds)
	default:
		fmt.Fprintln(os.Stderr, "unknown command", args[0])
		os.Exit(2)
	}
}
