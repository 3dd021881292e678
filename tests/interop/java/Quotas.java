import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.concurrent.atomic.AtomicLong;
import javax.management.MBeanServerConnection;
import javax.management.ObjectName;
import javax.management.remote.JMXConnectorFactory;
import javax.management.remote.JMXServiceURL;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.Metric;
import org.apache.kafka.common.MetricName;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.quota.ClientQuotaAlteration;
import org.apache.kafka.common.quota.ClientQuotaEntity;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/** Quotas limit BOOTSTRAP CLIENT=KEY=VALUE... - sets quotas. Quotas VERB BOOTSTRAP CLIENT TOPIC SIZE FIRST SECONDS - Kafka's own client: see ../quotas/client_quotas.py. */
class Quotas {
    static final AtomicLong had = new AtomicLong();
    static volatile Map<MetricName, ? extends Metric> metrics = Map.of();

    static double throttled() {
        return metrics.entrySet().stream().filter(e -> e.getKey().name().matches("(produce|fetch)-throttle-time-max"))
            .mapToDouble(e -> (Double) e.getValue().metricValue()).filter(v -> !Double.isNaN(v)).max().orElse(0);
    }

    static void put(Properties p, String topic, int size) {
        KafkaProducer<byte[], byte[]> producer = new KafkaProducer<>(p, new ByteArraySerializer(), new ByteArraySerializer());
        metrics = producer.metrics();
        for (;;) {
            producer.send(new ProducerRecord<>(topic, 0, null, new byte[size]), (m, e) -> had.addAndGet(e == null ? size : 0));
        }
    }

    static void get(Properties p, String topic) {
        KafkaConsumer<byte[], byte[]> consumer = new KafkaConsumer<>(p, new ByteArrayDeserializer(), new ByteArrayDeserializer());
        metrics = consumer.metrics();
        consumer.assign(List.of(new TopicPartition(topic, 0)));
        for (;;) {
            for (ConsumerRecord<byte[], byte[]> r : consumer.poll(Duration.ofSeconds(1))) {
                had.addAndGet(r.value().length);
            }
        }
    }

    static void ask(Properties p, String topic, int size) {
        KafkaProducer<byte[], byte[]> producer = new KafkaProducer<>(p, new ByteArraySerializer(), new ByteArraySerializer());
        metrics = producer.metrics();
        for (;;) {
            producer.send(new ProducerRecord<>(topic, 0, null, new byte[size]), (m, e) -> had.addAndGet(e == null ? 1 : 0));
            producer.flush();
        }
    }

    static void dial(Properties p, String topic) {
        for (;;) {
            try (KafkaConsumer<byte[], byte[]> consumer = new KafkaConsumer<>(p, new ByteArrayDeserializer(), new ByteArrayDeserializer())) {
                consumer.partitionsFor(topic);
                had.incrementAndGet();
            }
        }
    }

    /** PORT SECONDS NAME/BEAN/ATTRIBUTE...: the mean of what Kafka's node says there, a line each. */
    static void watch(String[] a) throws Exception {
        MBeanServerConnection node = JMXConnectorFactory.connect(new JMXServiceURL("service:jmx:rmi:///jndi/rmi://127.0.0.1:" + a[1] + "/jmxrmi"))
            .getMBeanServerConnection();
        double[] sum = new double[a.length];
        int looks = 0;
        for (long until = System.nanoTime() + 1000000000L * Integer.parseInt(a[2]); System.nanoTime() < until; looks++, Thread.sleep(250)) {
            for (int i = 3; i < a.length; i++) {
                sum[i] += (Double) node.getAttribute(new ObjectName(a[i].split("/")[1]), a[i].split("/")[2]);
            }
        }
        for (int i = 3; i < a.length; i++) {
            System.out.printf("%s %.3f%n", a[i].split("/")[0], sum[i] / looks);
        }
    }

    static void make(Properties p, String topic, int partitions) {
        Admin admin = Admin.create(p);
        for (int i = 0;; i++) {
            try {
                admin.createTopics(List.of(new NewTopic(topic + "-" + i, partitions, (short) 1))).all().get();
                had.addAndGet(partitions);
            } catch (InterruptedException | java.util.concurrent.ExecutionException e) {
                System.err.println(e.getMessage());
            }
        }
    }

    /** CLIENT=KEY=VALUE..., or an address for a client */
    static void limit(String bootstrap, String[] a) throws Exception {
        List<ClientQuotaAlteration> all = new ArrayList<>();
        for (int i = 2; i < a.length; i++) {
            String[] w = a[i].split("=");
            all.add(new ClientQuotaAlteration(new ClientQuotaEntity(Map.of(w[1].startsWith("connection") ? ClientQuotaEntity.IP : ClientQuotaEntity.CLIENT_ID, w[0])),
                List.of(new ClientQuotaAlteration.Op(w[1], Double.valueOf(w[2])))));
        }
        try (Admin admin = Admin.create(Map.of("bootstrap.servers", bootstrap))) {
            admin.alterClientQuotas(all).all().get();
        }
    }

    public static void main(String[] a) throws Exception {
        if (a[0].equals("limit")) {
            limit(a[1], a);
            return;
        }
        if (a[0].equals("watch")) {
            watch(a);
            return;
        }
        Properties p = new Properties();
        int size = Integer.parseInt(a[4]);
        p.putAll(Map.of("bootstrap.servers", a[1], "client.id", a[2]));
        if (a[0].equals("put")) {
            p.putAll(Map.of("batch.size", "50000", "buffer.memory", "500000", "max.block.ms", "600000", "acks", "1", "enable.idempotence", "false"));
        } else if (a[0].equals("ask")) {
            p.putAll(Map.of("linger.ms", "0", "acks", "1", "enable.idempotence", "false"));
        } else if (a[0].equals("get")) {
            p.putAll(Map.of("auto.offset.reset", "earliest", "max.partition.fetch.bytes", "100000", "enable.auto.commit", "false", "group.id", a[2]));
        }
        Runnable work = () -> {
            switch (a[0]) {
                case "put" -> put(p, a[3], size);
                case "get" -> get(p, a[3]);
                case "ask" -> ask(p, a[3], size);
                case "dial" -> dial(p, a[3]);
                default -> make(p, a[3], size);
            }
        };
        for (int i = a[0].equals("dial") ? 4 : 1; i > 0; i--) {
            Thread t = new Thread(work);
            t.setDaemon(true);
            t.start();
        }
        while (had.get() < Long.parseLong(a[5])) {
            Thread.sleep(10);
        }
        Thread.sleep(24000);
        long before = had.get(), began = System.nanoTime();
        Thread.sleep(1000L * Integer.parseInt(a[6]));
        System.out.printf("%.2f %.0f%n", (had.get() - before) * 1e9 / (System.nanoTime() - began), throttled());
        Runtime.getRuntime().halt(0);
    }
}
