package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"os"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

// A command of test/network/security/stock-clients.mjs. Authority, Certificate and Key are paths of PEM files.
type securedCommand struct {
	ID                                   int
	Bootstrap, Topic, Value              string
	Authority, Certificate, Key          string
	Mechanism, Username, Password, Token string
}

// Runs commands until the standard input ends.
func secured() {
	for input := json.NewDecoder(os.Stdin); input.More(); {
		var command securedCommand
		check(input.Decode(&command))
		if value, err := command.roundTrip(); err != nil {
			emit(map[string]any{"id": command.ID, "error": err.Error()})
		} else {
			emit(map[string]any{"id": command.ID, "ok": value})
		}
	}
}

func (c securedCommand) options() []kgo.Opt {
	var options []kgo.Opt
	if c.Authority != "" {
		config := &tls.Config{RootCAs: x509.NewCertPool()}
		config.RootCAs.AppendCertsFromPEM(must(os.ReadFile(c.Authority)))
		if c.Certificate != "" {
			config.Certificates = []tls.Certificate{must(tls.LoadX509KeyPair(c.Certificate, c.Key))}
		}
		options = append(options, kgo.DialTLSConfig(config))
	}
	switch c.Mechanism {
	case "PLAIN":
		options = append(options, kgo.SASL(plain.Auth{User: c.Username, Pass: c.Password}.AsMechanism()))
	case "SCRAM-SHA-256":
		options = append(options, kgo.SASL(scram.Auth{User: c.Username, Pass: c.Password}.AsSha256Mechanism()))
	case "SCRAM-SHA-512":
		options = append(options, kgo.SASL(scram.Auth{User: c.Username, Pass: c.Password}.AsSha512Mechanism()))
	case "OAUTHBEARER":
		options = append(options, kgo.SASL(oauth.Auth{Token: c.Token}.AsMechanism()))
	}
	return options
}

// Produces one record, and returns the value that a consumer reads at its offset.
func (c securedCommand) roundTrip() (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	client := must(kgo.NewClient(append(c.options(), kgo.SeedBrokers(c.Bootstrap), kgo.RequestRetries(0))...))
	defer client.Close()
	if err := client.Ping(ctx); err != nil {
		return "", err
	}
	record, err := client.ProduceSync(ctx, &kgo.Record{Topic: c.Topic, Value: []byte(c.Value)}).First()
	if err != nil {
		return "", err
	}
	client.AddConsumePartitions(map[string]map[int32]kgo.Offset{c.Topic: {0: kgo.NewOffset().At(record.Offset)}})
	fetches := client.PollRecords(ctx, 1)
	if err := fetches.Err(); err != nil {
		return "", err
	}
	return string(fetches.Records()[0].Value), nil
}
