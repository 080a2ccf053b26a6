"""Restarts the members of a busy group one after another, and prints the errors that they get as JSON.

Usage: rolling_restart.py BOOTSTRAP TOPIC commit|copy. The members use the consumer protocol, and commit after
every record. With `copy`, they do so in a transaction that writes the record to TOPIC-copy.
"""

import json
import sys
import threading
import time

from confluent_kafka import Consumer, KafkaException, Producer, TopicPartition

BOOTSTRAP, TOPIC, MODE = sys.argv[1:]
COMMON = {"bootstrap.servers": BOOTSTRAP}
PARTITIONS = 6
errors = []


class Member(threading.Thread):
    def __init__(self, number):
        super().__init__(daemon=True)
        self.number = number
        self.commits = 0
        self.partitions = 0
        self.stopping = False
        self.start()

    def run(self):
        group = {"group.id": TOPIC, "group.protocol": "consumer", "enable.auto.commit": False}
        consumer = Consumer(COMMON | group | {"auto.offset.reset": "earliest"})
        producer = None
        if MODE == "copy":
            producer = Producer(COMMON | {"transactional.id": f"{TOPIC}-{self.number}"})
            producer.init_transactions(120)
        # With a callback, partitions are revoked only within `poll`.
        consumer.subscribe([TOPIC], on_revoke=lambda *_: None)
        while not self.stopping:
            message = consumer.poll(0.1)
            self.partitions = len(consumer.assignment())
            try:
                if message is not None:
                    self.process(consumer, producer, message)
            except KafkaException as error:
                errors.append(error.args[0].name())
                if error.args[0].txn_requires_abort():
                    producer.abort_transaction(60)
        consumer.close()

    def process(self, consumer, producer, message):
        if message.error():
            raise KafkaException(message.error())
        offsets = [TopicPartition(TOPIC, message.partition(), message.offset() + 1)]
        if producer is None:
            consumer.commit(offsets=offsets, asynchronous=False)
        else:
            metadata = consumer.consumer_group_metadata()
            producer.begin_transaction()
            producer.produce(f"{TOPIC}-copy", message.value())
            producer.send_offsets_to_transaction(offsets, metadata, 60)
            producer.commit_transaction(60)
        self.commits += 1

    def stop(self):
        self.stopping = True
        self.join()
        return self.commits


def wait_until_balanced(group):
    """Keeps the members busy until each has its share, and has committed."""
    while not all(member.commits and member.partitions == PARTITIONS // len(group) for member in group):
        for number in range(100):
            source.produce(TOPIC, "record", partition=number % PARTITIONS)
        source.flush()
        time.sleep(0.05)


source = Producer(COMMON)
members = [Member(number) for number in range(3)]
commits = 0
for restart in range(6):
    wait_until_balanced(members)
    commits += members.pop(0).stop()
    wait_until_balanced(members)
    members.append(Member(restart % 3))
wait_until_balanced(members)
commits += sum(member.stop() for member in members)
print(json.dumps({"commits": commits, "errors": errors}))
