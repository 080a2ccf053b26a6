"""The serializers of confluent-kafka; see README.md."""

import base64
import json
import sys

from confluent_kafka.schema_registry import SchemaRegistryClient
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.schema_registry.json_schema import JSONDeserializer, JSONSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer, ProtobufSerializer
from confluent_kafka.serialization import MessageField, SerializationContext
from google.protobuf import descriptor_pb2, descriptor_pool, json_format, message_factory

with open(sys.argv[2], encoding="utf-8") as file:
    schemas = json.load(file)
# Without retries, a request goes to the next address at once.
registry = SchemaRegistryClient({"url": sys.argv[1], "max.retries": 0})
pool = descriptor_pool.DescriptorPool()
pool.Add(json_format.ParseDict(schemas["descriptor"], descriptor_pb2.FileDescriptorProto()))
Order = message_factory.GetMessageClass(pool.FindMessageTypeByName("shop.Order"))


def encode(kind, value, context):
    if kind == "protobuf":
        return ProtobufSerializer(Order, registry)(json_format.ParseDict(value, Order()), context)
    if kind == "avro":
        return AvroSerializer(registry, json.dumps(schemas["avro"]))(value, context)
    return JSONSerializer(json.dumps(schemas["json"]), registry)(value, context)


def decode(kind, data, context):
    if kind == "protobuf":
        return json_format.MessageToDict(ProtobufDeserializer(Order, None, registry)(data, context))
    if kind == "avro":
        return AvroDeserializer(registry)(data, context)
    return JSONDeserializer(None, schema_registry_client=registry)(data, context)


for line in sys.stdin:
    verb, kind, topic, text = line.strip().split(" ", 3)
    context = SerializationContext(topic, MessageField.VALUE)
    if verb == "encode":
        print(base64.b64encode(encode(kind, json.loads(text), context)).decode())
    else:
        print(json.dumps(decode(kind, base64.b64decode(text), context)))
