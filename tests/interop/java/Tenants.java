// Tenants.java - Kafka's clients with the configs in clients/USER, for the suite "tenants".
// Reads lines of "USER CALL [TOPIC [NAME]]", and prints "ok RESULT" or the innermost exception.
// NAME is a group, a transactional ID, an application ID or a record's value.
import java.io.*;
import java.time.Duration;
import java.util.*;
import java.util.concurrent.*;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.*;
import org.apache.kafka.common.acl.*;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.quota.*;
import org.apache.kafka.common.resource.*;
import org.apache.kafka.common.security.auth.KafkaPrincipal;
import org.apache.kafka.common.serialization.*;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.errors.StreamsUncaughtExceptionHandler.StreamThreadExceptionResponse;
import org.apache.kafka.streams.kstream.*;

public class Tenants {
	static final Duration POLL = Duration.ofMillis(100);
	static final Serde<String> TEXT = Serdes.String();
	static final Map<String, Admin> admins = new HashMap<>();
	static final Map<String, Producer<String, String>> producers = new HashMap<>();
	static String user, topic, name;

	static Properties config(String... pairs) {
		Properties p = new Properties();
		try (Reader in = new FileReader("clients/" + user + "/client.properties")) {
			p.load(in);
		} catch (IOException e) {
			throw new UncheckedIOException(e);
		}
		for (String pair : pairs)
			p.put(pair.split("=")[0], pair.split("=")[1]);
		return p;
	}

	static Producer<String, String> producer(String... pairs) {
		return new KafkaProducer<>(config(pairs), TEXT.serializer(), TEXT.serializer());
	}

	static Consumer<String, String> consumer(String protocol) {
		return new KafkaConsumer<>(config("group.id=" + name, "group.protocol=" + protocol, "auto.offset.reset=earliest",
			"enable.auto.commit=false", "isolation.level=read_committed", "fetch.max.wait.ms=100"), TEXT.deserializer(), TEXT.deserializer());
	}

	static String firstValue(Callable<ConsumerRecords<String, String>> poll) throws Exception {
		for (int i = 0; i < 600; i++)
			for (var record : poll.call())
				return record.value();
		throw new TimeoutException("no record");
	}

	static Object consume(String protocol, boolean regex) throws Exception {
		try (var c = consumer(protocol)) {
			if (!regex)
				c.subscribe(List.of(topic));
			else if (protocol.equals("classic"))
				c.subscribe(java.util.regex.Pattern.compile(topic));
			else
				c.subscribe(new SubscriptionPattern(topic));
			String value = firstValue(() -> c.poll(POLL));
			c.commitSync();
			return regex ? c.assignment().toString() : value;
		}
	}

	static Object share(AcknowledgeType type) throws Exception {
		try (var c = new KafkaShareConsumer<>(config("group.id=" + name, "share.acknowledgement.mode=explicit"),
			TEXT.deserializer(), TEXT.deserializer())) {
			c.subscribe(List.of(topic));
			String value = firstValue(() -> {
				var records = c.poll(POLL);
				records.forEach(record -> c.acknowledge(record, type));
				return records;
			});
			for (var error : c.commitSync().values())
				if (error.isPresent())
					throw error.get();
			return value;
		}
	}

	// With a group, the transaction has an offset instead of a record.
	@SuppressWarnings("removal")
	static Object transact(String id, String group) throws Exception {
		try (var p = producer("transactional.id=" + id)) {
			p.initTransactions();
			p.beginTransaction();
			if (group == null)
				p.send(new ProducerRecord<>(topic, "hello")).get();
			else
				p.sendOffsetsToTransaction(Map.of(new TopicPartition(topic, 0), new OffsetAndMetadata(1)), new ConsumerGroupMetadata(group));
			p.commitTransaction();
			return "";
		}
	}

