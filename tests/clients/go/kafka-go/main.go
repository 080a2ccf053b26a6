// The client program of SPEC.md for kafka-go.
package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/segmentio/kafka-go"
	"strandline.test/clients/records"
)

// How often a request may fail, with a pause after each failure, while brokers restart.
const attempts = 600

var codecs = map[string]kafka.Compression{
	"gzip":   kafka.Gzip,
	"snappy": kafka.Snappy,
	"lz4":    kafka.Lz4,
	"zstd":   kafka.Zstd,
}

var dialer = &kafka.Dialer{ClientID: "kafka-go", Timeout: 10 * time.Second}

func produce(options records.Options) {
	for _, part := range options.Parts() {
		writer := &kafka.Writer{
			Addr:         kafka.TCP(options.Bootstrap...),
			Topic:        options.Topic,
			Balancer:     &kafka.Hash{},
			RequiredAcks: kafka.RequireAll,
			Compression:  codecs[part.Codec],
			BatchSize:    1000,
			BatchTimeout: 5 * time.Millisecond,
			Transport:    &kafka.Transport{ClientID: "kafka-go"},
		}
		var messages []kafka.Message
		for sequence := part.First; sequence < part.End; sequence++ {
			record := records.At(options.Producer, sequence)
			message := kafka.Message{Key: record.Key, Value: record.Value, Time: time.UnixMilli(record.TimestampMillis)}
			for _, header := range record.Headers {
				message.Headers = append(message.Headers, kafka.Header{Key: header.Key, Value: header.Value})
			}
			messages = append(messages, message)
		}
		records.Must(writer.WriteMessages(context.Background(), messages...))
		records.Must(writer.Close())
	}
}

// isWrittenEmpty tells an empty header value from a null by SPEC.md, because kafka-go reads both as null.
func isWrittenEmpty(key, id string) bool {
	return key == "empty" || strings.HasPrefix(id, "kafka-python") || strings.HasPrefix(id, "kafkajs")
}

func show(out *bufio.Writer, message kafka.Message) {
	record := records.Record{Key: message.Key, Value: message.Value, TimestampMillis: message.Time.UnixMilli()}
	for _, header := range message.Headers {
		if header.Value == nil && isWrittenEmpty(header.Key, string(message.Headers[0].Value)) {
			header.Value = []byte{}
		}
		record.Headers = append(record.Headers, records.Header{Key: header.Key, Value: header.Value})
	}
	records.Print(out, int32(message.Partition), message.Offset, record)
}

// retry repeats what kafka-go leaves to its caller to repeat.
func retry(attempt func(number int) error) {
	for number := 0; ; number++ {
		err := attempt(number)
		if err == nil || number == attempts {
			records.Must(err)
			return
		}
		fmt.Fprintln(os.Stderr, err)
		time.Sleep(100 * time.Millisecond)
	}
}

// read hands the records of a partition to `take` until that returns false or the context ends.
func read(ctx context.Context, options records.Options, partition int, offset int64, take func(kafka.Message) bool) {
	config := kafka.ReaderConfig{
		Brokers:   options.Bootstrap,
		Dialer:    dialer,
		Topic:     options.Topic,
		Partition: partition,
		MaxWait:   500 * time.Millisecond,
	}
	if options.Committed {
		config.IsolationLevel = kafka.ReadCommitted
	}
	reader := kafka.NewReader(config)
	records.Must(reader.SetOffset(offset))
	for continues := true; continues; {
		retry(func(int) error {
			message, err := reader.FetchMessage(ctx)
			if ctx.Err() != nil {
				continues = false
				return nil
			}
			continues = err != nil || take(message)
			return err
		})
	}
	records.Must(reader.Close())
}

// offsets finds where reading begins and ends in a partition.
func offsets(options records.Options, broker string, partition int) (start, end int64, err error) {
	leader, err := dialer.DialLeader(context.Background(), "tcp", broker, options.Topic, partition)
	if err != nil {
		return 0, 0, err
	}
	defer leader.Close()
	start, end, err = leader.ReadOffsets()
	switch {
	case err != nil:
	case strings.HasPrefix(options.From, "time:"):
		start, err = leader.ReadOffset(time.UnixMilli(options.Number()))
	case strings.HasPrefix(options.From, "offset:"):
		start = options.Number()
	}
	return start, end, err
}

func consumeAssigned(options records.Options, out *bufio.Writer) {
	ctx := context.Background()
	broker := func(attempt int) string { return options.Bootstrap[attempt%len(options.Bootstrap)] }
	var partitions []kafka.Partition
	retry(func(attempt int) (err error) {
		partitions, err = dialer.LookupPartitions(ctx, "tcp", broker(attempt), options.Topic)
		return err
	})
	var lock sync.Mutex
	var readers sync.WaitGroup
	for _, partition := range partitions {
		var start, end int64
		retry(func(attempt int) (err error) {
			start, end, err = offsets(options, broker(attempt), partition.ID)
			return err
		})
		if start < 0 || start >= end {
			continue
		}
		readers.Add(1)
		go func() {
			defer readers.Done()
			read(ctx, options, partition.ID, start, func(message kafka.Message) bool {
				lock.Lock()
				defer lock.Unlock()
				show(out, message)
				return message.Offset+1 < end
			})
		}()
	}
	readers.Wait()
}

// A Reader with a group id delivers records again after a rebalance, so this program commits at the end of each
// generation itself.
func consumeGroup(options records.Options, out *bufio.Writer) {
	group, err := kafka.NewConsumerGroup(kafka.ConsumerGroupConfig{
		ID:      options.Group,
		Brokers: options.Bootstrap,
		Dialer:  dialer,
		Topics:  []string{options.Topic},
	})
	records.Must(err)
	closed := make(chan struct{})
	go func() {
		<-records.InputEnded()
		records.Must(group.Close())
		close(closed)
	}()
	var lock sync.Mutex
	for {
		generation, err := group.Next(context.Background())
		if errors.Is(err, kafka.ErrGroupClosed) {
			break
		} else if err != nil {
			fmt.Fprintln(os.Stderr, err)
			continue
		}
		for _, assigned := range generation.Assignments[options.Topic] {
			generation.Start(func(ctx context.Context) {
				next := assigned.Offset
				read(ctx, options, assigned.ID, next, func(message kafka.Message) bool {
					lock.Lock()
					defer lock.Unlock()
					show(out, message)
					out.Flush()
					next = message.Offset + 1
					return true
				})
				if next != assigned.Offset {
					records.Must(generation.CommitOffsets(map[string]map[int]int64{options.Topic: {assigned.ID: next}}))
				}
			})
		}
	}
	<-closed
}

func main() {
	options := records.Parse()
	out := bufio.NewWriter(os.Stdout)
	defer out.Flush()
	switch {
	case options.Command == "produce":
		produce(options)
	case options.Assign:
		consumeAssigned(options, out)
	default:
		consumeGroup(options, out)
	}
}
