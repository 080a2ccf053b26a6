package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"strandline.test/clients/records"
)

// One of so many transactions is aborted on purpose.
const aborted = 8

// copyAll is the command `copy` of SPEC.md.
func copyAll(options records.Options) {
	ended := records.InputEnded()
	var members sync.WaitGroup
	for number := range options.Members {
		id := fmt.Sprintf("%s-%d", options.TransactionalID, number)
		members.Go(func() { copyAs(options, id, ended) })
	}
	members.Wait()
}

// copyAs is one member of the group.
func copyAs(options records.Options, id string, ended <-chan struct{}) {
	session, err := kgo.NewGroupTransactSession(secured(options,
		kgo.WithContext(protocolContext(options)),
		kgo.SeedBrokers(options.Bootstrap...), kgo.ClientID("franz-go"), kgo.FetchMaxWait(100*time.Millisecond),
		kgo.TransactionalID(id), kgo.TransactionTimeout(20*time.Second),
		kgo.ConsumerGroup(options.Group), kgo.ConsumeTopics(options.Topic),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.RequireStableFetchOffsets(),
		kgo.RecordPartitioner(kgo.ManualPartitioner()),
	)...)
	records.Must(err)
	defer session.Close()
	for {
		select {
		case <-ended:
			return
		default:
		}
		wait, cancel := context.WithTimeout(context.Background(), 100*time.Millisecond)
		fetches := session.PollRecords(wait, 200)
		cancel()
		if fetches.NumRecords() > 0 {
			records.Must(copyBatch(session, options.To, fetches))
		}
	}
}

func copyBatch(session *kgo.GroupTransactSession, to string, fetches kgo.Fetches) error {
	if err := session.Begin(); err != nil {
		return err
	}
	end := kgo.TransactionEndTry(rand.IntN(aborted) > 0)
	var failure atomic.Pointer[error]
	fetches.EachRecord(func(from *kgo.Record) {
		copied := &kgo.Record{Topic: to, Partition: from.Partition, Key: from.Key, Value: from.Value,
			Headers: from.Headers, Timestamp: from.Timestamp}
		session.Produce(context.Background(), copied, func(_ *kgo.Record, err error) {
			// An abort on purpose also drops what is not sent yet.
			if err != nil && end == kgo.TryCommit {
				failure.CompareAndSwap(nil, &err)
			}
		})
	})
	// After a rebalance it aborts, and the group goes on from what is committed.
	committed, err := session.End(context.Background(), end)
	if failure := failure.Load(); failure != nil {
		return *failure
	}
	if committed {
		fmt.Println("copied", fetches.NumRecords())
	}
	return err
}
