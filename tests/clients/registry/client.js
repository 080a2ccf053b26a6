'use strict';
// The serializers of @confluentinc/schemaregistry; see README.md.

const fs = require('node:fs');
const { create, createFileRegistry, fromJson, toJson } = require('@bufbuild/protobuf');
const { FileDescriptorSetSchema } = require('@bufbuild/protobuf/wkt');
const confluent = require('@confluentinc/schemaregistry');

const schemas = JSON.parse(fs.readFileSync(process.argv[3], 'utf8'));
// Without retries, a request goes to the next address at once.
const client = new confluent.SchemaRegistryClient({ baseURLs: process.argv[2].split(','), maxRetries: 0 });
const files = createFileRegistry(fromJson(FileDescriptorSetSchema, { file: [schemas.descriptor] }));
const Order = files.getMessage('shop.Order');
const { VALUE } = confluent.SerdeType;

async function encode(kind, topic, value) {
  if (kind === 'protobuf') {
    const serializer = new confluent.ProtobufSerializer(client, VALUE, { autoRegisterSchemas: true });
    serializer.registry.add(Order);
    return serializer.serialize(topic, create(Order, value));
  }
  // For these two, the library's own examples register the schema and use the latest version.
  const schema = { schemaType: kind.toUpperCase(), schema: JSON.stringify(schemas[kind]) };
  await client.register(`${topic}-value`, schema, false);
  const Serializer = kind === 'avro' ? confluent.AvroSerializer : confluent.JsonSerializer;
  return new Serializer(client, VALUE, { useLatestVersion: true }).serialize(topic, value);
}

async function decode(kind, topic, bytes) {
  const Deserializer = {
    avro: confluent.AvroDeserializer,
    json: confluent.JsonDeserializer,
    protobuf: confluent.ProtobufDeserializer,
  }[kind];
  const value = await new Deserializer(client, VALUE, {}).deserialize(topic, bytes);
  return kind === 'protobuf' ? toJson(Order, create(Order, { ...value })) : value;
}

async function main() {
  for (const line of fs.readFileSync(0, 'utf8').trim().split('\n')) {
    const [, verb, kind, topic, text] = line.match(/^(\S+) (\S+) (\S+) (.*)$/);
    if (verb === 'encode') {
      console.log((await encode(kind, topic, JSON.parse(text))).toString('base64'));
    } else {
      console.log(JSON.stringify(await decode(kind, topic, Buffer.from(text, 'base64'))));
    }
  }
}

main().catch((error) => {
  console.error(error);
  process.exit(1);
});
