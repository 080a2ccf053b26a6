"""Stages five incidents and a healthy group until it is killed: `incidents.py BOOTSTRAP`.

Each has a topic of two partitions with its name, and a group NAME-PROTOCOL for both group protocols.
"""

import itertools
import os
import sys
import threading
import time
import traceback

from confluent_kafka import Consumer, Producer, TopicPartition

BASE = {"bootstrap.servers": sys.argv[1]}
TOPICS = ["healthy", "stuck", "transaction", "slow", "flapping", "quota"]


def start(work, *arguments):
    def run():
        try:
            work(*arguments)
        except Exception:
            traceback.print_exc()
            os._exit(1)

    threading.Thread(target=run).start()


def produce():
    """20 records per second to each partition."""
    producer = Producer({**BASE, "linger.ms": 0})
    while True:
        for topic, partition, _ in itertools.product(TOPICS, range(2), range(10)):
            producer.produce(topic, b"x" * 500, partition=partition)
        producer.flush()
        time.sleep(0.5)


def hang():
    producer = Producer({**BASE, "transactional.id": "forgotten", "transaction.timeout.ms": 600_000})
    producer.init_transactions()
    producer.begin_transaction()
    producer.produce("transaction", b"undecided", partition=1)
    producer.flush()
    threading.Event().wait()


def join(topic, protocol, client):
    settings = {
        "group.id": f"{topic}-{protocol}",
        "group.protocol": protocol,
        "client.id": client,
        "auto.offset.reset": "earliest",
        "auto.commit.interval.ms": 1000,
        "enable.auto.offset.store": False,
    }
    if protocol == "classic":
        settings["heartbeat.interval.ms"] = 500
    consumer = Consumer({**BASE, **settings})
    consumer.subscribe([topic])
    return consumer


def consume(topic, protocol, client):
    consumer = join(topic, protocol, client)
    while True:
        record = consumer.poll(1)
        if record is None or record.error():
            continue
        if client == "poisoned" and (record.partition(), record.offset()) >= (1, 5):
            consumer.pause([TopicPartition(topic, 1)])
            continue
        consumer.store_offsets(record)
        if client == "snail":
            time.sleep(0.5)


def flap(protocol):
    while True:
        consumer = join("flapping", protocol, "restless")
        while not consumer.memberid():
            consumer.poll(0.2)
        consumer.poll(2)
        consumer.close()
        time.sleep(3)


start(produce)
start(hang)
for protocol in ["classic", "consumer"]:
    for topic, client in [
        ("healthy", "steady"),
        ("stuck", "poisoned"),
        ("transaction", "steady"),
        ("slow", "steady"),
        ("slow", "snail"),
        ("flapping", "steady"),
        ("quota", "limited"),
    ]:
        start(consume, topic, protocol, client)
    start(flap, protocol)
