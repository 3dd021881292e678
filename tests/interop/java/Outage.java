// Outage BOOTSTRAP PREFIX - the Java clients of ../faults/test_outage.py. ../faults/outage_clients.py says what they do and print.
import java.time.Duration;
import java.util.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.*;
import org.apache.kafka.common.serialization.*;

public class Outage {
    static final Duration PACE = Duration.ofMillis(200);
    static String bootstrap, prefix;
    static volatile boolean stop;

    interface Client {
        void run() throws Exception;
    }

    static synchronized void say(String client, Object value) {
        System.out.println(client + " " + value);
        System.out.flush();
    }

    static Map<String, Object> config(Map<String, Object> own) {
        Map<String, Object> all = new HashMap<>(Map.of("bootstrap.servers", bootstrap, "enable.metrics.push", false));
        all.putAll(own);
        return all;
    }

    static KafkaProducer<String, String> producer(Map<String, Object> own) {
        return new KafkaProducer<>(config(own), new StringSerializer(), new StringSerializer());
    }

    static KafkaConsumer<String, String> consumer(String group, String protocol, String... topics) {
        KafkaConsumer<String, String> c = new KafkaConsumer<>(config(Map.of("group.id", group, "group.protocol", protocol,
            "auto.offset.reset", "earliest", "enable.auto.commit", false, "isolation.level", "read_committed")),
            new StringDeserializer(), new StringDeserializer());
        c.subscribe(List.of(topics));
        return c;
    }

    static void produce(String client, String topic, Map<String, Object> own) throws Exception {
        KafkaProducer<String, String> p = producer(own);
        for (int n = 0; !stop; n++) {
            String value = client + "-" + n;
            p.send(new ProducerRecord<>(topic, value, value)).get();
            say(client, value);
            Thread.sleep(PACE.toMillis());
        }
        say("stopped", client);
    }

    static void copy() {
        KafkaConsumer<String, String> c = consumer(prefix + "-copier", "classic", prefix + "-in");
        KafkaProducer<String, String> p = producer(Map.of("transactional.id", prefix));
        p.initTransactions();
        for (int n = 1; ; n++) {
            ConsumerRecords<String, String> records = ConsumerRecords.empty();
            while (records.isEmpty())
                records = c.poll(PACE);
            p.beginTransaction();
            for (ConsumerRecord<String, String> r : records)
                p.send(new ProducerRecord<>(prefix + "-out", r.partition(), null, n % 5 == 0 ? "aborted" : r.value()));
            p.sendOffsetsToTransaction(records.nextOffsets(), c.groupMetadata());
            if (n % 5 != 0) {
                p.commitTransaction();
                say("transaction", n);
                continue;
            }
            p.flush();
            p.abortTransaction();
            Map<TopicPartition, OffsetAndMetadata> committed = c.committed(c.assignment());
            for (TopicPartition t : c.assignment())
                c.seek(t, committed.get(t) == null ? 0 : committed.get(t).offset());
        }
    }

    static void consume() {
        KafkaConsumer<String, String> c = consumer(prefix + "-reader", "consumer", prefix + "-out", prefix + "-acks1");
        while (true) {
            ConsumerRecords<String, String> records = c.poll(PACE);
            for (ConsumerRecord<String, String> r : records)
                say("consume", r.value());
            if (!records.isEmpty()) {
                c.commitSync();
                say("commit", records.count());
            }
        }
    }

    static void share() {
        KafkaShareConsumer<String, String> c = new KafkaShareConsumer<>(config(Map.of("group.id", prefix + "-share")),
            new StringDeserializer(), new StringDeserializer());
        c.subscribe(List.of(prefix + "-in"));
        while (true) {
            ConsumerRecords<String, String> records = c.poll(PACE);
            for (Optional<KafkaException> error : c.commitSync().values())
                if (error.isPresent())
                    throw error.get();
            for (ConsumerRecord<String, String> r : records)
                say("share", r.value());
        }
    }

    static void newcomers() throws Exception {
        for (int n = 0; ; n++) {
            String value = String.valueOf(n);
            try (KafkaProducer<String, String> p = producer(Map.of())) {
                p.send(new ProducerRecord<>(prefix + "-new", value, value)).get();
            }
            try (KafkaConsumer<String, String> c = consumer(prefix + "-new-" + n, n % 2 == 0 ? "classic" : "consumer", prefix + "-new")) {
                for (boolean seen = false; !seen; )
                    for (ConsumerRecord<String, String> r : c.poll(PACE))
                        seen |= r.value().equals(value);
            }
            say("newcomer", n);
            Thread.sleep(10 * PACE.toMillis());
        }
    }

    static void start(String name, Client client) {
        new Thread(() -> {
            try {
                client.run();
            } catch (Exception e) {
                say("error", name + ": " + e);
            }
        }).start();
    }

    static void awaitInput() throws Exception {
        System.in.read();
        stop = true;
        System.in.readAllBytes();
        Runtime.getRuntime().halt(0);
    }

    public static void main(String[] a) throws Exception {
        bootstrap = a[0];
        prefix = a[1];
        start("produce", () -> produce("produce", prefix + "-in", Map.of()));
        start("acks1", () -> produce("acks1", prefix + "-acks1", Map.of("acks", "1", "enable.idempotence", false)));
        start("copy", Outage::copy);
        start("consume", Outage::consume);
        start("share", Outage::share);
        start("newcomers", Outage::newcomers);
        awaitInput();
    }
}
