"""The command `producers` of SPEC.md for confluent-kafka (librdkafka)."""

import queue
import sys
import threading

from confluent_kafka import KafkaException, Producer

PRINTING = threading.Lock()


def report(error, value):
    with PRINTING:
        print("delivered" if error is None else "failed", value, flush=True)


def run(orders):
    producer = Producer(
        {
            "bootstrap.servers": sys.argv[sys.argv.index("--bootstrap") + 1],
            "enable.idempotence": True,
            "max.in.flight.requests.per.connection": 5,
            "batch.num.messages": 1,
            "message.timeout.ms": 30000,
            "topic.metadata.refresh.interval.ms": 500,
            "metadata.max.age.ms": 60000,
        }
    )
    while True:
        try:
            producer.poll(0)
            order = orders.get(timeout=0.02)
        except (queue.Empty, KafkaException):
            # After a fatal error, each record still gets its report.
            continue
        if not order:
            return
        topic, partition, value = order
        try:
            producer.produce(
                topic, value, partition=int(partition), on_delivery=lambda error, _, value=value: report(error, value)
            )
        except KafkaException as error:
            report(error, value)


producers = {}
for line in sys.stdin:
    name, *fields = line.split()
    if name not in producers:
        producers[name] = queue.Queue()
        threading.Thread(target=run, args=(producers[name],), daemon=True).start()
    producers[name].put(fields)
