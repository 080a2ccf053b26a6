import java.io.PrintStream;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.IntConsumer;
import java.util.stream.Collectors;

import org.apache.kafka.clients.consumer.AcknowledgeType;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.clients.consumer.OffsetAndTimestamp;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/** The client program of SPEC.md for Apache Kafka's own Java client. */
public final class Client {
    private static final PrintStream OUT = new PrintStream(System.out, false);
    private static volatile boolean inputEnded;

    private final Map<String, String> options = new HashMap<>();

    private Client(String[] args) {
        for (int i = 1; i < args.length; i++) {
            boolean isFlag = i + 1 == args.length || args[i + 1].startsWith("--");
            options.put(args[i].substring(2), isFlag ? "" : args[++i]);
        }
    }

    public static void main(String[] args) throws Exception {
        Client client = new Client(args);
        if (args[0].equals("produce")) {
            client.produce();
        } else if (args[0].equals("producers")) {
            Producers.run(client.properties());
        } else if (args[0].equals("copy")) {
            client.copy();
        } else if (args[0].equals("share")) {
            client.share();
        } else if (client.options.containsKey("assign")) {
            client.consumeAssigned();
        } else {
            client.consumeGroup();
        }
        OUT.flush();
    }

    private void produce() throws Exception {
        String producer = options.get("producer");
        long count = Long.parseLong(options.get("count"));
        long next = Long.parseLong(options.getOrDefault("first", "0"));
        if (count == 0) {
            watchInput();
        }
        String[] codecs = options.get("codec").split(",");
        for (int i = 0; i < codecs.length; i++) {
            long part = count / codecs.length + (i < count % codecs.length ? 1 : 0);
            long end = count == 0 ? Long.MAX_VALUE : next + part;
            next = produce(producer, codecs[i], next, end);
        }
    }

    private long produce(String producer, String codec, long first, long end) throws Exception {
        Properties properties = properties();
        properties.put("key.serializer", ByteArraySerializer.class.getName());
        properties.put("value.serializer", ByteArraySerializer.class.getName());
        properties.put("compression.type", codec);
        properties.put("acks", "all");
        properties.put("enable.idempotence", "true");
        properties.put("max.in.flight.requests.per.connection", "5");
        properties.put("linger.ms", "5");
        if (options.get("count").equals("0") && !options.containsKey("defaults")) {
            properties.put("delivery.timeout.ms", Integer.toString(Integer.MAX_VALUE));
            properties.put("max.block.ms", Integer.toString(Integer.MAX_VALUE));
            properties.put("request.timeout.ms", "5000");
            properties.put("reconnect.backoff.ms", "20");
            properties.put("reconnect.backoff.max.ms", "200");
            properties.put("retry.backoff.ms", "20");
            properties.put("retry.backoff.max.ms", "200");
        }
        boolean acks = options.containsKey("acks");
        long rate = Long.parseLong(options.getOrDefault("rate", "0"));
        AtomicReference<Exception> failure = new AtomicReference<>();
        long next = first;
        long started = System.nanoTime();
        try (KafkaProducer<byte[], byte[]> kafka = new KafkaProducer<>(properties)) {
            while (next < end && !inputEnded && failure.get() == null) {
                long sequence = next++;
                kafka.send(Records.record(options.get("topic"), producer, sequence), (metadata, error) -> {
                    if (error != null) {
                        failure.compareAndSet(null, error);
                    } else if (acks) {
                        printAck(sequence, metadata.partition(), metadata.offset());
                    }
                });
                if (rate > 0) {
                    long due = started + (next - first) * 1_000_000_000L / rate;
                    long early = due - System.nanoTime();
                    if (early > 1_000_000) {
                        Thread.sleep(early / 1_000_000);
                    }
                }
            }
            kafka.flush();
        }
        if (failure.get() != null) {
            throw failure.get();
        }
        return next;
    }

    private static synchronized void printAck(long sequence, int partition, long offset) {
        OUT.println("ack " + sequence + " " + partition + " " + offset);
        OUT.flush();
    }

