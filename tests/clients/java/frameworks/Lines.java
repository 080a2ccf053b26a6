import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.concurrent.Future;

import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.clients.producer.RecordMetadata;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * Records of text, one per line: topic, key, value and timestamp, separated by tabs, a null as `-`.
 *
 * <p>`write BOOTSTRAP FILE` writes them; `read BOOTSTRAP TOPIC...` prints what is committed, up to the end offsets
 * at its start; `follow BOOTSTRAP TOPIC...` goes on until it is ended.
 */
public final class Lines {
    private static final PrintStream OUT = new PrintStream(System.out, false, StandardCharsets.UTF_8);

    private Lines() {}

    public static void main(String[] args) throws Exception {
        if (args[0].equals("write")) {
            write(args[1], Path.of(args[2]));
        } else {
            read(args[1], List.of(args).subList(2, args.length), args[0].equals("follow"));
        }
    }

    static ProducerRecord<String, String> parse(String line) {
        String[] fields = line.split("\t");
        String value = fields[2].equals("-") ? null : fields[2];
        return new ProducerRecord<>(fields[0], null, Long.parseLong(fields[3]), fields[1], value);
    }

    static void print(String topic, String key, String value, long timestamp) {
        OUT.println(topic + "\t" + (key == null ? "-" : key) + "\t" + (value == null ? "-" : value) + "\t" + timestamp);
    }

    static void flush() {
        OUT.flush();
    }

    private static void write(String bootstrap, Path file) throws Exception {
        Properties properties = new Properties();
        properties.put("bootstrap.servers", bootstrap);
        properties.put("linger.ms", "5");
        List<Future<RecordMetadata>> written = new ArrayList<>();
        try (KafkaProducer<String, String> producer =
                new KafkaProducer<>(properties, new StringSerializer(), new StringSerializer())) {
            for (String line : Files.readAllLines(file)) {
                written.add(producer.send(parse(line)));
            }
        }
        for (Future<RecordMetadata> record : written) {
            record.get();
        }
    }

    private static void read(String bootstrap, List<String> topics, boolean follow) {
        Properties properties = new Properties();
        properties.put("bootstrap.servers", bootstrap);
        properties.put("client.rack", "clients");
        properties.put("isolation.level", "read_committed");
        properties.put("enable.auto.commit", "false");
        try (KafkaConsumer<String, String> consumer =
                new KafkaConsumer<>(properties, new StringDeserializer(), new StringDeserializer())) {
            List<TopicPartition> partitions = new ArrayList<>();
            for (String topic : topics) {
                consumer.partitionsFor(topic).forEach(info -> partitions.add(new TopicPartition(topic, info.partition())));
            }
            consumer.assign(partitions);
            consumer.seekToBeginning(partitions);
            Map<TopicPartition, Long> ends = consumer.endOffsets(partitions);
            while (follow || ends.entrySet().stream().anyMatch(end -> consumer.position(end.getKey()) < end.getValue())) {
                for (ConsumerRecord<String, String> record : consumer.poll(Duration.ofMillis(500))) {
                    print(record.topic(), record.key(), record.value(), record.timestamp());
                }
                flush();
            }
        }
    }
}
