"""Random schemas, evolutions and values: values.py STRANDLINE REGISTRY SEED TOPICS < LINES

fastavro, Google's Protobuf library and Python's `json` write the records. They must equal what
`consume --decode` prints and what PyIceberg reads, apart from the conversions of the manual.
"""

import base64
import dataclasses
import datetime
import io
import json
import math
import os
import random
import struct
import subprocess
import sys
import urllib.request

import fastavro
from confluent_kafka import Producer
from google.protobuf import descriptor_pb2, descriptor_pool, message_factory
from pyiceberg.schema import index_by_id, promote

from engines import PyIceberg, rows

STRANDLINE, REGISTRY = sys.argv[1:3]
rng = random.Random(sys.argv[3])
DAY = 86_400_000_000
FIRST_DAY, LAST_DAY = -719_162, 2_932_896


def integer(low, high):
    return rng.choice([low, high, max(low, 0), rng.randint(low, high), rng.randint(low, high)])


def signed(bits):
    return integer(-(2 ** (bits - 1)), 2 ** (bits - 1) - 1)


def double():
    special = [0.0, 5e-324, 1.7976931348623157e308, 0.1, 2.0**53 + 2]
    return rng.choice([*special, math.ldexp(rng.uniform(-1, 1), rng.randint(-1000, 1000))])


def single(number):
    return struct.unpack("f", struct.pack("f", number))[0]


def text():
    return rng.choice(["", '"A7"', "A7", "null", "\0\n\\", "ä€😀\u2028", "z" * 300])


@dataclasses.dataclass
class Single:
    """A float, which JSON has with the fewest digits that tell it from its neighbours."""

    number: float

    def __eq__(self, printed):
        return single(printed) == self.number


@dataclasses.dataclass
class Type:
    """`make` returns a value as it is written, as it is printed, and as the table has it."""

    name: str
    schema: object
    make: object
    wider: object = None


def same(name, schema, make, wider=None):
    return Type(name, schema, lambda: (make(),) * 3, wider)


def converted(name, schema, make, printed, stored, wider=None):
    def three():
        value = make()
        return value, printed(value), stored(value)

    return Type(name, schema, three, wider)


def itself(value):
    return value


def some_float():
    return single(rng.choice([0.1, 1e-45, 3.4028234e38, rng.uniform(-1e6, 1e6)]))