    private void consumeAssigned() {
        String from = options.get("from");
        try (KafkaConsumer<byte[], byte[]> kafka = consumer(null)) {
            List<TopicPartition> partitions = new ArrayList<>();
            kafka.partitionsFor(options.get("topic")).forEach(
                    info -> partitions.add(new TopicPartition(info.topic(), info.partition())));
            kafka.assign(partitions);
            Map<TopicPartition, Long> ends = kafka.endOffsets(partitions);
            if (from.equals("earliest")) {
                kafka.seekToBeginning(partitions);
            } else if (from.startsWith("offset:")) {
                partitions.forEach(p -> kafka.seek(p, Math.min(ends.get(p), number(from))));
            } else {
                Map<TopicPartition, Long> times =
                        partitions.stream().collect(Collectors.toMap(p -> p, p -> number(from)));
                for (Map.Entry<TopicPartition, OffsetAndTimestamp> found : kafka.offsetsForTimes(times).entrySet()) {
                    TopicPartition partition = found.getKey();
                    kafka.seek(partition, found.getValue() == null ? ends.get(partition) : found.getValue().offset());
                }
            }
            while (ends.entrySet().stream().anyMatch(end -> kafka.position(end.getKey()) < end.getValue())) {
                poll(kafka);
            }
        }
    }

    private void consumeGroup() {
        watchInput();
        try (KafkaConsumer<byte[], byte[]> kafka = consumer(options.get("group"))) {
            kafka.subscribe(Arrays.asList(options.get("topic")));
            while (!inputEnded) {
                poll(kafka);
            }
            kafka.commitSync();
        }
    }

    /** Several consumers of a share group. */
    private void share() throws Exception {
        watchInput();
        together(Integer.parseInt(options.get("consumers")), number -> shareOne());
    }

    /** Runs several members, each with its number. The failure of one ends all. */
    private static void together(int count, IntConsumer member) throws Exception {
        ExecutorService members = Executors.newFixedThreadPool(count);
        List<Future<?>> ends = new ArrayList<>();
        for (int i = 0; i < count; i++) {
            int number = i;
            ends.add(members.submit(() -> {
                try {
                    member.accept(number);
                } finally {
                    inputEnded = true;
                }
            }));
        }
        members.shutdown();
        for (Future<?> end : ends) {
            end.get();
        }
    }

    /** Finishes most records at once, gives some back, and rejects a few. */
    private void shareOne() {
        Properties properties = consumerProperties();
        properties.remove("auto.offset.reset");
        properties.remove("enable.auto.commit");
        properties.put("group.id", options.get("group"));
        properties.put("share.acknowledgement.mode", "explicit");
        try (KafkaShareConsumer<byte[], byte[]> kafka = new KafkaShareConsumer<>(properties)) {
            kafka.subscribe(Arrays.asList(options.get("topic")));
            while (!inputEnded) {
                kafka.poll(Duration.ofMillis(100)).forEach(record -> {
                    int deliveries = record.deliveryCount().orElse((short) 0);
                    AcknowledgeType type = AcknowledgeType.ACCEPT;
                    if (record.offset() % 101 == 3) {
                        type = AcknowledgeType.REJECT;
                    } else if (record.offset() % 17 == 0 && deliveries < 3) {
                        type = AcknowledgeType.RELEASE;
                    }
                    OUT.println(record.partition() + " " + record.offset() + " " + deliveries + " " + type.name()
                            + " " + System.nanoTime());
                    kafka.acknowledge(record, type);
                });
                // Before the answer: a consumer that is killed now has read them.
                OUT.flush();
                kafka.commitSync();
            }
        }
    }

    private static void poll(KafkaConsumer<byte[], byte[]> kafka) {
        StringBuilder lines = new StringBuilder();
        kafka.poll(Duration.ofMillis(100)).forEach(record -> Records.print(lines, record));
        OUT.print(lines);
        OUT.flush();
    }

    private void copy() throws Exception {
        watchInput();
        String id = options.get("transactional-id");
        if (!options.containsKey("members")) {
            Copier.run(options.get("topic"), options.get("to"), copyConsumer(id), copyProducer(id), () -> inputEnded);
            return;
        }
        together(Integer.parseInt(options.get("members")), number -> {
            String own = id + "-" + number;
            Copier.runOnce(options.get("topic"), options.get("to"), copyConsumer(null), copyProducer(own),
                    () -> inputEnded);
        });
    }

    private Properties copyProducer(String id) {
        Properties produced = properties();
        produced.put("key.serializer", ByteArraySerializer.class.getName());
        produced.put("value.serializer", ByteArraySerializer.class.getName());
        produced.put("transactional.id", id);
        produced.put("transaction.timeout.ms", "20000");
        produced.put("delivery.timeout.ms", "15000");
        produced.put("request.timeout.ms", "5000");
        produced.put("reconnect.backoff.ms", "20");
        produced.put("reconnect.backoff.max.ms", "200");
        return produced;
    }

