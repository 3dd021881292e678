package main

import (
	"context"
	"fmt"
	"os"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// longest is the longest silence that a broker asked for.
type longest struct{ ms atomic.Int64 }

func (l *longest) OnBrokerThrottle(_ kgo.BrokerMetadata, d time.Duration, _ bool) {
	if d.Milliseconds() > l.ms.Load() {
		l.ms.Store(d.Milliseconds())
	}
}

// quotas VERB BOOTSTRAP CLIENT TOPIC SIZE FIRST SECONDS: see ../../quotas/client_quotas.py.
func quotas(args []string) {
	var throttled longest
	var had atomic.Int64
	verb, topic := args[0], args[3]
	size, err := strconv.Atoi(args[4])
	must(err)
	first, err := strconv.Atoi(args[5])
	must(err)
	seconds, err := strconv.Atoi(args[6])
	must(err)
	o := []kgo.Opt{kgo.SeedBrokers(args[1]), kgo.ClientID(args[2]), kgo.WithHooks(&throttled), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerBatchMaxBytes(50000), kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.DisableIdempotentWrite(), kgo.RequiredAcks(kgo.LeaderAck()),
		kgo.FetchMaxPartitionBytes(100000), kgo.MaxBufferedRecords(2000), kgo.AllowAutoTopicCreation()}
	if verb == "get" {
		o = append(o, kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{topic: {0: kgo.NewOffset().AtStart()}}))
	}
	cl, err := kgo.NewClient(o...)
	must(err)
	work := func() {
		ctx := context.Background()
		admin := kadm.NewClient(cl)
		for i := 0; ; i++ {
			switch verb {
			case "put":
				cl.Produce(ctx, &kgo.Record{Topic: topic, Value: make([]byte, size)}, func(_ *kgo.Record, err error) {
					if err == nil {
						had.Add(int64(size))
					}
				})
			case "get":
				cl.PollFetches(ctx).EachRecord(func(r *kgo.Record) { had.Add(int64(len(r.Value))) })
			case "ask":
				if cl.ProduceSync(ctx, &kgo.Record{Topic: topic, Value: make([]byte, size)}).FirstErr() == nil {
					had.Add(1)
				}
			case "dial":
				once, err := kgo.NewClient(o...)
				must(err)
				if _, err := kadm.NewClient(once).BrokerMetadata(ctx); err == nil {
					had.Add(1)
				}
				once.Close()
			case "make":
				if r, err := admin.CreateTopic(ctx, int32(size), 1, nil, fmt.Sprintf("%s-%d", topic, i)); err == nil && r.Err == nil {
					had.Add(int64(size))
				}
			}
		}
	}
	go work()
	for i := 1; verb == "dial" && i < 4; i++ {
		go work()
	}
	for had.Load() < int64(first) {
		time.Sleep(10 * time.Millisecond)
	}
	time.Sleep(24 * time.Second)
	before, began := had.Load(), time.Now()
	time.Sleep(time.Duration(seconds) * time.Second)
	fmt.Printf("%.2f %d\n", float64(had.Load()-before)/time.Since(began).Seconds(), throttled.ms.Load())
	os.Exit(0)
}
