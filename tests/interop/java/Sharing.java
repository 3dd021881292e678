// Sharing.java BOOTSTRAP [SCENE]... - Java's share consumer goes through its features. A scene is a method, with a topic and a group of its own
// name; they play four at a time. What is wanted is what Apache Kafka 4.4 does. Prints "ok" and "FAIL" lines.
//
// That something does not come is shown by a later record that does, or by the group's lag; never by a silence.
import static org.apache.kafka.clients.consumer.AcknowledgeType.*;

import java.time.Duration;
import java.util.*;
import java.util.concurrent.*;
import java.util.function.Function;
import java.util.stream.*;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.*;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.serialization.*;

public class Sharing {
	static final String[] SCENES = {"renew", "lockTimeout", "implicit", "explicit", "deliveryLimit", "deadLetters", "deadLettersWithoutCopy", "close", "committed", "uncommitted",
		"recordLimit", "window", "latest", "byDuration", "codecs", "twoMembers", "twoGroups", "subscription", "morePartitions", "deleteRecords", "offsets", "otherType"};
	static final Duration LONG = Duration.ofSeconds(90);
	static String bootstrap;
	static Admin admin;
	static volatile boolean failed;
	final String name;
	final List<AutoCloseable> open = new ArrayList<>();

	Sharing(String name) {
		this.name = name;
	}

	void is(String what, Object wanted, Object got) {
		boolean good = wanted.toString().equals(String.valueOf(got));
		failed |= !good;
		System.out.println((good ? "ok  " : "FAIL") + " share java: " + name + ": " + what + (good ? "" : ": wanted " + wanted + ", got " + got));
	}

	// What it gives when that is the wanted, or in the end; an exception counts by its name.
	static String comes(Object wanted, Callable<Object> look) throws Exception {
		for (long end = System.nanoTime() + LONG.toNanos();; Thread.sleep(200)) {
			String got = outcome(look);
			if (got.equals(wanted.toString()) || System.nanoTime() > end)
				return got;
		}
	}

	static String outcome(Callable<Object> f) {
		try {
			return String.valueOf(f.call());
		} catch (Exception e) {
			return (e instanceof ExecutionException ? e.getCause() : e).getClass().getSimpleName();
		}
	}

	void soon(String what, Object wanted, Callable<Object> look) throws Exception {
		is(what, wanted, comes(wanted, look));
	}

	static Map<String, String> pairs(String... words) {
		return Stream.of(words).map(w -> w.split("=", 2)).collect(Collectors.toMap(w -> w[0], w -> w[1], (a, b) -> b));
	}

	static void topic(String topic, int partitions, String... configs) throws Exception {
		admin.createTopics(List.of(new NewTopic(topic, partitions, (short) 1).configs(pairs(configs)))).all().get();
		var ends = IntStream.range(0, partitions).boxed().collect(Collectors.toMap(p -> new TopicPartition(topic, p), p -> OffsetSpec.latest()));
		comes(partitions, () -> admin.listOffsets(ends).all().get().size());
	}

	static void group(String group, String... configs) throws Exception {
		var it = new ConfigResource(ConfigResource.Type.GROUP, group);
		var all = new HashMap<>(pairs("share.auto.offset.reset=earliest", "share.record.lock.duration.ms=60000"));
		all.putAll(pairs(configs));
		admin.incrementalAlterConfigs(Map.of(it, all.entrySet().stream().map(e -> new AlterConfigOp(new ConfigEntry(e.getKey(), e.getValue()), AlterConfigOp.OpType.SET)).toList())).all().get();
		comes(true, () -> {
			Config now = admin.describeConfigs(List.of(it)).all().get().get(it);
			return all.entrySet().stream().allMatch(e -> e.getValue().equals(now.get(e.getKey()).value()));
		});
	}

	// A topic of one partition with so many records in one batch, and the group's configs.
	void begin(int records, String... configs) throws Exception {
		topic(name, 1);
		group(name, configs);
		put(name, 0, records);
	}

	Map<String, Object> settings(String... more) {
		Map<String, Object> conf = new HashMap<>(pairs(more));
		conf.put("bootstrap.servers", bootstrap);
		return conf;
	}

	KafkaProducer<String, String> producer(String... more) {
		var conf = settings(more);
		conf.putAll(pairs("linger.ms=20000", "buffer.memory=1000000"));
		return new KafkaProducer<>(conf, new StringSerializer(), new StringSerializer());
	}

