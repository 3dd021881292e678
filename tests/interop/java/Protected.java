import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.time.Duration;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.concurrent.atomic.AtomicInteger;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.acl.AccessControlEntryFilter;
import org.apache.kafka.common.acl.AclBindingFilter;
import org.apache.kafka.common.errors.ApiException;
import org.apache.kafka.common.resource.ResourcePatternFilter;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** Protected FOLDER - Kafka's own client as ../security/test_security_clients.py commands it: see there. */
class Protected {
    static final Map<String, Properties> opened = new HashMap<>();
    static final Map<String, KafkaProducer<String, String>> producers = new HashMap<>();
    static final int PATIENCE_MS = 20000;
    static String folder;

    static Properties settings(String[] a) {
        Map<String, String> w = new HashMap<>();
        for (int i = 2; i < a.length; i++) {
            w.put(a[i].substring(0, a[i].indexOf('=')), a[i].substring(a[i].indexOf('=') + 1));
        }
        String form = w.getOrDefault("form", "PEM"), end = form.equals("PKCS12") ? "p12" : form.toLowerCase();
        Properties p = new Properties();
        p.put("bootstrap.servers", w.get("at"));
        p.put("security.protocol", w.get("protocol"));
        p.put("ssl.truststore.type", form);
        p.put("ssl.truststore.location", folder + "/" + w.get("ca") + "." + end);
        if (!form.equals("PEM")) {
            p.put("ssl.truststore.password", "secret");
        }
        if (w.containsKey("key")) {
            p.put("ssl.keystore.type", form);
            p.put("ssl.keystore.location", folder + "/" + w.get("key") + "." + end);
            if (!form.equals("PEM")) {
                p.put("ssl.keystore.password", "secret");
                p.put("ssl.key.password", "secret");
            }
        }
        if (w.containsKey("mechanism")) {
            p.put("sasl.mechanism", w.get("mechanism"));
            p.put("sasl.jaas.config", "org.apache.kafka.common.security." + (w.get("mechanism").equals("PLAIN") ? "plain.Plain" : "scram.Scram")
                + "LoginModule required username=\"" + w.get("user") + "\" password=\"" + w.get("password") + "\";");
        }
        p.put("request.timeout.ms", "" + PATIENCE_MS / 2);
        p.put("default.api.timeout.ms", "" + PATIENCE_MS);
        return p;
    }

    static Properties with(String name, Object... more) {
        Properties p = new Properties();
        p.putAll(opened.get(name));
        for (int i = 0; i < more.length; i += 2) {
            p.put(more[i], more[i + 1]);
        }
        return p;
    }

    static KafkaProducer<String, String> producer(String name) {
        return producers.computeIfAbsent(name, n -> new KafkaProducer<>(with(n, "max.block.ms", "" + PATIENCE_MS, "delivery.timeout.ms", "" + PATIENCE_MS,
            "linger.ms", "0"), new StringSerializer(), new StringSerializer()));
    }

    static KafkaConsumer<String, String> consumer(String name, Object... more) {
        return new KafkaConsumer<>(with(name, more), new StringDeserializer(), new StringDeserializer());
    }

    static String first(KafkaConsumer<String, String> c) {
        for (long end = System.currentTimeMillis() + PATIENCE_MS; System.currentTimeMillis() < end;) {
            for (ConsumerRecord<String, String> r : c.poll(Duration.ofMillis(200))) {
                return r.value();
            }
        }
        throw new IllegalStateException("nothing came");
    }

    static String get(String name, String topic, long offset) {
        try (KafkaConsumer<String, String> c = consumer(name, "enable.auto.commit", "false")) {
            TopicPartition at = new TopicPartition(topic, 0);
            c.assign(List.of(at));
            c.seek(at, offset);
            return first(c);
        }
    }

    static String group(String name, String group, String topic) {
        try (KafkaConsumer<String, String> c = consumer(name, "group.id", group, "enable.auto.commit", "false", "auto.offset.reset", "earliest")) {
            c.subscribe(List.of(topic));
            String value = first(c);
            c.commitSync();
            return value;
        }
    }

