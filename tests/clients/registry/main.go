// The serializers of confluent-kafka-go, and the registry client of franz-go; see README.md.
package main

import (
	"bufio"
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"log"
	"os"
	"strings"

	"github.com/confluentinc/confluent-kafka-go/v2/schemaregistry"
	"github.com/confluentinc/confluent-kafka-go/v2/schemaregistry/serde"
	"github.com/confluentinc/confluent-kafka-go/v2/schemaregistry/serde/avrov2"
	"github.com/confluentinc/confluent-kafka-go/v2/schemaregistry/serde/jsonschema"
	"github.com/confluentinc/confluent-kafka-go/v2/schemaregistry/serde/protobuf"
	"github.com/hamba/avro/v2"
	"github.com/twmb/franz-go/pkg/sr"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/dynamicpb"
)

type Order struct {
	Name  string `json:"name" avro:"name"`
	Count int32  `json:"count" avro:"count"`
}

type library interface {
	encode(kind, topic string, value any) []byte
	decode(kind, topic string, data []byte, value any)
}

var schemas struct {
	Avro, JSON, Descriptor json.RawMessage
	Proto                  string
}

func check(err error) {
	if err != nil {
		log.Panic(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

type confluent struct{ client schemaregistry.Client }

func (c confluent) encode(kind, topic string, value any) []byte {
	switch kind {
	case "protobuf":
		return must(must(protobuf.NewSerializer(c.client, serde.ValueSerde, protobuf.NewSerializerConfig())).Serialize(topic, value))
	case "avro":
		return must(must(avrov2.NewSerializer(c.client, serde.ValueSerde, avrov2.NewSerializerConfig())).Serialize(topic, value))
	}
	return must(must(jsonschema.NewSerializer(c.client, serde.ValueSerde, jsonschema.NewSerializerConfig())).Serialize(topic, value))
}

func (c confluent) decode(kind, topic string, data []byte, value any) {
	switch kind {
	case "protobuf":
		check(must(protobuf.NewDeserializer(c.client, serde.ValueSerde, protobuf.NewDeserializerConfig())).DeserializeInto(topic, data, value))
	case "avro":
		check(must(avrov2.NewDeserializer(c.client, serde.ValueSerde, avrov2.NewDeserializerConfig())).DeserializeInto(topic, data, value))
	default:
		check(must(jsonschema.NewDeserializer(c.client, serde.ValueSerde, jsonschema.NewDeserializerConfig())).DeserializeInto(topic, data, value))
	}
}

// franz-go has the client and the framing, and leaves the payload to other libraries.
type franz struct{ client *sr.Client }

func (f franz) encode(kind, topic string, value any) []byte {
	schema, index, payload := sr.Schema{Schema: string(schemas.JSON), Type: sr.TypeJSON}, []int(nil), []byte(nil)
	switch kind {
	case "protobuf":
		schema, index = sr.Schema{Schema: schemas.Proto, Type: sr.TypeProtobuf}, []int{1}
		payload = must(proto.Marshal(value.(proto.Message)))
	case "avro":
		schema = sr.Schema{Schema: string(schemas.Avro), Type: sr.TypeAvro}
		payload = must(avro.Marshal(avro.MustParse(schema.Schema), value))
	default:
		payload = must(json.Marshal(value))
	}
	created := must(f.client.CreateSchema(context.Background(), topic+"-value", schema))
	return append(must(new(sr.ConfluentHeader).AppendEncode(nil, created.ID, index)), payload...)
}

func (f franz) decode(kind, _ string, data []byte, value any) {
	var header sr.ConfluentHeader
	id, payload, err := header.DecodeID(data)
	check(err)
	schema := must(f.client.SchemaByID(context.Background(), id))
	if !strings.EqualFold(schema.Type.String(), kind) {
		log.Panicf("the schema %d has the type %s", id, schema.Type)
	}
	switch kind {
	case "protobuf":
		_, payload, err = header.DecodeIndex(payload, 1)
		check(err)
		check(proto.Unmarshal(payload, value.(proto.Message)))
	case "avro":
		check(avro.Unmarshal(avro.MustParse(schema.Schema), payload, value))
	default:
		check(json.Unmarshal(payload, value))
	}
}

func main() {
	check(json.Unmarshal(must(os.ReadFile(os.Args[2])), &schemas))
	var file descriptorpb.FileDescriptorProto
	check(protojson.Unmarshal(schemas.Descriptor, &file))
	order := must(protodesc.NewFile(&file, nil)).Messages().ByName("Order")
	var chosen library = franz{must(sr.NewClient(sr.URLs(strings.Split(os.Args[1], ",")...)))}
	if os.Args[3] == "confluent" {
		config := schemaregistry.NewConfig(os.Args[1])
		// Without retries, a request goes to the next address at once.
		config.MaxRetries = 0
		chosen = confluent{must(schemaregistry.NewClient(config))}
	}
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		words := strings.SplitN(lines.Text(), " ", 4)
		verb, kind, topic, text := words[0], words[1], words[2], words[3]
		var value any = &Order{}
		read, write := json.Unmarshal, json.Marshal
		if kind == "protobuf" {
			message := dynamicpb.NewMessage(order)
			value = message
			read = func(text []byte, _ any) error { return protojson.Unmarshal(text, message) }
			write = func(any) ([]byte, error) { return protojson.Marshal(message) }
		}
		if verb == "encode" {
			check(read([]byte(text), value))
			fmt.Println(base64.StdEncoding.EncodeToString(chosen.encode(kind, topic, value)))
		} else {
			chosen.decode(kind, topic, must(base64.StdEncoding.DecodeString(text)), value)
			fmt.Println(string(must(write(value))))
		}
	}
}