	void put(KafkaProducer<String, String> p, String topic, int partition, int count, Long ms) throws Exception {
		var sent = IntStream.range(0, count).mapToObj(i -> p.send(new ProducerRecord<>(topic, partition, ms, "k" + i, "v" + i))).toList();
		p.flush();
		for (var s : sent)
			s.get();
	}

	void put(String topic, int partition, int count, String... more) throws Exception {
		try (var p = producer(more)) {
			put(p, topic, partition, count, null);
		}
	}

	KafkaShareConsumer<String, String> member(String... more) {
		var conf = settings(more);
		conf.putIfAbsent("group.id", name);
		conf.putIfAbsent("share.acknowledgement.mode", "explicit");
		var c = new KafkaShareConsumer<>(conf, new StringDeserializer(), new StringDeserializer());
		c.subscribe(List.of(name));
		open.add(c);
		return c;
	}

	// The first poll that brings something.
	static List<ConsumerRecord<String, String>> next(ShareConsumer<String, String> c) throws Exception {
		List<ConsumerRecord<String, String>> got = new ArrayList<>();
		for (long end = System.nanoTime() + LONG.toNanos(); got.isEmpty(); c.poll(Duration.ofMillis(200)).forEach(got::add))
			if (System.nanoTime() > end)
				throw new TimeoutException("no record comes");
		return got;
	}

	static String commit(ShareConsumer<String, String> c) {
		return c.commitSync(LONG).values().stream().map(e -> e.map(x -> x.getClass().getSimpleName()).orElse("ok")).distinct().collect(Collectors.joining(" "));
	}

	// Polls, acknowledges and commits until so many have come.
	static List<ConsumerRecord<String, String>> work(ShareConsumer<String, String> c, int count, Function<ConsumerRecord<String, String>, AcknowledgeType> how) throws Exception {
		List<ConsumerRecord<String, String>> all = new ArrayList<>();
		while (all.size() < count) {
			for (var r : next(c)) {
				c.acknowledge(r, how.apply(r));
				all.add(r);
			}
			String answer = commit(c);
			if (!answer.equals("ok"))
				throw new IllegalStateException("a commit is answered by " + answer);
		}
		return all;
	}

	// "OFFSET#DELIVERY ...", sorted.
	static String told(List<ConsumerRecord<String, String>> records) {
		return records.stream().sorted(Comparator.comparing(ConsumerRecord::offset)).map(r -> r.offset() + "#" + r.deliveryCount().get()).collect(Collectors.joining(" "));
	}

	static String accept(ShareConsumer<String, String> c, int count) throws Exception {
		return told(work(c, count, r -> ACCEPT));
	}

	Object lag() throws Exception {
		return admin.listShareGroupOffsets(Map.of(name, new ListShareGroupOffsetsSpec())).partitionsToOffsetInfo(name).get().values().stream().mapToLong(i -> i.lag().get()).reduce(Long::sum).getAsLong();
	}

	void finished() throws Exception {
		soon("nothing is left", 0, this::lag);
	}

	ShareGroupDescription described() throws Exception {
		return admin.describeShareGroups(List.of(name)).all().get().get(name);
	}

	// --- scenes

	void implicit() throws Exception {
		begin(3);
		var c = member("share.acknowledgement.mode=implicit");
		Set<Long> acked = new TreeSet<>();
		c.setAcknowledgementCommitCallback((offsets, e) -> offsets.values().forEach(o -> acked.addAll(e == null ? o : Set.of(-1L))));
		var got = next(c);
		is("a batch comes, for the first time", "0#1 1#1 2#1", told(got));
		is("with its keys and values", "k2=v2", got.get(2).key() + "=" + got.get(2).value());
		is("the member knows how long its locks last", "Optional[60000]", c.acquisitionLockTimeoutMs());
		soon("the next poll accepts it", "[0, 1, 2]", () -> {
			c.poll(Duration.ofMillis(100)).forEach(r -> acked.add(-1L));
			return acked;
		});
		put(name, 0, 1);
		is("a waiting fetch gets what is new", "3#1", told(next(c)));
		is("commitSync accepts that", "ok", commit(c));
		finished();
	}

