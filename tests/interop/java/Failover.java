// Failover BOOTSTRAP PREFIX PRODUCER_SETTINGS CONSUMER_SETTINGS TOPIC:PARTITIONS:GROUP:GROUP...
// The Java clients of ../faults/test_failover.py. ../faults/failover_clients.py says what they do and print.
import java.time.Duration;
import java.util.*;
import java.util.concurrent.atomic.AtomicLong;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.serialization.*;

public class Failover extends Outage {
    static final long PACE_MS = 100;

    static Map<String, Object> settings(String pairs) {
        Map<String, Object> all = new HashMap<>(Map.of("bootstrap.servers", bootstrap));
        for (String pair : pairs.split(" "))
            if (!pair.isEmpty())
                all.put(pair.split("=", 2)[0], pair.split("=", 2)[1]);
        return all;
    }

    static void produce(String topic, int partitions, String pairs) throws Exception {
        KafkaProducer<String, String> p = new KafkaProducer<>(settings(pairs), new StringSerializer(), new StringSerializer());
        for (int n = 0; !stop; n++) {
            String value = String.valueOf(n);
            for (int partition = 0; partition < partitions; partition++)
                p.send(new ProducerRecord<>(prefix + "-" + topic, partition, null, value), (record, error) -> {
                    if (error != null)
                        say("error", "produce/" + topic + ": " + error);
                    else
                        say("produce/" + topic + "/" + record.partition(), value);
                });
            Thread.sleep(PACE_MS);
        }
        p.flush();
        say("stopped", topic);
    }

    static void consume(String topic, String protocol, String group, String pairs) {
        Map<String, Object> config = settings(pairs);
        config.putAll(Map.of("group.id", group, "group.protocol", protocol, "auto.offset.reset", "earliest", "enable.auto.commit", false));
        KafkaConsumer<String, String> c = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer());
        c.subscribe(List.of(prefix + "-" + topic));
        AtomicLong commitAt = new AtomicLong();
        for (boolean any = false; ; ) {
            for (ConsumerRecord<String, String> r : c.poll(Duration.ofMillis(PACE_MS))) {
                say("consume-" + protocol + "/" + topic + "/" + r.partition(), r.value());
                any = true;
            }
            if (any && System.currentTimeMillis() >= commitAt.get()) {
                commitAt.set(Long.MAX_VALUE);
                c.commitAsync((offsets, error) -> {
                    commitAt.set(System.currentTimeMillis() + PACE_MS);
                    if (error == null)
                        say("commit-" + protocol + "/" + topic, "");
                });
            }
        }
    }

    public static void main(String[] a) throws Exception {
        bootstrap = a[0];
        prefix = a[1];
        for (String argument : Arrays.copyOfRange(a, 4, a.length)) {
            String[] t = argument.split(":");
            start("produce", () -> produce(t[0], Integer.parseInt(t[1]), a[2]));
            start("consume", () -> consume(t[0], "classic", t[2], a[3]));
            start("consume", () -> consume(t[0], "consumer", t[3], a[3]));
        }
        awaitInput();
    }
}
