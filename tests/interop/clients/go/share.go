package main

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

func verdict(r *kgo.Record) kgo.AckStatus {
	switch fate := strings.Fields(string(r.Value))[1]; {
	case fate == "poison", fate == "again" && r.DeliveryCount() == 1:
		return kgo.AckRelease
	case fate == "reject":
		return kgo.AckReject
	}
	return kgo.AckAccept
}

// share is one member of a share group; test_share_faults.py has its rules.
func share(ctx context.Context, bootstrap, group, topic, name string) {
	var lock sync.Mutex
	taken := map[int32]bool{} // of this poll's partitions: whether every answer was good
	cl, err := kgo.NewClient(kgo.SeedBrokers(strings.Split(bootstrap, ",")...), kgo.ShareGroup(group), kgo.ConsumeTopics(topic),
		kgo.FetchMaxWait(500*time.Millisecond), kgo.MetadataMinAge(500*time.Millisecond),
		kgo.WithLogger(kgo.BasicLogger(os.Stderr, kgo.LogLevelInfo, func() string { return time.Now().Format("15:04:05.000 ") })),
		kgo.ShareAckCallback(func(_ *kgo.Client, results kgo.ShareAckResults) {
			lock.Lock()
			defer lock.Unlock()
			for _, r := range results {
				good, heard := taken[r.Partition]
				taken[r.Partition] = r.Err == nil && (good || !heard)
			}
		}))
	must(err)
	stop, cancel := signal.NotifyContext(ctx, syscall.SIGTERM)
	defer cancel()
	for stop.Err() == nil {
		f := cl.PollFetches(stop)
		f.EachError(func(_ string, p int32, err error) { fmt.Fprintln(os.Stderr, p, err) })
		records := f.Records()
		tell := func(word string, which func(*kgo.Record) bool) {
			var out strings.Builder
			for _, r := range records {
				if which(r) {
					fmt.Fprintf(&out, "%s %s %d %d %d %s\n", word, name, r.Partition, r.Offset, r.DeliveryCount(), r.Value)
				}
			}
			_, _ = os.Stdout.WriteString(out.String())
		}
		tell("got", func(*kgo.Record) bool { return true })
		time.Sleep(20 * time.Millisecond)
		lock.Lock()
		clear(taken)
		lock.Unlock()
		for _, r := range records {
			r.Ack(verdict(r))
		}
		// With a limit, as the other members commit.
		patience, done := context.WithTimeout(stop, 30*time.Second)
		err := cl.FlushAcks(patience)
		done()
		if err != nil {
			fmt.Fprintln(os.Stderr, "FlushAcks:", err)
		} else {
			lock.Lock()
			tell("answered", func(r *kgo.Record) bool { return taken[r.Partition] })
			lock.Unlock()
		}
	}
	cl.Close()
}
