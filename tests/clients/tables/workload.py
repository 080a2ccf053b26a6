"""Writes the records of the suite `tables`: workload.py BOOTSTRAP REGISTRY SEED PHASE TOPIC...

A topic's name begins with its kind. Phase N uses the schemas 1 to N, mixed. Each record has the header
`row`: the JSON of the columns that its value must have in the table, or `"rejected"`.
"""

import datetime
import decimal
import io
import json
import random
import struct
import sys
import time
import urllib.request

import fastavro
from confluent_kafka import KafkaException, Producer

BOOTSTRAP, REGISTRY = sys.argv[1:3]
PHASE = int(sys.argv[4])
rng = random.Random(f"{sys.argv[3]} {PHASE}")
DAY_MS = 86_400_000
REJECTED = "rejected"


def call(method, path, body):
    request = urllib.request.Request(REGISTRY + path, json.dumps(body).encode(), method=method)
    request.add_header("Content-Type", "application/json")
    with urllib.request.urlopen(request) as response:
        return json.load(response)


def register(subject, kind, text):
    """Returns what records of the schema begin with."""
    call("PUT", f"/config/{subject}", {"compatibility": "NONE"})
    answer = call("POST", f"/subjects/{subject}/versions", {"schemaType": kind, "schema": text})
    return struct.pack(">bi", 0, answer["id"])


def text():
    # Long texts make Parquet cut the bounds in its statistics.
    return rng.choice(["", "ä€😀", "it's", "z" * 100]) + str(rng.randrange(1000))


def record(name, /, **fields):
    listed = [{"name": key, **(of if isinstance(of, Field) else {"type": of})} for key, of in fields.items()]
    return {"type": "record", "name": name, "fields": listed}


class Field(dict):
    """An Avro field with more than a type."""


def avro_schema(version):
    node = record("Node", label="string", next=["null", "Node"])
    street = {"street": ["null", "string"]} if version > 1 else {}
    name = {"title": Field(type="string", aliases=["name"])} if version > 1 else {"name": "string"}
    return record(
        "Order",
        id=["int", "long", "string"][version - 1],
        **name,
        price={"type": "bytes", "logicalType": "decimal", "precision": 3 + 3 * version, "scale": 2},
        timestamp={"type": "long", "logicalType": "timestamp-millis"},
        day={"type": "int", "logicalType": "date"},
        score="float" if version < 3 else "double",
        places={"type": "array", "items": record("Place", city="string", **street)},
        counts={"type": "map", "values": "int" if version == 1 else "long"},
        kind={"type": "enum", "name": "Kind", "symbols": ["A", "B"]},
        choice=["null", "int", "string"],
        chain=node,
        blob="bytes",
    )


def avro_value(version):
    number, name, cents = rng.randrange(-(2**31), 2**31), text(), rng.randrange(-99999, 99999)
    choice = rng.choice([None, 7, "seven"])
    street = {"street": "Main"} if version > 1 else {}
    same = {
        "score": rng.choice([0.5, -2.25]),
        "places": [{"city": text(), **street} for _ in range(rng.randrange(3))],
        "counts": {text(): rng.randrange(9) for _ in range(rng.randrange(3))},
        "kind": rng.choice("AB"),
    }
    identity = [number, number << 20, str(number)][version - 1]
    price = decimal.Decimal(cents).scaleb(-2)
    value = {
        **same,
        "id": identity,
        "title" if version > 1 else "name": name,
        "price": price,
        "timestamp": number * 1000,
        "day": datetime.date(2026, 1, 1 + number % 3),
        "choice": choice,
        "chain": {"label": "a", "next": {"label": "b", "next": None}},
        "blob": b"\x00\xff",
    }
    row = {
        **same,
        "id_2" if version == 3 else "id": identity,
        "title": name,
        "price": str(price),
        "timestamp": number * 1_000_000,
        "day": value["day"].isoformat(),
        "choice": None if choice is None else {"int" if choice == 7 else "string": choice},
        "chain": {"label": "a", "next": '{"label":"b","next":null}'},
        "blob": "00ff",
    }
    return avro(avro_schema(version), value), row


def avro(schema, value):
    out = io.BytesIO()
    fastavro.schemaless_writer(out, schema, value)
    return out.getvalue()


def proto_schema(version):
    return f"""syntax = "proto3";
        import "google/protobuf/timestamp.proto";
        message Order {{
          {"int32" if version == 1 else "int64"} id = 1;
          string {"name" if version == 1 else "title"} = 2;
          repeated uint64 sizes = 3;
          google.protobuf.Timestamp at = 4;
          map<int32, string> labels = 5;
          {"optional bool flag = 6;" if version > 1 else ""}
          {"Order parent = 7;" if version > 2 else ""}
        }}"""


def varint(number):
    return bytes([number]) if number < 128 else bytes([number & 127 | 128]) + varint(number >> 7)


def field(number, value):
    if isinstance(value, int):
        return varint(number << 3) + varint(value)
    return varint(number << 3 | 2) + varint(len(value)) + value