    static String transact(String name, String id, String topic, String value) throws Exception {
        try (KafkaProducer<String, String> p = new KafkaProducer<>(with(name, "transactional.id", id, "max.block.ms", "" + PATIENCE_MS),
            new StringSerializer(), new StringSerializer())) {
            p.initTransactions();
            p.beginTransaction();
            long offset = p.send(new ProducerRecord<>(topic, 0, null, value)).get().offset();
            p.commitTransaction();
            return "" + offset;
        }
    }

    static String admin(String name, String what, String of) throws Exception {
        try (Admin a = Admin.create(with(name))) {
            switch (what) {
            case "topics": return String.join(" ", a.listTopics().names().get());
            case "create": a.createTopics(List.of(new NewTopic(of, 1, (short) 1))).all().get(); return "";
            case "delete": a.deleteTopics(List.of(of)).all().get(); return "";
            case "group": return "" + a.describeConsumerGroups(List.of(of)).all().get().size();
            case "acls": return "" + a.describeAcls(new AclBindingFilter(ResourcePatternFilter.ANY, AccessControlEntryFilter.ANY)).values().get().size();
            case "transaction": return "" + a.describeTransactions(List.of(of)).all().get().size();
            default: throw new IllegalArgumentException(what);
            }
        }
    }

    /** Numbers go to a topic, one after the other, for so long; how many, how often it logged in anew, how many connections it took. */
    static String load(String name, String topic, int seconds) throws Exception {
        KafkaProducer<String, String> p = producer(name);
        AtomicInteger lost = new AtomicInteger();
        int sent = 0;
        for (long end = System.currentTimeMillis() + seconds * 1000L; System.currentTimeMillis() < end; Thread.sleep(2)) {
            p.send(new ProducerRecord<>(topic, 0, null, "" + sent++), (m, e) -> lost.addAndGet(e == null ? 0 : 1));
        }
        p.flush();
        Map<String, Long> m = new HashMap<>();
        p.metrics().forEach((n, v) -> {
            if (n.group().equals("producer-metrics") && v.metricValue() instanceof Double d) {
                m.put(n.name(), d.longValue());
            }
        });
        return sent + " " + lost + " " + m.get("successful-reauthentication-total") + " " + m.get("connection-creation-total");
    }

    static String obey(String[] a) throws Exception {
        switch (a[0]) {
        case "open": opened.put(a[1], settings(a)); return "";
        case "put": return "" + producer(a[1]).send(new ProducerRecord<>(a[2], 0, null, a[3])).get().offset();
        case "get": return get(a[1], a[2], Long.parseLong(a[3]));
        case "group": return group(a[1], a[2], a[3]);
        case "transact": return transact(a[1], a[2], a[3], a[4]);
        case "admin": return admin(a[1], a[2], a[3]);
        case "load": return load(a[1], a[2], Integer.parseInt(a[3]));
        case "close":
            if (producers.containsKey(a[1])) {
                producers.remove(a[1]).close(Duration.ZERO);
            }
            return "";
        default: throw new IllegalArgumentException(a[0]);
        }
    }

    /** The innermost of Kafka's own errors: what a program would catch. */
    static String words(Throwable e) {
        Throwable says = e;
        for (Throwable t = e; t != null; t = t.getCause()) {
            says = t instanceof ApiException ? t : says;
        }
        return (says.getClass().getSimpleName() + ": " + says.getMessage()).replaceAll("\\s+", " ");
    }

    public static void main(String[] a) throws Exception {
        folder = a[0];
        BufferedReader in = new BufferedReader(new InputStreamReader(System.in));
        for (String line; (line = in.readLine()) != null;) {
            String said;
            try {
                said = "ok " + obey(line.split("\t", -1));
            } catch (Exception e) {
                said = "no " + words(e);
            }
            System.out.println(said);
        }
        Runtime.getRuntime().halt(0);
    }
}
