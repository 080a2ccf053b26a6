import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.util.HashMap;
import java.util.Map;
import java.util.Properties;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;

import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.serialization.StringSerializer;

/** The command `producers` of SPEC.md. */
final class Producers {
    /** `send` can wait for metadata, which must not delay the other producers. */
    private final ExecutorService thread = Executors.newSingleThreadExecutor();
    private final KafkaProducer<String, String> kafka;

    private Producers(Properties properties) {
        kafka = new KafkaProducer<>(properties, new StringSerializer(), new StringSerializer());
    }

    static void run(Properties properties) throws IOException {
        properties.put("enable.idempotence", "true");
        properties.put("max.in.flight.requests.per.connection", "5");
        properties.put("batch.size", "0");
        properties.put("request.timeout.ms", "20000");
        properties.put("delivery.timeout.ms", "30000");
        properties.put("metadata.max.age.ms", "500");
        Map<String, Producers> producers = new HashMap<>();
        BufferedReader input = new BufferedReader(new InputStreamReader(System.in));
        for (String line = input.readLine(); line != null; line = input.readLine()) {
            String[] fields = line.split(" ");
            Producers producer = producers.computeIfAbsent(fields[0], name -> new Producers(properties));
            if (fields.length > 1) {
                producer.thread.execute(() -> producer.send(fields[1], Integer.parseInt(fields[2]), fields[3]));
            } else {
                producers.remove(fields[0]);
                producer.thread.execute(producer.kafka::close);
                producer.thread.shutdown();
            }
        }
        System.exit(0);
    }

    private void send(String topic, int partition, String value) {
        try {
            kafka.send(new ProducerRecord<>(topic, partition, null, value), (metadata, error) -> report(error, value));
        } catch (KafkaException error) {
            report(error, value);
        }
    }

    private static void report(Exception error, String value) {
        System.out.println((error == null ? "delivered " : "failed ") + value);
    }
}