def proto_value(version):
    number, name, flag = rng.randrange(2**31 if version == 1 else 2**62), text(), rng.choice([None, False, True])
    value = field(1, number) + field(2, name.encode()) + field(3, varint(2**64 - 1))
    value += field(4, field(1, 1_700_000_000) + field(2, 5_000)) + field(5, field(1, 4) + field(2, b"four"))
    row = {"id": number, "title": name, "sizes": [str(2**64 - 1)], "at": 1_700_000_000_000_005, "labels": {"4": "four"}}
    if version > 1 and flag is not None:
        value, row["flag"] = value + field(6, int(flag)), flag
    return value, row


def json_schema(version):
    properties = {
        "id": {"type": "integer"},
        "ID": {"type": "string"},
        "select": {"type": ["string", "null"]},
        "amount": {"type": "integer" if version < 3 else "number"},
        "items": {"type": "array", "items": {"$ref": "#/definitions/item"}},
        "anything": {},
        **({"at": {"type": "string", "format": "date-time"}} if version > 1 else {}),
    }
    item = {"type": "object", "properties": {"sku": {"type": "string"}}, "additionalProperties": False}
    return {"type": "object", "properties": properties, "definitions": {"item": item}}


def json_value(version):
    number, name = rng.randrange(2**63), text()
    same = {"ID": name, "select": rng.choice([None, "x"]), "items": [{"sku": text()}]}
    value = {**same, "id": number, "amount": 3 if version < 3 else 2.5, "anything": [1], "extra": True}
    row = {**same, "id_2": number, "anything": "[1]", "_other": '{"extra":true}'}
    row["amount" if version < 3 else "amount_2"] = value["amount"]
    if version > 1:
        value["at"], row["at"] = "1970-01-01T01:00:01+01:00", 1_000_000
    return json.dumps(value).encode(), row


def wide_schema(_):
    return record("Wide", **{f"c{at}": ["null", "string"] for at in range(500)})


def wide_value(_):
    row = {f"c{at}": text() for at in rng.sample(range(500), 20)}
    return avro(wide_schema(1), row), row


KINDS = {
    "avro": ("AVRO", lambda version: json.dumps(avro_schema(version)), avro_value, b""),
    "proto": ("PROTOBUF", proto_schema, proto_value, b"\0"),
    "json": ("JSON", lambda version: json.dumps(json_schema(version)), json_value, b""),
    "wide": ("AVRO", lambda version: json.dumps(wide_schema(version)), wide_value, b""),
}


def source(topic):
    """A function that returns the next value of a topic, its row, and further headers."""
    kind = topic.split("-")[0]
    if kind == "raw":
        return lambda: (rng.choice([None, b"", rng.randbytes(200)]), {}, [("empty", None)])
    name, schema, make, indexes = KINDS["proto" if kind == "latest" else kind]
    prefixes = [register(f"{topic}-value", name, schema(version)) + indexes for version in range(1, PHASE + 1)]

    def next_value():
        version, luck = rng.randrange(PHASE) + 1, rng.random()
        value, row = make(version)
        if luck < 0.1:
            return None, {}, []
        if kind == "latest":
            return (b"\xff", REJECTED, []) if luck < 0.13 else (value, row, [])
        if luck < 0.13:
            return rng.choice([b"text", b"\0\x7f\0\0\0\0", prefixes[0] + b"\xff"]), REJECTED, []
        if luck < 0.2:
            return value, row, [("__value_schema_id", prefixes[version - 1])]
        return prefixes[version - 1] + value, row, []

    return next_value


def send(producer, topic, value, row, headers=()):
    timestamp = int(time.time() * 1000) - rng.choice([0, 0, 0, 1, 2]) * DAY_MS
    headers = [("row", json.dumps(row)), *headers]
    producer.produce(topic, value, f"key-{rng.randrange(150)}", timestamp=timestamp, headers=headers)


def persist(action):
    while True:
        try:
            return action()
        except KafkaException as error:
            if not error.args[0].retriable():
                raise


def transactions(sources):
    config = {"bootstrap.servers": BOOTSTRAP, "transactional.id": f"tables-{PHASE}", "compression.type": "lz4"}
    producer = Producer({**config, "log_level": 0, "message.max.bytes": 30 << 20})
    persist(producer.init_transactions)
    print("started", flush=True)
    for number in range(12):
        producer.begin_transaction()
        for topic, next_value in sources.items():
            for _ in range(30):
                send(producer, topic, *next_value())
            if topic == "raw-large" and number == 0:
                send(producer, topic, rng.randbytes(20 << 20), {})
        producer.flush()
        try:
            persist(producer.abort_transaction if number % 4 == 1 else producer.commit_transaction)
        except KafkaException as error:
            if not error.args[0].txn_requires_abort():
                raise
            persist(producer.abort_transaction)
        # Several commits of the tables fall into a phase.
        time.sleep(0.25)


transactions({topic: source(topic) for topic in sys.argv[5:]})
