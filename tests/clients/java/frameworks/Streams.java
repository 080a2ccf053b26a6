import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Properties;

import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsConfig;
import org.apache.kafka.streams.TestInputTopic;
import org.apache.kafka.streams.Topology;
import org.apache.kafka.streams.TopologyTestDriver;
import org.apache.kafka.streams.errors.StreamsUncaughtExceptionHandler.StreamThreadExceptionResponse;
import org.apache.kafka.streams.processor.StandbyUpdateListener;
import org.apache.kafka.streams.processor.StateRestoreListener;
import org.apache.kafka.streams.processor.TaskId;
import org.apache.kafka.streams.test.TestRecord;

/**
 * Runs {@link Shop}: `expect FILE TOPIC...` prints the results of Kafka's test driver for the lines of a file;
 * `run BOOTSTRAP DIRECTORY PROTOCOL [changed]` is one instance with its state there, until it is ended.
 */
public final class Streams {
    private Streams() {}

    public static void main(String[] args) throws Exception {
        if (args[0].equals("expect")) {
            expect(Path.of(args[1]), List.of(args).subList(2, args.length));
        } else {
            run(args[1], args[2], args[3], args.length > 4);
        }
    }

    private static void expect(Path file, List<String> results) throws Exception {
        Properties properties = new Properties();
        properties.put(StreamsConfig.DEFAULT_KEY_SERDE_CLASS_CONFIG, Serdes.StringSerde.class);
        properties.put(StreamsConfig.DEFAULT_VALUE_SERDE_CLASS_CONFIG, Serdes.StringSerde.class);
        properties.put(StreamsConfig.consumerPrefix("client.rack"), "clients");
        properties.put(StreamsConfig.STATE_DIR_CONFIG, file.resolveSibling("expected").toString());
        try (TopologyTestDriver driver = new TopologyTestDriver(Shop.topology(), properties, Instant.EPOCH)) {
            Map<String, TestInputTopic<String, String>> inputs = new HashMap<>();
            for (String line : Files.readAllLines(file)) {
                ProducerRecord<String, String> record = Lines.parse(line);
                inputs.computeIfAbsent(record.topic(),
                                topic -> driver.createInputTopic(topic, new StringSerializer(), new StringSerializer()))
                        .pipeInput(record.key(), record.value(), record.timestamp());
            }
            for (String topic : results) {
                for (TestRecord<String, String> record :
                        driver.createOutputTopic(topic, new StringDeserializer(), new StringDeserializer())
                                .readRecordsToList()) {
                    Lines.print(topic, record.key(), record.value(), record.timestamp());
                }
            }
        }
        Lines.flush();
    }

    private static void run(String bootstrap, String directory, String protocol, boolean isChanged)
            throws InterruptedException {
        Properties properties = new Properties();
        properties.put(StreamsConfig.APPLICATION_ID_CONFIG, "shop");
        properties.put(StreamsConfig.BOOTSTRAP_SERVERS_CONFIG, bootstrap);
        properties.put(StreamsConfig.STATE_DIR_CONFIG, directory);
        properties.put(StreamsConfig.PROCESSING_GUARANTEE_CONFIG, StreamsConfig.EXACTLY_ONCE_V2);
        properties.put(StreamsConfig.DEFAULT_KEY_SERDE_CLASS_CONFIG, Serdes.StringSerde.class);
        properties.put(StreamsConfig.DEFAULT_VALUE_SERDE_CLASS_CONFIG, Serdes.StringSerde.class);
        properties.put(StreamsConfig.GROUP_PROTOCOL_CONFIG, protocol);
        if (protocol.equals("classic")) {
            // Only so that the others notice soon that an instance was killed.
            properties.put(StreamsConfig.consumerPrefix("session.timeout.ms"), "6000");
            properties.put(StreamsConfig.consumerPrefix("heartbeat.interval.ms"), "1000");
        }

        Topology topology = Shop.topology();
        if (isChanged) {
            topology.addSource("more", "paid");
        }
        KafkaStreams streams = new KafkaStreams(topology, properties);
        streams.setStateListener((now, before) -> say("state " + now));
        streams.setGlobalStateRestoreListener(new Restored());
        streams.setStandbyUpdateListener(new Warming());
        streams.setUncaughtExceptionHandler(error -> {
            say("fatal " + error + " " + error.getCause());
            error.printStackTrace();
            return StreamThreadExceptionResponse.SHUTDOWN_CLIENT;
        });
        Runtime.getRuntime().addShutdownHook(new Thread(() -> say("closed " + streams.close(Duration.ofSeconds(30)))));
        streams.start();
        for (int before = 0; !streams.state().hasCompletedShutdown(); Thread.sleep(20)) {
            int active = streams.metadataForLocalThreads().stream().mapToInt(thread -> thread.activeTasks().size()).sum();
            if (active != before) {
                say("active " + active);
                before = active;
            }
        }
    }

    private static synchronized void say(String line) {
        System.out.println(line);
        System.out.flush();
    }

    /** There are no standby tasks, so that every copy is a warm-up. */
    private static final class Warming implements StandbyUpdateListener {
        @Override
        public void onUpdateStart(TopicPartition partition, String store, long start) {
            say("warming up");
        }

        @Override
        public void onBatchLoaded(TopicPartition partition, String store, TaskId task, long last, long count, long end) {}

        @Override
        public void onUpdateSuspended(TopicPartition partition, String store, long at, long end, SuspendReason why) {}
    }

    /** Prints how many records of a changelog made a store. */
    private static final class Restored implements StateRestoreListener {
        @Override
        public void onRestoreStart(TopicPartition partition, String store, long start, long end) {}

        @Override
        public void onBatchRestored(TopicPartition partition, String store, long end, long count) {}

        @Override
        public void onRestoreEnd(TopicPartition partition, String store, long total) {
            if (total > 0) {
                say("restored " + total + " " + store);
            }
        }
    }
}
