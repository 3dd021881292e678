package main

import (
	"bufio"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

const patience = 20 * time.Second

// way is how a client comes in: its options, and the producer that stays.
type way struct {
	options  []kgo.Opt
	producer *kgo.Client
}

// settings are of the words that ../../security/test_security_clients.py says.
func settings(folder string, args []string) ([]kgo.Opt, error) {
	w := map[string]string{}
	for _, a := range args {
		key, value, _ := strings.Cut(a, "=")
		w[key] = value
	}
	ca, err := os.ReadFile(folder + "/" + w["ca"] + ".pem")
	if err != nil {
		return nil, err
	}
	c := &tls.Config{RootCAs: x509.NewCertPool()}
	c.RootCAs.AppendCertsFromPEM(ca)
	if w["key"] != "" {
		pair, err := tls.LoadX509KeyPair(folder+"/"+w["key"]+".crt", folder+"/"+w["key"]+".key")
		if err != nil {
			return nil, err
		}
		c.Certificates = []tls.Certificate{pair}
	}
	o := []kgo.Opt{kgo.SeedBrokers(w["at"]), kgo.DialTLSConfig(c), kgo.RequestRetries(1), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.RecordDeliveryTimeout(patience), kgo.FetchMaxWait(200 * time.Millisecond)}
	switch w["mechanism"] {
	case "PLAIN":
		o = append(o, kgo.SASL(plain.Auth{User: w["user"], Pass: w["password"]}.AsMechanism()))
	case "SCRAM-SHA-256":
		o = append(o, kgo.SASL(scram.Auth{User: w["user"], Pass: w["password"]}.AsSha256Mechanism()))
	case "SCRAM-SHA-512":
		o = append(o, kgo.SASL(scram.Auth{User: w["user"], Pass: w["password"]}.AsSha512Mechanism()))
	}
	return o, nil
}

// first returns what a consumer gets first, and commits it if it is a member of a group.
func first(ctx context.Context, member bool, options []kgo.Opt) (string, error) {
	cl, err := kgo.NewClient(options...)
	if err != nil {
		return "", err
	}
	defer cl.CloseAllowingRebalance()
	for {
		f := cl.PollRecords(ctx, 1)
		if err := f.Err(); err != nil {
			return "", err
		}
		if r := f.Records(); len(r) > 0 {
			if member {
				err = cl.CommitRecords(ctx, r...)
			}
			return string(r[0].Value), err
		}
	}
}

func obey(folder string, ways map[string]*way, a []string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	w := ways[a[1]]
	switch a[0] {
	case "open":
		o, err := settings(folder, a[2:])
		ways[a[1]] = &way{options: o}
		return "", err
	case "put":
		if w.producer == nil {
			cl, err := kgo.NewClient(w.options...)
			if err == nil {
				err = cl.Ping(ctx) // it says why no connection comes about; a record would just wait
			}
			if err != nil {
				return "", err
			}
			w.producer = cl
		}
		r, err := w.producer.ProduceSync(ctx, &kgo.Record{Topic: a[2], Partition: 0, Value: []byte(a[3])}).First()
		if err != nil {
			return "", err
		}
		return strconv.FormatInt(r.Offset, 10), nil
	case "get":
		at, _ := strconv.ParseInt(a[3], 10, 64)
		return first(ctx, false, append(w.options, kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{a[2]: {0: kgo.NewOffset().At(at)}})))
	case "group":
		return first(ctx, true, append(w.options, kgo.ConsumerGroup(a[2]), kgo.ConsumeTopics(a[3]), kgo.DisableAutoCommit(),
			kgo.ConsumeResetOffset(kgo.NewOffset().AtStart())))
	case "close":
		if w.producer != nil {
			w.producer.Close()
		}
		return "", nil
	}
	return "", errors.New("what is " + a[0])
}

// protected does what ../../security/test_security_clients.py commands: see there.
func protected(folder string) {
	ways := map[string]*way{}
	in := bufio.NewScanner(os.Stdin)
	for in.Scan() {
		said, err := obey(folder, ways, strings.Split(in.Text(), "\t"))
		if err != nil {
			fmt.Println("no", strings.Join(strings.Fields(err.Error()), " "))
		} else {
			fmt.Println("ok", said)
		}
	}
}
