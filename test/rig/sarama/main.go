// Runs the producer steps of test/rig/transaction-scenario.mjs with an unmodified sarama, until the standard input ends. The test needs an
// old release, which does not negotiate API versions but derives them from KAFKA_VERSION.
//
//	sarama BOOTSTRAP KAFKA_VERSION
package main

import (
	"encoding/json"
	"fmt"
	"log"
	"os"
	"strings"

	"github.com/IBM/sarama"
)

type command struct {
	ID                                     int
	Step, Producer, TransactionalID, Topic string
	Records                                [][2]any
}

var producers = map[string]sarama.SyncProducer{}

func open(transactionalID string) (sarama.SyncProducer, error) {
	version, err := sarama.ParseKafkaVersion(os.Args[2])
	if err != nil {
		return nil, err
	}
	config := sarama.NewConfig()
	config.Version = version
	// The brokers would recognize the default id.
	config.ClientID = "orders"
	config.Net.MaxOpenRequests = 1
	config.Producer.Idempotent = true
	config.Producer.RequiredAcks = sarama.WaitForAll
	config.Producer.Return.Successes = true
	config.Producer.Partitioner = sarama.NewManualPartitioner
	config.Producer.Transaction.ID = transactionalID
	// The default retries last only a few seconds, which is too short on a busy machine.
	config.Producer.Retry.Max = 300
	config.Producer.Transaction.Retry.Max = 300
	return sarama.NewSyncProducer(strings.Split(os.Args[1], ","), config)
}

func run(it command) (err error) {
	producer := producers[it.Producer]
	switch it.Step {
	case "init":
		producers[it.Producer], err = open(it.TransactionalID)
		return err
	case "begin":
		return producer.BeginTxn()
	case "send":
		var messages []*sarama.ProducerMessage
		for _, record := range it.Records {
			value := sarama.StringEncoder(record[1].(string))
			messages = append(messages, &sarama.ProducerMessage{Topic: it.Topic, Partition: int32(record[0].(float64)), Value: value})
		}
		return producer.SendMessages(messages)
	case "commit":
		return producer.CommitTxn()
	case "abort":
		return producer.AbortTxn()
	case "close":
		return producer.Close()
	}
	return fmt.Errorf("unknown step %s", it.Step)
}

func main() {
	output := json.NewEncoder(os.Stdout)
	for input := json.NewDecoder(os.Stdin); input.More(); {
		var it command
		if err := input.Decode(&it); err != nil {
			log.Fatal(err)
		}
		response := map[string]any{"id": it.ID}
		if err := run(it); err != nil {
			response["error"] = err.Error()
		}
		if err := output.Encode(response); err != nil {
			log.Fatal(err)
		}
	}
}
