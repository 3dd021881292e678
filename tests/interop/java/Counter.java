import java.io.FileReader;
import java.time.Duration;
import java.util.*;
import java.util.concurrent.*;
import java.util.zip.CRC32;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.*;

/**
 * Counter CLIENT.PROPERTIES: counts each key of "orders" exactly once into "counts". A tombstone deletes a count.
 * It aborts some transactions. Every 40 seconds it abandons one, and restores its state from "counts".
 * It prints the lines of ../rehearsal/history.py. When its input is closed, it reads to the end and exits.
 */
public class Counter {
    static final Properties config = new Properties();
    static final Random random = new Random();
    static Future<?> stopping;

    static double now() {
        return System.nanoTime() / 1e9;
    }

    static void assign(Consumer<String, String> consumer, String topic) {
        consumer.assign(consumer.partitionsFor(topic).stream().map(p -> new TopicPartition(topic, p.partition())).toList());
    }

    static boolean hasReached(Consumer<String, String> consumer, Map<TopicPartition, Long> ends) {
        return ends.entrySet().stream().allMatch(end -> consumer.position(end.getKey()) >= end.getValue());
    }

    static Map<String, String> restore(Consumer<String, String> consumer) {
        var counts = new HashMap<String, String>();
        assign(consumer, "counts");
        consumer.seekToBeginning(consumer.assignment());
        for (var ends = consumer.endOffsets(consumer.assignment()); !hasReached(consumer, ends);)
            consumer.poll(Duration.ofMillis(100)).forEach(r -> counts.put(r.key(), r.value()));
        return counts;
    }

    static String describe(int partition, long offset, String key, String value) {
        var crc = new CRC32();
        if (value != null)
            crc.update(value.getBytes());
        return partition + " " + offset + " " + key + " " + (value == null ? -1 : crc.getValue());
    }

    /** Returns the descriptions of the acknowledged records. */
    static List<String> send(Producer<String, String> producer, Map<String, String> changes) throws Exception {
        var sent = new HashMap<String, Future<RecordMetadata>>();
        var lines = new ArrayList<String>();
        changes.forEach((key, value) -> sent.put(key, producer.send(new ProducerRecord<>("counts", key, value))));
        for (var change : changes.entrySet()) {
            var at = sent.get(change.getKey()).get();
            lines.add(describe(at.partition(), at.offset(), change.getKey(), change.getValue()));
        }
        return lines;
    }

    /** One instance of the application. Returns whether all input has been processed. */
    static boolean run(Producer<String, String> producer, Consumer<String, String> consumer) throws Exception {
        producer.initTransactions();
        var counts = restore(consumer);
        assign(consumer, "orders");
        double crashAt = now() + 40;
        while (!stopping.isDone() || !hasReached(consumer, consumer.endOffsets(consumer.assignment()))) {
            Thread.sleep(50);
            var orders = consumer.poll(Duration.ofMillis(200));
            if (orders.isEmpty())
                continue;
            var changes = new HashMap<String, String>();
            for (var order : orders) {
                String count = changes.getOrDefault(order.key(), counts.get(order.key()));
                changes.put(order.key(), order.value() == null ? null : String.valueOf(count == null ? 1 : Long.parseLong(count) + 1));
            }
            double began = now();
            boolean crash = began > crashAt, commit = !crash && random.nextInt(10) > 0;
            producer.beginTransaction();
            var lines = send(producer, changes);
            producer.sendOffsetsToTransaction(orders.nextOffsets(), consumer.groupMetadata());
            if (commit) {
                producer.commitTransaction();
                counts.putAll(changes);
                for (var r : orders)
                    System.out.println("read orders " + describe(r.partition(), r.offset(), r.key(), r.value()) + " " + began + " " + now());
            } else if (!crash) {
                producer.abortTransaction();
                orders.partitions().forEach(p -> consumer.seek(p, orders.records(p).get(0).offset()));
            }
            for (String line : lines)
                System.out.println((commit ? "written" : "aborted") + " counts " + line + " " + began + " " + now());
            if (crash) {
                producer.close(Duration.ZERO);
                return false;
            }
        }
        return true;
    }

    public static void main(String[] args) throws Exception {
        config.load(new FileReader(args[0]));
        config.putAll(Map.of("group.id", "app-counter", "transactional.id", "app-counter", "isolation.level", "read_committed",
            "enable.auto.commit", "false", "auto.offset.reset", "earliest", "compression.type", "lz4", "request.timeout.ms", "10000",
            "max.poll.records", "100000"));
        for (String key : List.of("transaction.timeout.ms", "max.block.ms", "delivery.timeout.ms", "default.api.timeout.ms"))
            config.put(key, "300000");
        stopping = ForkJoinPool.commonPool().submit(() -> System.in.read());
        for (boolean done = false; !done;)
            try (var producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer());
                 var consumer = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer())) {
                done = run(producer, consumer);
            }
    }
}
