// Migrating.java - the Java applications of ../mirror/test_migration.py. Each input line is "start ROLE PROPERTIES-FILE" or "stop ROLE".
// Each output line is "ROLE VALUE" for a record that was committed or read, "stopped ROLE" or "failed ROLE CAUSE".
import java.io.*;
import java.time.Duration;
import java.util.*;
import java.util.concurrent.*;
import java.util.concurrent.atomic.AtomicLong;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.serialization.*;

public class Migrating {
    static final int PARTITIONS = 3;
    static final Duration POLL = Duration.ofMillis(200);
    static final Set<String> running = ConcurrentHashMap.newKeySet();
    static final AtomicLong numbers = new AtomicLong();

    static void produce(String role, Properties p) throws Exception {
        boolean transactional = role.equals("transactional");
        p.put("compression.type", transactional ? "lz4" : "zstd");
        if (transactional)
            p.put("transactional.id", "app-java");
        try (var producer = new KafkaProducer<>(p, new StringSerializer(), new StringSerializer())) {
            if (transactional)
                producer.initTransactions();
            for (int round = 0; running.contains(role); round++, Thread.sleep(100)) {
                var sent = new LinkedHashMap<String, Future<RecordMetadata>>();
                if (transactional)
                    producer.beginTransaction();
                for (int i = 0; i < 60 * PARTITIONS; i++) {
                    String value = "java/" + role + "/" + i % PARTITIONS + ":" + numbers.incrementAndGet();
                    sent.put(value, producer.send(new ProducerRecord<>(transactional ? "payments" : "orders", i % PARTITIONS, null, value)));
                }
                for (var result : sent.values())
                    result.get();
                if (transactional && round % 3 == 1) {
                    producer.abortTransaction();
                    continue;
                }
                if (transactional)
                    producer.commitTransaction();
                sent.keySet().forEach(value -> System.out.println(role + " " + value));
            }
        }
    }

    static void consume(String role, Properties p) throws Exception {
        p.putAll(Map.of("group.id", "app-java", "auto.offset.reset", "earliest", "isolation.level", "read_committed", "enable.auto.commit", "false"));
        try (var consumer = new KafkaConsumer<>(p, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(List.of("orders", "payments"));
            while (running.contains(role)) {
                var records = consumer.poll(POLL);
                records.forEach(r -> System.out.println(role + " " + r.value()));
                if (!records.isEmpty())
                    consumer.commitSync();
                Thread.sleep(100);
            }
        }
    }

    static void share(String role, Properties p) throws Exception {
        p.put("group.id", "app-" + role);
        try (var consumer = new KafkaShareConsumer<>(p, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(List.of("orders"));
            while (running.contains(role)) {
                for (var r : consumer.poll(POLL))
                    System.out.println(role + " " + r.value());
                for (var error : consumer.commitSync().values())
                    if (error.isPresent())
                        throw error.get();
            }
        }
    }

    static void run(String role, String file) {
        try (var in = new FileReader(file)) {
            var p = new Properties();
            p.load(in);
            switch (role) {
                case "consumer" -> consume(role, p);
                case "share", "share-drained" -> share(role, p);
                default -> produce(role, p);
            }
        } catch (Exception e) {
            e.printStackTrace();
            System.out.println("failed " + role + " " + e);
        }
        System.out.println("stopped " + role);
    }

    public static void main(String[] args) {
        new BufferedReader(new InputStreamReader(System.in)).lines().map(line -> line.split(" ", 3)).forEach(words -> {
            if (words[0].equals("stop"))
                running.remove(words[1]);
            else if (running.add(words[1]))
                new Thread(() -> run(words[1], words[2])).start();
        });
        System.exit(0);
    }
}
