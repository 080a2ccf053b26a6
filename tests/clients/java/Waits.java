import java.util.Map;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringSerializer;

/** Waits BOOTSTRAP TOPIC: a producer with default settings, which prints how many ms each record took. */
public final class Waits {
    private Waits() {}

    public static void main(String[] arguments) throws InterruptedException {
        Map<String, Object> settings = Map.of("bootstrap.servers", arguments[0]);
        try (var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer())) {
            for (long number = 0; ; number++) {
                long sent = System.nanoTime();
                producer.send(
                        new ProducerRecord<>(arguments[1], Long.toString(number), ""),
                        (place, error) -> System.out.println(
                                error == null ? "waited " + (System.nanoTime() - sent) / 1_000_000 : "failed " + error));
                Thread.sleep(50);
            }
        }
    }
}
