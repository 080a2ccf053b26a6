"""Compares tables with their topics: check.py BOOTSTRAP ENGINE TOPIC... < LINES

LINES are those of `strandline table connect`. A topic with `upsert` in its name has one row per key.
With `-` for BOOTSTRAP, it prints the rows of the named tables as JSON instead.
"""

import json
import sys

from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaError, TopicPartition

from engines import ENGINES, PyIceberg, plain, rows


def committed(bootstrap, topic):
    config = {"group.id": "check", "isolation.level": "read_committed", "enable.partition.eof": True}
    limits = {"enable.auto.commit": False, "fetch.wait.max.ms": 10, "log_level": 0}
    consumer = Consumer({"bootstrap.servers": bootstrap, **config, **limits})
    left = set(consumer.list_topics(topic, timeout=60).topics[topic].partitions)
    consumer.assign([TopicPartition(topic, partition, OFFSET_BEGINNING) for partition in left])
    while left:
        message = consumer.poll(60)
        assert message is not None, f"{topic}: the partitions {left} have no end"
        if message.error() is None:
            yield message
        elif message.error().code() == KafkaError._PARTITION_EOF:
            left.discard(message.partition())
    consumer.close()


def as_row(message, prefix):
    common = {
        "partition": message.partition(),
        "offset": message.offset(),
        "timestamp": message.timestamp()[1] * 1000,
        "key": message.key(),
        "headers": [{"key": key, "value": value} for key, value in message.headers()],
    }
    own = {"value": message.value()} if prefix == "" else json.loads(message.headers()[0][1])
    return plain({**{prefix + name: value for name, value in common.items()}, **own})


def compare(name, found, expected, prefix):
    def place(row):
        return row[prefix + "partition"], row[prefix + "offset"]

    found, expected = sorted(found, key=place), sorted(expected, key=place)
    for one, other in zip(found, expected):
        assert one == other, f"{name} has\n{str(one)[:3000]}\ninstead of\n{str(other)[:3000]}"
    assert len(found) == len(expected), f"{name} has {len(found)} rows instead of {len(expected)}"


def check(bootstrap, engine, topic):
    table, prefix = "topics." + topic.replace("-", "_"), "" if topic.startswith("raw") else "kafka_"
    messages = list(committed(bootstrap, topic))
    rejected = {id(message) for message in messages if message.headers()[0][1] == b'"rejected"'}
    current = [message for message in messages if id(message) not in rejected]
    found = everything = rows(engine, table)
    if "upsert" in topic:
        latest = {(message.partition(), message.key()): message for message in messages}
        applied = {(message.partition(), message.key()): message for message in current}
        current = [message for message in applied.values() if message.value() is not None]
        # A rejected record leaves the row of its key, whose record compaction may have removed since.
        unknown = latest.keys() - applied.keys()
        found = [row for row in found if (row[prefix + "partition"], bytes.fromhex(row[prefix + "key"])) not in unknown]
        for row in found:
            row.pop(prefix + "row_state", None)
    expected = [as_row(message, prefix) for message in current]
    assert expected, f"{topic} has no records"
    if isinstance(engine, PyIceberg):
        # It reads a null list of structs as an empty one. The other engines check the difference.
        for row in found + expected:
            row.setdefault("places", [])
            row.setdefault("items", [])
    compare(table, found, expected, prefix)
    found = rows(engine, table + "_rejected")
    assert all(row.pop("reason") for row in found)
    if "upsert" in topic:
        # The row of a rejected record stays when compaction removes the record.
        kept = {(message.partition(), message.offset()) for message in messages}
        found = [
            row
            for row in found
            if (row["partition"], row["offset"]) in kept
            or row["offset"] > latest[row["partition"], bytes.fromhex(row["key"])].offset()
        ]
    compare(table + "_rejected", found, [as_row(message, "") for message in messages if id(message) in rejected], "")
    # With a filter, engines skip files by their statistics and partitions.
    for column in [prefix + "offset", "id", "title"]:
        values = sorted(row[column] for row in everything if column in row)
        for value in {*values[:1], *values[-1:]}:
            count = engine.count(table, column, value)
            assert count == values.count(value), f"{table} has {count} rows with {column} = {value!r}"
    print(topic, len(expected), len(rejected))


def main(bootstrap, engine, *topics):
    engine = ENGINES[engine](sys.stdin.read())
    if bootstrap == "-":
        print(json.dumps([rows(engine, table) for table in topics]))
    else:
        for topic in topics:
            check(bootstrap, engine, topic)


main(*sys.argv[1:])