	void explicit() throws Exception {
		begin(6);
		var c = member();
		var cycle = List.of(ACCEPT, RELEASE, REJECT);
		is("accept, release and reject in one batch", "0#1 1#1 2#1 3#1 4#1 5#1", told(work(c, 6, r -> cycle.get((int) r.offset() % 3))));
		soon("the lag counts what is not finished", 2, this::lag);
		is("the released come again, and only they", "1#2 4#2", accept(c, 2));
		put(name, 0, 3);
		var got = next(c);
		c.acknowledge(got.get(2));
		is("the last of a batch is acknowledged alone", "ok", commit(c));
		c.acknowledge(got.get(0));
		c.acknowledge(got.get(1));
		c.commitAsync();
		finished();
	}

	void renew() throws Exception {
		begin(1, "share.record.lock.duration.ms=15000");
		var c = member();
		List<ConsumerRecord<String, String>> all = work(c, 1, r -> RENEW);
		for (long end = System.nanoTime() + 20_000_000_000L; System.nanoTime() < end; Thread.sleep(500))
			all.addAll(work(c, 1, r -> RENEW));
		all.addAll(work(c, 1, r -> ACCEPT));
		is("a record is held beyond its lock's time, in one delivery", "[0#1]", all.stream().map(r -> told(List.of(r))).distinct().toList());
		finished();
		group("unrenewed", "share.renew.acknowledge.enable=false");
		var d = member("group.id=unrenewed");
		d.acknowledge(next(d).get(0), RENEW);
		is("a group may forbid that", "InvalidRecordStateException", commit(d));
	}

	void lockTimeout() throws Exception {
		begin(2, "share.record.lock.duration.ms=10000");
		var slow = member();
		long before = System.nanoTime();
		var held = next(slow);
		var other = member();
		var got = next(other);
		is("what a member keeps too long goes to another", "0#1 1#1, 0#2 1#2", told(held) + ", " + told(got));
		is("not before its time", true, System.nanoTime() - before >= 9_990_000_000L);
		held.forEach(slow::acknowledge);
		is("the first one is too late", "InvalidRecordStateException", commit(slow));
		got.forEach(other::acknowledge);
		is("the second is not", "ok", commit(other));
		finished();
	}

	void deliveryLimit() throws Exception {
		begin(2, "share.delivery.count.limit=3");
		var c = member();
		is("released records come as often as the limit says", "0#1 0#2 0#3 1#1 1#2 1#3", told(work(c, 6, r -> RELEASE)));
		put(name, 0, 1);
		is("and no more", "2#1", accept(c, 1));
		finished();
	}

	List<String> letters(String... configs) throws Exception {
		topic("dlq." + name, 1, "errors.deadletterqueue.group.enable=true");
		begin(3, Stream.concat(Stream.of(configs), Stream.of("share.delivery.count.limit=2", "errors.deadletterqueue.topic.name=dlq." + name)).toArray(String[]::new));
		work(member(), 4, r -> List.of(ACCEPT, REJECT, RELEASE).get((int) r.offset()));
		finished();
		List<String> got = new ArrayList<>();
		try (var c = new KafkaConsumer<>(settings("auto.offset.reset=earliest"), new StringDeserializer(), new StringDeserializer())) {
			c.assign(List.of(new TopicPartition("dlq." + name, 0)));
			comes(2, () -> {
				for (var r : c.poll(Duration.ofMillis(200)))
					got.add(r.key() + "=" + r.value() + Stream.of(r.headers().toArray()).map(h -> " " + h.key() + "=" + new String(h.value())).collect(Collectors.joining()));
				return got.size();
			});
		}
		Collections.sort(got);
		return got;
	}

	String letter(String record, int offset, String why) {
		return record + String.format(" @topic=%s @partition=0 @offset=%d @group=%s @delivery.count=%d @message=%s", name, offset, name, offset, why).replace("@", "__dlq.errors.");
	}

	void deadLetters() throws Exception {
		is("a rejected record, and one at its limit", List.of(letter("k1=v1", 1, "Offset rejected by client."), letter("k2=v2", 2, "Offset delivery count exceeded the threshold.")),
			letters("errors.deadletterqueue.copy.record.enable=true"));
	}

	void deadLettersWithoutCopy() throws Exception {
		is("headers alone", List.of(letter("null=null", 1, "Offset rejected by client."), letter("null=null", 2, "Offset delivery count exceeded the threshold.")), letters());
	}

	void close() throws Exception {
		begin(3);
		var c = member();
		c.acknowledge(next(c).get(1));
		long before = System.nanoTime();
		c.close();
		is("a member that leaves gives back what it has not acknowledged", "0#2 2#2", accept(member(), 2));
		is("before the lock's end", true, System.nanoTime() - before < 55_000_000_000L);
		finished();
	}