	// Counts equal values into the topic NAME-out, and returns the first committed count.
	static Object streams(String protocol) throws Exception {
		StreamsBuilder b = new StreamsBuilder();
		b.stream(topic, Consumed.with(TEXT, TEXT)).groupBy((k, v) -> v, Grouped.with("words", TEXT, TEXT))
			.count(Materialized.as(org.apache.kafka.streams.state.Stores.inMemoryKeyValueStore("counts")))
			.toStream().mapValues((word, count) -> word + "=" + count).to(name + "-out", Produced.with(TEXT, TEXT));
		var failure = new CompletableFuture<ConsumerRecords<String, String>>();
		try (var app = new KafkaStreams(b.build(), config("application.id=" + name, "group.protocol=" + protocol,
			"processing.guarantee=exactly_once_v2", "statestore.cache.max.bytes=0", "state.dir=state-" + user));
			var c = new KafkaConsumer<>(config("isolation.level=read_committed", "auto.offset.reset=earliest", "metadata.max.age.ms=500"),
				TEXT.deserializer(), TEXT.deserializer())) {
			app.setUncaughtExceptionHandler(e -> {
				failure.completeExceptionally(e);
				return StreamThreadExceptionResponse.SHUTDOWN_CLIENT;
			});
			app.start();
			if (!c.listTopics().containsKey(name + "-out"))
				return failure.get(60, TimeUnit.SECONDS);
			c.assign(List.of(new TopicPartition(name + "-out", 0)));
			return firstValue(() -> failure.getNow(c.poll(POLL)));
		}
	}

	static Object readConfig(Admin a, ConfigResource.Type type, String resource) {
		return a.describeConfigs(List.of(new ConfigResource(type, resource))).all();
	}

	static Object setConfig(Admin a, ConfigResource.Type type, String resource, String key, String value) {
		return a.incrementalAlterConfigs(Map.of(new ConfigResource(type, resource),
			List.of(new AlterConfigOp(new ConfigEntry(key, value), AlterConfigOp.OpType.SET)))).all();
	}