def decimal(precision, scale, size=None):
    def make():
        unscaled = integer(1 - 10**precision, 10**precision - 1)
        digits = str(abs(unscaled)).rjust(scale + 1, "0")
        point = len(digits) - scale
        number = "-" * (unscaled < 0) + digits[:point] + "." * (scale > 0) + digits[point:]
        return unscaled.to_bytes(size or unscaled.bit_length() // 8 + 1, signed=True), number, number

    kind = {"type": "fixed", "name": f"F{rng.getrandbits(64)}", "size": size} if size else {"type": "bytes"}
    wider = (lambda: decimal(precision + 9, scale, size)) if precision < 30 else None
    return Type("decimal", {**kind, "logicalType": "decimal", "precision": precision, "scale": scale}, make, wider)


def temporal(name, kind, marks, low, high, stored):
    return converted(name, {"type": kind, **marks}, lambda: integer(low, high), itself, stored)


def clock(micros):
    return f"{datetime.datetime.min + datetime.timedelta(microseconds=micros):%H:%M:%S.%f}"


def date(days):
    return str(datetime.date(1970, 1, 1) + datetime.timedelta(days))


def avro_scalar():
    long, real = same("int", "long", lambda: signed(64)), same("float", "double", double)
    logical = "logicalType"
    first, last = FIRST_DAY * DAY, (LAST_DAY + 1) * DAY - 1
    return rng.choice(
        [
            same("bool", "boolean", lambda: rng.random() < 0.5),
            same("int", "int", lambda: signed(32), lambda: long),
            converted("float", "float", some_float, Single, itself, lambda: real),
            long,
            real,
            same("text", "string", text),
            converted("bytes", "bytes", lambda: rng.randbytes(rng.randrange(4)), lambda of: of.decode("latin-1"), bytes.hex),
            decimal(rng.choice([2, 18, 38, 65]), rng.choice([0, 2])),
            decimal(38, 18, size=20),
            temporal("date", "int", {logical: "date"}, FIRST_DAY, LAST_DAY, date),
            temporal("time", "long", {logical: "time-micros"}, 0, DAY - 1, clock),
            temporal("time", "int", {"connect.name": "io.debezium.time.Time"}, 0, DAY // 1000 - 1, lambda of: clock(of * 1000)),
            temporal("instant", "long", {logical: "timestamp-micros"}, first, last, itself),
            temporal("local", "long", {"connect.name": "io.debezium.time.Timestamp"}, first // 1000, last // 1000, lambda of: of * 1000),
        ]
    )


def json_scalar():
    def instant():
        seconds, hours = integer((FIRST_DAY + 1) * 86_400, LAST_DAY * 86_400), rng.randint(-12, 12)
        utc = datetime.datetime.fromtimestamp(0, datetime.UTC) + datetime.timedelta(seconds=seconds)
        written = utc.astimezone(datetime.timezone(datetime.timedelta(hours=hours))).isoformat()
        return written, written, seconds * 1_000_000

    return rng.choice(
        [
            same("bool", {"type": "boolean"}, lambda: rng.random() < 0.5),
            same("int", {"type": "integer"}, lambda: signed(64)),
            same("float", {"type": "number"}, double),
            same("text", {"type": "string"}, text),
            Type("instant", {"type": "string", "format": "date-time"}, instant),
            converted("json", {"type": ["string", "integer"]}, lambda: rng.choice(["A7", 10**40]), itself, json.dumps),
        ]
    )


def protobuf_scalar():
    long = converted("int", "int64", lambda: signed(64), str, itself)
    return rng.choice(
        [
            same("bool", "bool", lambda: rng.random() < 0.5),
            same("int", "int32", lambda: signed(32), lambda: long),
            long,
            converted("int", "sint64", lambda: signed(64), str, itself),
            same("int", "fixed32", lambda: integer(0, 2**32 - 1)),
            converted("decimal", "uint64", lambda: integer(0, 2**64 - 1), str, str),
            converted("float", "float", some_float, Single, itself),
            same("float", "double", double),
            same("text", "string", text),
            converted("bytes", "bytes", lambda: rng.randbytes(3), lambda of: base64.b64encode(of).decode(), bytes.hex),
        ]
    )


@dataclasses.dataclass
class Field:
    name: str
    number: int
    # A type, or the fields of a record.
    item: object
    form: str
    column: str
    aliases: tuple = ()


def new_field(scalar, forms, depth=0):
    number = rng.randrange(1, 19_000) + 20_000 * rng.randrange(1, 1_000)
    is_record = depth < 2 and rng.random() < 0.25
    item = [new_field(scalar, forms, depth + 1) for _ in range(rng.randint(1, 3))] if is_record else scalar()
    return Field(f"f{number}", number, item, rng.choice(forms), f"f{number}")


def values_of(fields):
    record = [{}, {}, {}]
    for field in fields:
        make = (lambda: values_of(field.item)) if isinstance(field.item, list) else field.item.make
        items = {f"k{at}": make() for at in range(rng.randrange(3))}
        if field.form == "list":
            three = [[item[way] for item in items.values()] for way in range(3)]
        elif field.form == "map":
            three = [{key: item[way] for key, item in items.items()} for way in range(3)]
        else:
            three = make() if items or field.form == "one" else [None] * 3
        record[0][field.name], record[1][field.name], record[2][field.number] = three
    return record


def avro_schema(fields, name="Top"):
    def of_field(field):
        item = avro_schema(field.item, f"R{field.number}") if isinstance(field.item, list) else field.item.schema
        forms = {"optional": ["null", item], "list": {"type": "array", "items": item}, "map": {"type": "map", "values": item}}
        return {"name": field.name, "type": forms.get(field.form, item), "aliases": field.aliases}

    return {"type": "record", "name": name, "fields": [of_field(field) for field in fields]}


def avro(fields):
    def write(value):
        out = io.BytesIO()
        fastavro.schemaless_writer(out, schema, value)
        return out.getvalue()

    schema = json.loads(json.dumps(avro_schema(fields)))
    return json.dumps(schema), write


def json_schema(fields):
    def of_field(field):
        item = json_schema(field.item) if isinstance(field.item, list) else field.item.schema
        return {"optional": {"oneOf": [{"type": "null"}, item]}, "list": {"type": "array", "items": item}}.get(field.form, item)

    return {"type": "object", "properties": {field.name: of_field(field) for field in fields}}


def describe(message, fields, scope):
    kinds = descriptor_pb2.FieldDescriptorProto
    scope = f"{scope}.{message.name}"
    for field in fields:
        kind = {"type": kinds.TYPE_MESSAGE, "type_name": f"{scope}.M{field.number}"}
        if isinstance(field.item, list):
            describe(message.nested_type.add(name=f"M{field.number}"), field.item, scope)
        else:
            kind = {"type": getattr(kinds, f"TYPE_{field.item.schema.upper()}")}
        if field.form == "map":
            entry = message.nested_type.add(name=f"{field.name.capitalize()}Entry", options={"map_entry": True})
            entry.field.add(name="key", number=1, type=kinds.TYPE_STRING, label=kinds.LABEL_OPTIONAL)
            entry.field.add(name="value", number=2, label=kinds.LABEL_OPTIONAL, **kind)
            kind = {"type": kinds.TYPE_MESSAGE, "type_name": f"{scope}.{entry.name}"}
        label = kinds.LABEL_OPTIONAL if field.form == "one" else kinds.LABEL_REPEATED
        message.field.add(name=field.name, number=field.number, label=label, **kind)


def protobuf(fields):
    file = descriptor_pb2.FileDescriptorProto(name="top.proto", syntax="proto3")
    describe(file.message_type.add(name="Top"), fields, "")
    pool = descriptor_pool.DescriptorPool()
    pool.Add(file)
    top = message_factory.GetMessageClass(pool.FindMessageTypeByName("Top"))
    return base64.b64encode(file.SerializeToString()).decode(), lambda value: b"\0" + top(**value).SerializeToString()


def json_format(fields):
    return json.dumps(json_schema(fields)), lambda value: json.dumps(value, ensure_ascii=rng.random() < 0.5).encode()


FORMATS = {
    "AVRO": (avro, avro_scalar, ["one", "optional", "list", "map"]),
    "JSON": (json_format, json_scalar, ["one", "optional", "list"]),
    "PROTOBUF": (protobuf, protobuf_scalar, ["one", "list", "map"]),
}


def evolve(kind, fields):
    """Removes, renames, widens and retypes fields, and adds one."""
    _, scalar, forms = FORMATS[kind]
    for field in fields:
        luck, other, is_scalar = rng.random(), scalar(), isinstance(field.item, Type)
        is_unchanged = field.column == f"f{field.number}"
        if luck < 0.1:
            continue
        if luck < 0.3 and is_unchanged and kind != "JSON":
            name = f"g{field.number}"
            field = dataclasses.replace(field, name=name, column=name, aliases=(field.name,))
        elif luck < 0.5 and is_unchanged and is_scalar and other.name != field.item.name:
            field = dataclasses.replace(field, number=-field.number, item=other, column=field.name + "_2")
        elif is_scalar and field.item.wider:
            field = dataclasses.replace(field, item=field.item.wider())
        yield field
    yield new_field(scalar, forms)


def named(stored, columns):
    """A row by the numbers of its fields, with the names of their columns and without nulls."""
    if isinstance(stored, list):
        return [named(item, columns) for item in stored]
    if not isinstance(stored, dict):
        return stored
    members = {key: named(value, columns) for key, value in stored.items() if value is not None}
    return {key if isinstance(key, str) else columns.get(key, f"f{key}"): value for key, value in members.items()}


def without_empty(value):
    """PyIceberg reads a null list or map of structs as an empty one."""
    if isinstance(value, dict):
        members = {key: without_empty(item) for key, item in value.items()}
        return {key: item for key, item in members.items() if item not in ([], {})}
    return [without_empty(item) for item in value] if isinstance(value, list) else value


def run(*words):
    return subprocess.run([STRANDLINE, *words], check=True, stdout=subprocess.PIPE).stdout.decode()


def call(method, path, body):
    request = urllib.request.Request(REGISTRY + path, json.dumps(body).encode(), method=method)
    request.add_header("Content-Type", "application/json")
    with urllib.request.urlopen(request) as response:
        return json.load(response)


def check(engine, producer, topic, kind):
    write_schema, scalar, forms = FORMATS[kind]
    configs = ["table.mode=schema", "table.commit.interval=1s", "schema.validation=full"]
    run("topic", "create", topic, "--partitions", "1", *(f"--config={config}" for config in configs))
    call("PUT", f"/config/{topic}-value", {"compatibility": "NONE"})
    fields, printed, stored, columns = [new_field(scalar, forms) for _ in range(12)], [], [], {}
    for _ in range(3):
        columns.update({field.number: field.column for field in fields})
        schema, write = write_schema([dataclasses.replace(field, number=abs(field.number)) for field in fields])
        answer = call("POST", f"/subjects/{topic}-value/versions", {"schemaType": kind, "schema": schema})
        for _ in range(30):
            written, as_json, as_row = values_of(fields)
            producer.produce(topic, struct.pack(">bi", 0, answer["id"]) + write(written))
            printed.append(as_json)
            stored.append(as_row)
        fields = list(evolve(kind, fields))
    assert producer.flush(60) == 0
    lines = run("consume", topic, "--decode", "--admin", os.environ["STRANDLINE_ADMIN"]).split("\n")[:-1]
    for line, expected in zip(lines, printed, strict=True):
        assert expected == json.loads(line), f"{topic} prints\n{line}\ninstead of\n{expected}"
    run("table", "describe", topic, "--wait")
    found = sorted(rows(engine, f"topics.{topic}"), key=lambda row: row["kafka_offset"])
    assert len(found) == len(stored), rows(engine, f"topics.{topic}_rejected")[:1]
    for row, expected in zip(found, stored):
        row = without_empty({name: value for name, value in row.items() if not name.startswith("kafka_")})
        expected = without_empty(named(expected, columns))
        assert row == expected, f"{topic} has\n{row}\ninstead of\n{expected}"
    check_types(engine.catalog.load_table(f"topics.{topic}"))


def check_types(table):
    """No column changes its type, other than by Iceberg's promotions."""
    current = index_by_id(table.schema())
    for schema in table.schemas().values():
        for number, field in index_by_id(schema).items():
            if field.field_type.is_primitive and field.field_type != current[number].field_type:
                promote(field.field_type, current[number].field_type)


def main():
    engine = PyIceberg(sys.stdin.read())
    producer = Producer({"bootstrap.servers": os.environ["BOOTSTRAP_SERVERS"], "log_level": 0})
    for number in range(int(sys.argv[4])):
        for kind in FORMATS:
            check(engine, producer, f"{kind.lower()}_{number}", kind)


main()