    /** With an instance id if the member is static. */
    private Properties copyConsumer(String instance) {
        Properties consumed = properties();
        consumed.put("key.deserializer", ByteArrayDeserializer.class.getName());
        consumed.put("value.deserializer", ByteArrayDeserializer.class.getName());
        consumed.put("group.id", options.get("group"));
        if (instance != null) {
            consumed.put("group.instance.id", instance);
        }
        if (options.getOrDefault("protocol", "classic").equals("consumer")) {
            consumed.put("group.protocol", "consumer");
        } else {
            consumed.put("session.timeout.ms", "6000");
        }
        consumed.put("enable.auto.commit", "false");
        consumed.put("auto.offset.reset", "earliest");
        consumed.put("isolation.level", "read_committed");
        consumed.put("max.poll.records", "200");
        consumed.put("reconnect.backoff.ms", "20");
        consumed.put("reconnect.backoff.max.ms", "200");
        return consumed;
    }

    private Properties consumerProperties() {
        Properties properties = properties();
        properties.put("key.deserializer", ByteArrayDeserializer.class.getName());
        properties.put("value.deserializer", ByteArrayDeserializer.class.getName());
        properties.put("auto.offset.reset", "earliest");
        properties.put("reconnect.backoff.ms", "20");
        properties.put("reconnect.backoff.max.ms", "200");
        return properties;
    }

    private KafkaConsumer<byte[], byte[]> consumer(String group) {
        Properties properties = consumerProperties();
        properties.put("enable.auto.commit", Boolean.toString(group != null));
        properties.put("isolation.level", options.containsKey("committed") ? "read_committed" : "read_uncommitted");
        if (group != null) {
            properties.put("group.id", group);
            if (options.getOrDefault("protocol", "classic").equals("consumer")) {
                properties.put("group.protocol", "consumer");
            } else {
                properties.put("partition.assignment.strategy",
                        options.getOrDefault("assignor", "org.apache.kafka.clients.consumer.CooperativeStickyAssignor"));
            }
        }
        return new KafkaConsumer<>(properties);
    }

    private Properties properties() {
        Properties properties = new Properties();
        properties.put("bootstrap.servers", options.get("bootstrap"));
        properties.put("client.id", "java");
        properties.put("client.rack", "clients");
        secure(properties);
        return properties;
    }

    /** TLS and SASL. */
    private void secure(Properties properties) {
        if (!options.containsKey("security")) {
            return;
        }
        Map<String, String> given = Arrays.stream(options.get("security").split(","))
                .map(pair -> pair.split("=", 2)).collect(Collectors.toMap(pair -> pair[0], pair -> pair[1]));
        properties.put("security.protocol", given.get("protocol"));
        if (given.containsKey("ca")) {
            properties.put("ssl.truststore.type", "PEM");
            properties.put("ssl.truststore.location", given.get("ca"));
        }
        if (given.containsKey("certificate")) {
            properties.put("ssl.keystore.type", "PEM");
            properties.put("ssl.keystore.location", given.get("certificate"));
        }
        if (!given.containsKey("mechanism")) {
            return;
        }
        properties.put("sasl.mechanism", given.get("mechanism"));
        String modules = "org.apache.kafka.common.security.";
        if (given.containsKey("token")) {
            String url = "file://" + given.get("token");
            System.setProperty("org.apache.kafka.sasl.oauthbearer.allowed.urls", url);
            System.setProperty("org.apache.kafka.sasl.oauthbearer.allowed.files", given.get("token"));
            properties.put("sasl.oauthbearer.token.endpoint.url", url);
            properties.put("sasl.login.callback.handler.class", modules + "oauthbearer.OAuthBearerLoginCallbackHandler");
            properties.put("sasl.jaas.config", modules + "oauthbearer.OAuthBearerLoginModule required;");
            return;
        }
        String module = given.get("mechanism").equals("PLAIN") ? "plain.PlainLoginModule" : "scram.ScramLoginModule";
        properties.put("sasl.jaas.config", String.format("%s%s required username=\"%s\" password=\"%s\";",
                modules, module, given.get("user"), given.get("password")));
    }

    private static long number(String from) {
        return Long.parseLong(from.substring(from.indexOf(':') + 1));
    }

    /** Sets a flag once standard input ends. */
    private static void watchInput() {
        Thread thread = new Thread(() -> {
            try {
                while (System.in.read() >= 0) { }
            } catch (java.io.IOException closed) {
                // The same as its end.
            }
            inputEnded = true;
        });
        thread.setDaemon(true);
        thread.start();
    }
}
