// The client program of SPEC.md for franz-go.
package main

import (
	"bufio"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"math"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"
	"strandline.test/clients/records"
)

var codecs = map[string]kgo.CompressionCodec{
	"none":   kgo.NoCompression(),
	"gzip":   kgo.GzipCompression(),
	"snappy": kgo.SnappyCompression(),
	"lz4":    kgo.Lz4Compression(),
	"zstd":   kgo.ZstdCompression(),
}

// failoverTimeout is longer than partitions and groups need to get a new leader.
const failoverTimeout = 30 * time.Second

func newClient(options records.Options, more ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(secured(options, append(more, kgo.Rack("clients"))...)...)
	records.Must(err)
	return client
}

// secured adds TLS and SASL to the options of a client.
func secured(options records.Options, more ...kgo.Opt) []kgo.Opt {
	given := options.Security
	if strings.HasSuffix(given["protocol"], "SSL") {
		authorities, err := os.ReadFile(given["ca"])
		records.Must(err)
		config := &tls.Config{RootCAs: x509.NewCertPool()}
		config.RootCAs.AppendCertsFromPEM(authorities)
		if path := given["certificate"]; path != "" {
			own, err := tls.LoadX509KeyPair(path, path)
			records.Must(err)
			config.Certificates = []tls.Certificate{own}
		}
		more = append(more, kgo.DialTLSConfig(config))
	}
	user, password := given["user"], given["password"]
	switch given["mechanism"] {
	case "PLAIN":
		more = append(more, kgo.SASL(plain.Auth{User: user, Pass: password}.AsMechanism()))
	case "SCRAM-SHA-256":
		more = append(more, kgo.SASL(scram.Auth{User: user, Pass: password}.AsSha256Mechanism()))
	case "SCRAM-SHA-512":
		more = append(more, kgo.SASL(scram.Auth{User: user, Pass: password}.AsSha512Mechanism()))
	case "OAUTHBEARER":
		token, err := os.ReadFile(given["token"])
		records.Must(err)
		more = append(more, kgo.SASL(oauth.Auth{Token: strings.TrimSpace(string(token))}.AsMechanism()))
	}
	return more
}

func produce(options records.Options) {
	for _, part := range options.Parts() {
		client := newClient(options,
			kgo.SeedBrokers(options.Bootstrap...), kgo.ClientID("franz-go"),
			kgo.DefaultProduceTopic(options.Topic), kgo.ProducerLinger(5*time.Millisecond),
			kgo.ProducerBatchCompression(codecs[part.Codec]),
		)
		started, ended := time.Now(), make(<-chan struct{})
		if options.Count == 0 {
			part.End, ended = math.MaxInt64, records.InputEnded()
		}
		for sequence := part.First; sequence < part.End; sequence++ {
			if options.Rate > 0 {
				due := started.Add(time.Duration(sequence-part.First) * time.Second / time.Duration(options.Rate))
				time.Sleep(time.Until(due))
			}
			select {
			case <-ended:
				part.End = sequence
				continue
			default:
			}
			record := records.At(options.Producer, sequence)
			message := &kgo.Record{Key: record.Key, Value: record.Value}
			message.Timestamp = time.UnixMilli(record.TimestampMillis)
			for _, header := range record.Headers {
				message.Headers = append(message.Headers, kgo.RecordHeader{Key: header.Key, Value: header.Value})
			}
			client.Produce(context.Background(), message, func(message *kgo.Record, err error) {
				records.Must(err)
				if options.Acks {
					fmt.Println("ack", sequence, message.Partition, message.Offset)
				}
			})
		}
		records.Must(client.Flush(context.Background()))
		client.Close()
	}
}

func show(out *bufio.Writer, message *kgo.Record) {
	record := records.Record{Key: message.Key, Value: message.Value, TimestampMillis: message.Timestamp.UnixMilli()}
	for _, header := range message.Headers {
		record.Headers = append(record.Headers, records.Header{Key: header.Key, Value: header.Value})
	}
	records.Print(out, message.Partition, message.Offset, record)
}

// retry calls try until it succeeds or a failover would be over.
func retry(try func() error) {
	deadline := time.Now().Add(failoverTimeout)
	err := try()
	for err != nil && time.Now().Before(deadline) {
		time.Sleep(100 * time.Millisecond)
		err = try()
	}
	records.Must(err)
}

// listed tries again while a partition has no leader: the library gives its error with an offset that
// looks like an answer.
func listed(list func() (kadm.ListedOffsets, error)) (offsets kadm.ListedOffsets) {
	retry(func() (err error) {
		if offsets, err = list(); err == nil {
			err = offsets.Error()
		}
		return err
	})
	return offsets
}

// lastGaps collects the partitions that end in offsets without records, as after a restore. The library has no
// other way to tell that it has passed them. The broker sends an empty batch only if no records follow.
type lastGaps struct{ partitions sync.Map }

