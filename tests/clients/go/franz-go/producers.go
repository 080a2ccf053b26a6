package main

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"strandline.test/clients/records"
)

// runProducers is the command `producers` of SPEC.md.
func runProducers(options records.Options) {
	producers := map[string]*kgo.Client{}
	for input := bufio.NewScanner(os.Stdin); input.Scan(); {
		fields := strings.Fields(input.Text())
		name := fields[0]
		if producers[name] == nil {
			producers[name] = newClient(options,
				kgo.SeedBrokers(options.Bootstrap...), kgo.RecordPartitioner(kgo.ManualPartitioner()),
				kgo.ProducerLinger(0), kgo.RecordDeliveryTimeout(30*time.Second),
				kgo.MetadataMinAge(100*time.Millisecond), kgo.MetadataMaxAge(500*time.Millisecond),
			)
		}
		if len(fields) == 1 {
			go producers[name].Close()
			delete(producers, name)
			continue
		}
		partition, err := strconv.Atoi(fields[2])
		records.Must(err)
		record := &kgo.Record{Topic: fields[1], Partition: int32(partition), Value: []byte(fields[3])}
		producers[name].Produce(context.Background(), record, report)
	}
}

func report(record *kgo.Record, err error) {
	outcome := "delivered"
	if err != nil {
		outcome = "failed"
	}
	fmt.Println(outcome, string(record.Value))
}