	// Offsets 0-1 committed, 3-4 aborted, 6 still open, 7 of no transaction.
	KafkaProducer<String, String> transactions(String isolation) throws Exception {
		begin(0, "share.isolation.level=" + isolation);
		var p = producer("transactional.id=" + name);
		open.add(p);
		p.initTransactions();
		p.beginTransaction();
		put(p, name, 0, 2, null);
		p.commitTransaction();
		p.beginTransaction();
		put(p, name, 0, 2, null);
		p.abortTransaction();
		p.beginTransaction();
		put(p, name, 0, 1, null);
		put(name, 0, 1);
		return p;
	}

	void committed() throws Exception {
		var p = transactions("read_committed");
		var c = member();
		is("committed records come", "0#1 1#1", accept(c, 2));
		p.abortTransaction();
		is("aborted ones do not, and one behind an open transaction waits for its end", "7#1", accept(c, 1));
		put(name, 0, 1);
		is("it goes on behind the markers", 1, work(c, 1, r -> ACCEPT).size());
	}

	void uncommitted() throws Exception {
		transactions("read_uncommitted");
		is("all records come, and no marker", "0#1 1#1 3#1 4#1 6#1 7#1", accept(member(), 6));
	}

	void recordLimit() throws Exception {
		begin(8);
		group("batches");
		is("max.poll.records is rounded up to a batch", 8, next(member("group.id=batches", "max.poll.records=3")).size());
		var c = member("share.acquire.mode=record_limit", "max.poll.records=3");
		is("with record_limit it is exact", "0#1 1#1 2#1", accept(c, 1));
		is("the rest of the batch follows", "3#1 4#1 5#1, 6#1 7#1", accept(c, 1) + ", " + accept(c, 1));
		finished();
	}

	void window() throws Exception {
		begin(1, "share.partition.max.record.locks=100");
		var slow = member();
		// A poll that begins while the response arrives asks for more records, and would acquire the next batch too.
		var first = slow.poll(LONG).iterator().next();
		try (var p = producer()) {
			for (int i = 0; i < 20; i++)
				put(p, name, 0, 11, null);
		}
		var c = member();
		is("while the first record is held, others get as many as there are locks", 99, work(c, 99, r -> ACCEPT).size());
		is("and no more", 0, c.poll(Duration.ofSeconds(1)).count());
		slow.acknowledge(first);
		commit(slow);
		is("then the rest", 121, work(c, 121, r -> ACCEPT).size());
		finished();
	}

	void latest() throws Exception {
		begin(3, "share.auto.offset.reset=latest");
		var c = member("share.acknowledgement.mode=implicit");
		List<Long> got = new ArrayList<>();
		comes(false, () -> {
			put(name, 0, 1);
			c.poll(Duration.ofMillis(500)).forEach(r -> got.add(r.offset()));
			return got.isEmpty();
		});
		is("a new group begins at the end", true, got.get(0) >= 3);
	}

	void byDuration() throws Exception {
		begin(0, "share.auto.offset.reset=by_duration:PT1H");
		try (var p = producer()) {
			for (long minutes : new long[] {180, 120, 30, 0})
				put(p, name, 0, 1, System.currentTimeMillis() - minutes * 60000);
		}
		is("a new group begins an hour ago", "2#1 3#1", accept(member(), 2));
	}

	void codecs() throws Exception {
		begin(0);
		for (String codec : List.of("gzip", "snappy", "lz4", "zstd"))
			put(name, 0, 3, "compression.type=" + codec);
		var got = work(member("share.acquire.mode=record_limit", "max.poll.records=2"), 12, r -> ACCEPT);
		is("compressed batches are handed out in parts", "v0v1v2".repeat(4), got.stream().map(ConsumerRecord::value).collect(Collectors.joining()));
		finished();
	}

	void twoMembers() throws Exception {
		begin(2);
		var a = member();
		var held = next(a);
		put(name, 0, 2);
		is("two members read one partition, each its own records", "0#1 1#1, 2#1 3#1", told(held) + ", " + accept(member(), 2));
		soon("the group tells of both", "Stable [1, 1]", () -> described().groupState() + " " + described().members().stream().map(m -> m.assignment().topicPartitions().size()).toList());
		held.forEach(a::acknowledge);
		commit(a);
		finished();
	}

	void twoGroups() throws Exception {
		begin(2);
		group("second");
		is("what one group has rejected, another gets", "0#1 1#1, 0#1 1#1", told(work(member(), 2, r -> REJECT)) + ", " + accept(member("group.id=second"), 2));
	}

