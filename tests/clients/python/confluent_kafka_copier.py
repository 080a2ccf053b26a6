"""The command `copy` of SPEC.md for confluent-kafka (librdkafka), whose transactions have the old protocol."""

import random
import sys

from confluent_kafka import Consumer, KafkaError, KafkaException, Producer, TopicPartition

import records
from librdkafka import security

# One of so many transactions is aborted on purpose.
ABORTED = 8
# Records of one transaction at most.
BATCH = 200
# What a member gets that a rebalance has overtaken.
REBALANCED = {
    KafkaError.ILLEGAL_GENERATION,
    KafkaError.REBALANCE_IN_PROGRESS,
    KafkaError.UNKNOWN_MEMBER_ID,
    KafkaError.STALE_MEMBER_EPOCH,
}


def clients(opts, transactional_id):
    common = {
        "bootstrap.servers": opts.bootstrap,
        "client.id": "confluent-kafka",
        "reconnect.backoff.ms": 20,
        "reconnect.backoff.max.ms": 200,
        "retry.backoff.ms": 20,
        # When all brokers are down, librdkafka forgets them, but keeps one as the group's coordinator: then
        # `send_offsets_to_transaction` never returns (its issues 5511 and 5456).
        "metadata.recovery.strategy": "none",
    } | security(opts)
    # Only a single member is killed, and needs short timeouts. With them, several members would abandon their SyncGroup
    # requests while the leader is slow.
    if not opts.members:
        common["socket.timeout.ms"] = 5000
    producer = Producer(
        common
        | {
            "transactional.id": transactional_id,
            "transaction.timeout.ms": 20000,
            "message.timeout.ms": 15000,
            "linger.ms": 5,
        }
    )
    group = {"group.id": opts.group}
    if not opts.members:
        group["group.instance.id"] = transactional_id
    if opts.protocol == "consumer":
        group["group.protocol"] = "consumer"
    elif not opts.members:
        group["session.timeout.ms"] = 6000
    consumer = Consumer(
        common
        | group
        | {
            "enable.auto.commit": False,
            "auto.offset.reset": "earliest",
            "isolation.level": "read_committed",
            "fetch.wait.max.ms": 100,
        }
    )
    return producer, consumer


def rewind(consumer):
    """Goes back to what is committed."""
    for partition in consumer.committed(consumer.assignment(), 30):
        if partition.offset < 0:
            partition.offset = 0
        consumer.seek(partition)


def next_batch(consumer):
    messages = consumer.consume(BATCH, 0.1)
    for error in (message.error() for message in messages if message.error()):
        # After a session timeout librdkafka may send a heartbeat without its member id, which fences a static member.
        if error.code() == KafkaError._FATAL:
            raise KafkaException(error)
    return [message for message in messages if not message.error()]


def copy(opts, producer, consumer, batch):
    ends = {}
    for message in batch:
        producer.produce(
            opts.to,
            message.value(),
            message.key(),
            partition=message.partition(),
            timestamp=message.timestamp()[1],
            headers=message.headers(),
        )
        ends[message.partition()] = message.offset() + 1
        producer.poll(0)
    offsets = [TopicPartition(opts.topic, partition, end) for partition, end in ends.items()]
    producer.send_offsets_to_transaction(offsets, consumer.consumer_group_metadata(), 30)
    if random.randrange(ABORTED) == 0:
        producer.abort_transaction(30)
        rewind(consumer)
        return
    producer.commit_transaction(60)
    print("copied", len(batch), flush=True)


def run(opts, transactional_id, ended):
    producer, consumer = clients(opts, transactional_id)
    producer.init_transactions(60)
    consumer.subscribe([opts.topic])
    try:
        while not ended.is_set():
            batch = next_batch(consumer)
            if not batch:
                continue
            producer.begin_transaction()
            try:
                copy(opts, producer, consumer, batch)
            except KafkaException as error:
                reason = error.args[0]
                if not reason.txn_requires_abort() or (opts.members and reason.code() not in REBALANCED):
                    raise
                print("aborts:", error, file=sys.stderr)
                producer.abort_transaction(60)
                rewind(consumer)
    finally:
        consumer.close()


def run_again(opts, ended):
    """One static member, which begins anew after every failure."""
    while not ended.is_set():
        try:
            run(opts, opts.transactional_id, ended)
        except KafkaException as failure:
            print("begins anew:", failure, file=sys.stderr)


options = records.options()
if options.members:
    records.copy_together(options, run)
else:
    run_again(options, records.input_ended())