	static Object call(String call) throws Exception {
		Admin a = admins.computeIfAbsent(user, u -> Admin.create(config()));
		TopicPartition p = new TopicPartition(topic, 0);
		List<String> topics = List.of(topic), names = List.of(name);
		return switch (call) {
		case "produce" -> producers.computeIfAbsent(user, u -> producer("enable.idempotence=true")).send(new ProducerRecord<>(topic, 0, null, name));
		case "classic", "consumer" -> consume(call, false);
		case "classicRegex", "consumerRegex" -> consume(call.replace("Regex", ""), true);
		case "share" -> share(AcknowledgeType.ACCEPT);
		case "reject" -> share(AcknowledgeType.REJECT);
		case "classicApp", "streamsApp" -> streams(call.replace("App", ""));
		case "transact" -> transact(name, null);
		case "transactOffsets" -> transact(topic + "-offsets", name);

		case "listTopics" -> a.listTopics(new ListTopicsOptions().listInternal(true)).names();
		case "createTopics" -> a.createTopics(List.of(new NewTopic(topic, 1, (short) 3)), new CreateTopicsOptions().retryOnQuotaViolation(false)).all();
		case "describeTopics" -> a.describeTopics(topics).allTopicNames().get().get(topic).topicId();
		case "describeById" -> a.describeTopics(TopicCollection.ofTopicIds(List.of(Uuid.fromString(topic)))).allTopicIds();
		case "deleteById" -> a.deleteTopics(TopicCollection.ofTopicIds(List.of(Uuid.fromString(topic)))).all();
		case "deleteTopics" -> a.deleteTopics(topics).all();
		case "createPartitions" -> a.createPartitions(Map.of(topic, NewPartitions.increaseTo(2))).all();
		case "deleteRecords" -> a.deleteRecords(Map.of(p, RecordsToDelete.beforeOffset(1))).all();
		case "listOffsets" -> a.listOffsets(Map.of(p, OffsetSpec.latest())).all();
		case "describeProducers" -> a.describeProducers(List.of(p)).all();
		case "topicConfigs" -> readConfig(a, ConfigResource.Type.TOPIC, topic);
		case "alterTopic" -> setConfig(a, ConfigResource.Type.TOPIC, topic, "retention.ms", "9000000");

		case "listGroups" -> a.listGroups().all();
		case "describeClassic" -> a.describeClassicGroups(names).all();
		case "describeConsumer" -> a.describeConsumerGroups(names).all();
		case "describeShare" -> a.describeShareGroups(names).all();
		case "describeStreams" -> a.describeStreamsGroups(names).all();
		case "groupConfigs" -> readConfig(a, ConfigResource.Type.GROUP, name);
		case "alterGroup" -> setConfig(a, ConfigResource.Type.GROUP, name, "share.auto.offset.reset", "latest");
		case "fetchOffsets" -> a.listConsumerGroupOffsets(name).all();
		case "alterOffsets" -> a.alterConsumerGroupOffsets(name, Map.of(p, new OffsetAndMetadata(0))).all();
		case "deleteOffsets" -> a.deleteConsumerGroupOffsets(name, Set.of(p)).all();
		case "fetchShareOffsets" -> a.listShareGroupOffsets(Map.of(name, new ListShareGroupOffsetsSpec())).all();
		case "alterShareOffsets" -> a.alterShareGroupOffsets(name, Map.of(p, 0L)).all();
		case "deleteShareOffsets" -> a.deleteShareGroupOffsets(name, Set.of(topic)).all();
		case "deleteGroups" -> a.deleteConsumerGroups(names).all();

		case "listTransactions" -> a.listTransactions().all();
		case "describeTransactions" -> a.describeTransactions(names).all();
		case "fenceProducers" -> a.fenceProducers(names).all();
		case "abortTransaction" -> a.abortTransaction(new AbortTransactionSpec(p, 0, (short) 0, 0)).all();

		case "describeAcls" -> a.describeAcls(AclBindingFilter.ANY).values();
		case "createAcls" -> a.createAcls(List.of(new AclBinding(new ResourcePattern(ResourceType.TOPIC, topic, PatternType.LITERAL),
			new AccessControlEntry("User:" + user, "*", AclOperation.ALL, AclPermissionType.ALLOW)))).all();
		case "deleteAcls" -> a.deleteAcls(List.of(AclBindingFilter.ANY)).all();
		case "describeQuotas" -> a.describeClientQuotas(ClientQuotaFilter.all()).entities();
		case "alterQuotas" -> a.alterClientQuotas(List.of(new ClientQuotaAlteration(new ClientQuotaEntity(Map.of("user", name)),
			List.of(new ClientQuotaAlteration.Op("producer_byte_rate", 1.0))))).all();
		case "describeUsers" -> a.describeUserScramCredentials().all();
		case "alterUsers" -> a.alterUserScramCredentials(List.of(new UserScramCredentialDeletion(name, ScramMechanism.SCRAM_SHA_512))).all();
		case "createToken" -> a.createDelegationToken(new CreateDelegationTokenOptions().owner(new KafkaPrincipal("User", name))).delegationToken();
		case "describeTokens" -> a.describeDelegationToken().delegationTokens();
		case "describeLogDirs" -> a.describeLogDirs(List.of(1)).allDescriptions();
		case "alterLogDirs" -> a.alterReplicaLogDirs(Map.of(new TopicPartitionReplica(topic, 0, 1), new File("1/data").getAbsolutePath())).all();
		case "brokerConfigs" -> readConfig(a, ConfigResource.Type.BROKER, "1");
		case "clusterConfigs" -> readConfig(a, ConfigResource.Type.BROKER, "");
		case "alterTenant" -> setConfig(a, ConfigResource.Type.BROKER, "", "rookery.tenant.shop.groups.max", "1");
		case "listConfigResources" -> a.listConfigResources().all();
		case "electLeaders" -> a.electLeaders(ElectionType.PREFERRED, Set.of(p)).all();
		case "reassign" -> a.alterPartitionReassignments(Map.of(p, Optional.of(new NewPartitionReassignment(List.of(1))))).all();
		case "listReassignments" -> a.listPartitionReassignments().reassignments();
		case "describeQuorum" -> a.describeMetadataQuorum().quorumInfo();
		case "removeVoter" -> a.removeRaftVoter(9, Uuid.randomUuid()).all();
		case "unregisterBroker" -> a.unregisterBroker(9).all();
		case "updateFeatures" -> a.updateFeatures(Map.of("group.version", new FeatureUpdate((short) 1, FeatureUpdate.UpgradeType.UPGRADE)),
			new UpdateFeaturesOptions()).all();
		default -> throw new IllegalArgumentException(call);
		};
	}

	public static void main(String[] args) throws IOException {
		PrintStream out = System.out;
		System.setOut(System.err);
		BufferedReader in = new BufferedReader(new InputStreamReader(System.in));
		for (String line; (line = in.readLine()) != null;) {
			String[] words = (line + " - -").split(" ");
			user = words[0];
			topic = words[2];
			name = words[3];
			try {
				Object result = call(words[1]);
				line = "ok " + (result instanceof Future<?> f ? f.get() : result);
			} catch (Throwable e) {
				while (e.getCause() != null)
					e = e.getCause();
				line = e.getClass().getSimpleName() + ": " + e.getMessage();
			}
			out.println(line.replace('\n', ' '));
		}
	}
}