func (gaps *lastGaps) OnFetchBatchRead(_ kgo.BrokerMetadata, _ string, partition int32, batch kgo.FetchBatchMetrics) {
	if batch.NumRecords == 0 {
		gaps.partitions.Store(partition, true)
	}
}

func consumeAssigned(options records.Options, out *bufio.Writer) {
	ctx := context.Background()
	admin := newClient(options, kgo.SeedBrokers(options.Bootstrap...), kgo.ClientID("franz-go"))
	lister := kadm.NewClient(admin)
	ends := listed(func() (kadm.ListedOffsets, error) { return lister.ListEndOffsets(ctx, options.Topic) })
	starts := listed(func() (kadm.ListedOffsets, error) {
		switch {
		case options.From == "earliest":
			return lister.ListStartOffsets(ctx, options.Topic)
		case options.From[:5] == "time:":
			return lister.ListOffsetsAfterMilli(ctx, options.Number(), options.Topic)
		default:
			return lister.ListEndOffsets(ctx, options.Topic)
		}
	})
	places := map[int32]kgo.Offset{}
	left := map[int32]int64{}
	ends.Each(func(end kadm.ListedOffset) {
		start, _ := starts.Lookup(options.Topic, end.Partition)
		offset := start.Offset
		if options.From[:6] == "offset" {
			offset = min(options.Number(), end.Offset)
		}
		places[end.Partition] = kgo.NewOffset().At(offset)
		if offset < end.Offset {
			left[end.Partition] = end.Offset
		}
	})
	admin.Close()
	var gaps lastGaps
	client := newClient(options,
		kgo.SeedBrokers(options.Bootstrap...), kgo.ClientID("franz-go"), kgo.FetchMaxWait(100*time.Millisecond),
		kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{options.Topic: places}), kgo.WithHooks(&gaps),
	)
	for len(left) > 0 {
		// The hook runs only after the records before a gap were polled, so this comes first.
		gaps.partitions.Range(func(partition, _ any) bool {
			delete(left, partition.(int32))
			return true
		})
		polling, cancel := context.WithTimeout(ctx, 100*time.Millisecond)
		fetches := client.PollFetches(polling)
		cancel()
		if err := fetches.Err(); !errors.Is(err, context.DeadlineExceeded) {
			records.Must(err)
		}
		fetches.EachRecord(func(message *kgo.Record) {
			if end, wanted := left[message.Partition]; wanted {
				show(out, message)
				if message.Offset+1 >= end {
					delete(left, message.Partition)
				}
			}
		})
	}
	client.Close()
}

// commit tries again while the broker that coordinates the group is replaced: the library gives up
// at the first connection that is refused.
func commit(ctx context.Context, client *kgo.Client) {
	retry(func() error { return client.CommitUncommittedOffsets(ctx) })
}

// protocolContext has the library's own switch for KIP-848.
func protocolContext(options records.Options) context.Context {
	ctx := context.Background()
	if options.Protocol == "consumer" {
		ctx = context.WithValue(ctx, any("opt_in_kafka_next_gen_balancer_beta"), true)
	}
	return ctx
}

func consumeGroup(options records.Options, out *bufio.Writer) {
	revoked := func(ctx context.Context, client *kgo.Client, _ map[string][]int32) { commit(ctx, client) }
	isolation := kgo.ReadUncommitted()
	if options.Committed {
		isolation = kgo.ReadCommitted()
	}
	client := newClient(options,
		kgo.WithContext(protocolContext(options)),
		kgo.SeedBrokers(options.Bootstrap...), kgo.ClientID("franz-go"), kgo.FetchMaxWait(100*time.Millisecond),
		kgo.ConsumerGroup(options.Group), kgo.ConsumeTopics(options.Topic), kgo.DisableAutoCommit(),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()), kgo.BlockRebalanceOnPoll(),
		kgo.OnPartitionsRevoked(revoked), kgo.FetchIsolationLevel(isolation),
	)
	ended := records.InputEnded()
	for running := true; running; {
		select {
		case <-ended:
			running = false
			continue
		default:
		}
		ctx, cancel := context.WithTimeout(context.Background(), 100*time.Millisecond)
		client.PollFetches(ctx).EachRecord(func(message *kgo.Record) { show(out, message) })
		cancel()
		out.Flush()
		client.AllowRebalance()
	}
	commit(context.Background(), client)
	client.CloseAllowingRebalance()
}

func main() {
	options := records.Parse()
	out := bufio.NewWriter(os.Stdout)
	defer out.Flush()
	switch {
	case options.Command == "produce":
		produce(options)
	case options.Command == "producers":
		runProducers(options)
	case options.Command == "copy":
		copyAll(options)
	case options.Assign:
		consumeAssigned(options, out)
	default:
		consumeGroup(options, out)
	}
}
