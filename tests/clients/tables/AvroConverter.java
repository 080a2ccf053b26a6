// A converter for Kafka Connect that writes Avro for a registry with Confluent's API. Confluent's own
// is not on Maven Central, so Apicurio's library maps Connect's types.

import com.fasterxml.jackson.databind.ObjectMapper;
import io.apicurio.registry.utils.converter.avro.AvroData;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.ByteBuffer;
import java.util.HashMap;
import java.util.Map;
import org.apache.avro.generic.GenericDatumWriter;
import org.apache.avro.generic.GenericRecord;
import org.apache.avro.io.EncoderFactory;
import org.apache.kafka.connect.data.Schema;
import org.apache.kafka.connect.data.SchemaAndValue;
import org.apache.kafka.connect.errors.ConnectException;
import org.apache.kafka.connect.storage.Converter;

public class AvroConverter implements Converter {
    private static final int ATTEMPTS = 120;

    private final AvroData avro = new AvroData(100);
    private final ObjectMapper json = new ObjectMapper();
    private final Map<String, Integer> ids = new HashMap<>();
    private String registry;
    private String suffix;

    @Override
    public void configure(Map<String, ?> configs, boolean isKey) {
        registry = (String) configs.get("schema.registry.url");
        suffix = isKey ? "-key" : "-value";
    }

    @Override
    public byte[] fromConnectData(String topic, Schema schema, Object value) {
        if (value == null) {
            return null;
        }
        var record = (GenericRecord) avro.fromConnectData(schema, value);
        var out = new ByteArrayOutputStream();
        try {
            out.write(ByteBuffer.allocate(5).putInt(1, id(topic + suffix, record.getSchema().toString())).array());
            var encoder = EncoderFactory.get().directBinaryEncoder(out, null);
            new GenericDatumWriter<>(record.getSchema()).write(record, encoder);
        } catch (IOException | InterruptedException error) {
            throw new ConnectException(error);
        }
        return out.toByteArray();
    }

    /** Waits for a broker that the test has killed. */
    private int id(String subject, String schema) throws IOException, InterruptedException {
        for (int attempt = 1; !ids.containsKey(subject + schema); attempt++) {
            var request = HttpRequest.newBuilder(URI.create(registry + "/subjects/" + subject + "/versions"))
                    .version(HttpClient.Version.HTTP_1_1)
                    .header("Content-Type", "application/json")
                    .POST(HttpRequest.BodyPublishers.ofString(json.writeValueAsString(Map.of("schema", schema))));
            try {
                var response = HttpClient.newHttpClient().send(request.build(), HttpResponse.BodyHandlers.ofString());
                if (response.statusCode() >= 500) {
                    throw new IOException(response.body());
                } else if (response.statusCode() != 200) {
                    throw new ConnectException(response.body());
                }
                ids.put(subject + schema, json.readTree(response.body()).get("id").intValue());
            } catch (IOException error) {
                if (attempt == ATTEMPTS) {
                    throw error;
                }
                Thread.sleep(500);
            }
        }
        return ids.get(subject + schema);
    }

    @Override
    public SchemaAndValue toConnectData(String topic, byte[] value) {
        throw new UnsupportedOperationException("only sources use this converter");
    }
}
