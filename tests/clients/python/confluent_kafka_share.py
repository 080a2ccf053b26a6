"""The command `share` of SPEC.md for confluent-kafka (librdkafka)."""

import os
import threading
import time
from concurrent.futures import ThreadPoolExecutor

from confluent_kafka import AcknowledgeType, KafkaException, ShareConsumer

import records


def decide(offset: int, deliveries: int) -> AcknowledgeType:
    if offset % 101 == 3:
        return AcknowledgeType.REJECT
    if offset % 17 == 0 and deliveries < 3:
        return AcknowledgeType.RELEASE
    return AcknowledgeType.ACCEPT


def work(opts, ended: threading.Event) -> None:
    settings = {
        "bootstrap.servers": opts.bootstrap,
        "group.id": opts.group,
        "share.acknowledgement.mode": "explicit",
        "max.poll.records": 20,
        "reconnect.backoff.max.ms": 200,
    }
    with ShareConsumer(settings) as kafka:
        kafka.subscribe([opts.topic])
        while not ended.is_set():
            for message in kafka.poll(0.1):
                if message.error():
                    raise KafkaException(message.error())
                offset, deliveries = message.offset(), message.delivery_count()
                kind = decide(offset, deliveries)
                # One write for each line, because threads share the output and may be killed.
                line = f"{message.partition()} {offset} {deliveries} {kind.name} {time.monotonic_ns()}\n"
                os.write(1, line.encode())
                kafka.acknowledge(message, kind)
            kafka.commit_sync()


opts = records.options()
ended = records.input_ended()
with ThreadPoolExecutor(opts.consumers) as pool:
    workers = [pool.submit(work, opts, ended) for _ in range(opts.consumers)]
for worker in workers:
    worker.result()