	void subscription() throws Exception {
		begin(1);
		var c = member("allow.auto.create.topics=false");
		accept(c, 1);
		c.subscribe(List.of(name, "late"));
		c.poll(Duration.ofMillis(500));
		topic("late", 2);
		put("late", 1, 1);
		is("a topic that is made after it was asked for", "late", work(c, 1, r -> ACCEPT).get(0).topic());
		admin.deleteTopics(List.of("late")).all().get();
		put(name, 0, 1);
		is("when it is deleted the other goes on", "1#1", accept(c, 1));
		c.unsubscribe();
		soon("who unsubscribes leaves", "Empty", () -> described().groupState());
	}

	void morePartitions() throws Exception {
		begin(1);
		var c = member("metadata.max.age.ms=1000");
		accept(c, 1);
		admin.createPartitions(Map.of(name, NewPartitions.increaseTo(3))).all().get();
		comes(0, () -> admin.listOffsets(Map.of(new TopicPartition(name, 2), OffsetSpec.latest())).all().get().values().iterator().next().offset());
		put(name, 2, 1);
		is("a new partition is read", 2, work(c, 1, r -> ACCEPT).get(0).partition());
	}

	void deleteRecords() throws Exception {
		begin(2);
		var c = member();
		work(c, 2, r -> RELEASE);
		c.close();
		put(name, 0, 2);
		put(name, 0, 2);
		admin.deleteRecords(Map.of(new TopicPartition(name, 0), RecordsToDelete.beforeOffset(4))).all().get();
		is("the group goes on where the log begins", "4#1 5#1", accept(member(), 2));
		finished();
	}

	void offsets() throws Exception {
		begin(2);
		put(name, 0, 2);
		var c = member();
		var to = Map.of(new TopicPartition(name, 0), 2L);
		accept(c, 4);
		is("with a member offsets are not altered or deleted, nor is the group", "GroupNotEmptyException ".repeat(3).trim(),
			outcome(() -> admin.alterShareGroupOffsets(name, to).all().get()) + " " + outcome(() -> admin.deleteShareGroupOffsets(name, Set.of(name)).all().get()) + " "
				+ outcome(() -> admin.deleteShareGroups(List.of(name)).all().get()));
		leave(c);
		admin.alterShareGroupOffsets(name, to).all().get();
		is("an altered offset brings finished records again", "2#1 3#1", accept(c = member(), 2));
		leave(c);
		admin.deleteShareGroupOffsets(name, Set.of(name)).all().get();
		is("after deleted offsets it begins anew", "0#1 1#1 2#1 3#1", accept(c = member(), 4));
		leave(c);
		Callable<Object> listed = () -> admin.listGroups(ListGroupsOptions.forShareGroups()).all().get().stream().anyMatch(g -> g.groupId().equals(name));
		is("it is listed", true, listed.call());
		admin.deleteShareGroups(List.of(name)).all().get();
		is("until it is deleted", false, listed.call());
	}

	void leave(ShareConsumer<String, String> c) throws Exception {
		c.close();
		comes("Empty", () -> described().groupState());
	}

	void otherType() throws Exception {
		begin(1);
		comes("null", () -> admin.alterConsumerGroupOffsets(name, Map.of(new TopicPartition(name, 0), new OffsetAndMetadata(0))).all().get());
		is("a consumer group's name is not a share group's", "GroupIdNotFoundException", outcome(() -> next(member())));
	}

	void play() {
		try {
			Sharing.class.getDeclaredMethod(name).invoke(this);
		} catch (ReflectiveOperationException e) {
			Throwable cause = e.getCause() == null ? e : e.getCause();
			is("it comes to its end", "", cause + " " + Stream.of(cause.getStackTrace()).filter(f -> f.getClassName().equals("Sharing")).toList());
		}
		for (var c : open)
			outcome(() -> {
				c.close();
				return null;
			});
	}

	public static void main(String[] a) throws Exception {
		bootstrap = a[0];
		admin = Admin.create(Map.of("bootstrap.servers", bootstrap));
		ExecutorService pool = Executors.newFixedThreadPool(4);
		for (String scene : a.length > 1 ? Arrays.copyOfRange(a, 1, a.length) : SCENES)
			pool.execute(new Sharing(scene)::play);
		pool.shutdown();
		pool.awaitTermination(1, TimeUnit.HOURS);
		System.exit(failed ? 1 : 0);
	}
}
