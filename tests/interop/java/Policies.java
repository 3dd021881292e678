// Policies.java BOOTSTRAP STATE_DIR - changes topics through Kafka's clients, for the suite "policies".
// Reads one command per line, with words separated by spaces, and prints "ok" or the exception.
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.time.Duration;
import java.util.*;
import java.util.concurrent.ExecutionException;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.serialization.*;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.kstream.Consumed;
import org.apache.kafka.streams.kstream.Repartitioned;

public class Policies {
	static String bootstrap, stateDir;
	static Admin admin;
	static KafkaStreams streams;
	static KafkaShareConsumer<String, String> worker;

	// A word without "=" has the value null.
	static Map<String, String> pairs(List<String> words) {
		Map<String, String> all = new HashMap<>();
		for (String word : words) {
			String[] part = word.split("=", 2);
			all.put(part[0], part.length == 2 ? part[1] : null);
		}
		return all;
	}

	static Properties properties(String... more) {
		Properties p = new Properties();
		p.put("bootstrap.servers", bootstrap);
		p.putAll(pairs(List.of(more)));
		return p;
	}

	static void alter(ConfigResource.Type type, String name, List<String> words) throws Exception {
		List<AlterConfigOp> ops = new ArrayList<>();
		pairs(words).forEach((key, value) -> ops.add(new AlterConfigOp(new ConfigEntry(key, value),
			value == null ? AlterConfigOp.OpType.DELETE : AlterConfigOp.OpType.SET)));
		admin.incrementalAlterConfigs(Map.of(new ConfigResource(type, name), ops)).all().get();
	}

	// The application needs the topic ID-r-repartition.
	static void startStreams(String id) {
		if (streams != null)
			streams.close(Duration.ZERO);
		StreamsBuilder b = new StreamsBuilder();
		b.stream("input", Consumed.with(Serdes.String(), Serdes.String())).repartition(Repartitioned.as("r")).foreach((k, v) -> {});
		streams = new KafkaStreams(b.build(), properties("application.id=" + id, "group.protocol=streams", "state.dir=" + stateDir));
		streams.start();
	}

	static void rejectOneRecord(String group) throws Exception {
		if (worker == null) {
			worker = new KafkaShareConsumer<>(properties("group.id=" + group, "share.acknowledgement.mode=explicit"),
				new StringDeserializer(), new StringDeserializer());
			worker.subscribe(List.of("jobs"));
		}
		try (var producer = new KafkaProducer<>(properties(), new StringSerializer(), new StringSerializer())) {
			producer.send(new ProducerRecord<>("jobs", "job")).get();
		}
		worker.poll(Duration.ofMillis(500)).forEach(record -> worker.acknowledge(record, AcknowledgeType.REJECT));
		worker.commitSync();
	}

	static void run(String command, String name, List<String> rest) throws Exception {
		switch (command) {
		case "create", "validate" -> admin.createTopics(List.of(new NewTopic(name, Optional.empty(), Optional.empty()).configs(pairs(rest))),
			new CreateTopicsOptions().validateOnly(command.equals("validate"))).all().get();
		case "assign" -> admin.createTopics(List.of(new NewTopic(name, Map.of(0, List.of(1, 2), 1, List.of(2, 3))))).all().get();
		case "topic", "broker", "group" -> alter(ConfigResource.Type.valueOf(command.toUpperCase(Locale.ROOT)), name, rest);
		case "grow" -> admin.createPartitions(Map.of(name, NewPartitions.increaseTo(Integer.parseInt(rest.get(0))))).all().get();
		case "reassign" -> admin.alterPartitionReassignments(Map.of(new TopicPartition(name, 0),
			Optional.of(new NewPartitionReassignment(rest.stream().map(Integer::valueOf).toList())))).all().get();
		case "delete" -> admin.deleteTopics(List.of(name)).all().get();
		case "auto" -> {
			try (var consumer = new KafkaConsumer<>(properties(), new StringDeserializer(), new StringDeserializer())) {
				consumer.partitionsFor(name);
			}
		}
		case "streams" -> startStreams(name);
		case "reject" -> rejectOneRecord(name);
		default -> throw new IllegalArgumentException(command);
		}
	}

	public static void main(String[] args) throws Exception {
		bootstrap = args[0];
		stateDir = args[1];
		admin = Admin.create(properties());
		BufferedReader in = new BufferedReader(new InputStreamReader(System.in));
		for (String line; (line = in.readLine()) != null;) {
			List<String> words = List.of(line.split(" "));
			try {
				run(words.get(0), words.get(1), words.subList(2, words.size()));
				System.out.println("ok");
			} catch (ExecutionException e) {
				System.out.println(e.getCause().getClass().getSimpleName() + ": " + e.getCause().getMessage());
			}
		}
		Runtime.getRuntime().halt(0);
	}
}
