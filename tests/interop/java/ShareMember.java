// ShareMember.java BOOTSTRAP GROUP TOPIC NAME - one member of a share group; test_share_faults.py has its rules.
import java.io.FileDescriptor;
import java.io.FileOutputStream;
import java.time.Duration;
import java.util.*;
import java.util.function.Predicate;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.serialization.StringDeserializer;

public class ShareMember {
	static final FileOutputStream out = new FileOutputStream(FileDescriptor.out);
	static volatile boolean stop;

	static void tell(String words, ConsumerRecords<String, String> records, Predicate<Integer> partitions) throws Exception {
		StringBuilder all = new StringBuilder();
		for (var r : records)
			if (partitions.test(r.partition()))
				all.append(words + " " + r.partition() + " " + r.offset() + " " + r.deliveryCount().get() + " " + r.value() + "\n");
		out.write(all.toString().getBytes());
	}

	static AcknowledgeType verdict(ConsumerRecord<String, String> r) {
		String fate = r.value().split(" ")[1];
		if (fate.equals("poison") || fate.equals("again") && r.deliveryCount().get() == 1)
			return AcknowledgeType.RELEASE;
		return fate.equals("reject") ? AcknowledgeType.REJECT : AcknowledgeType.ACCEPT;
	}

	public static void main(String[] a) throws Exception {
		Thread main = Thread.currentThread();
		Runtime.getRuntime().addShutdownHook(new Thread(() -> {
			stop = true;
			try {
				main.join();
			} catch (InterruptedException e) {
			}
		}));
		Map<String, Object> conf = Map.of("bootstrap.servers", a[0], "group.id", a[1], "share.acknowledgement.mode", "explicit");
		try (var c = new KafkaShareConsumer<>(conf, new StringDeserializer(), new StringDeserializer())) {
			c.subscribe(List.of(a[2]));
			while (!stop) {
				try {
					var records = c.poll(Duration.ofMillis(200));
					if (records.isEmpty())
						continue;
					tell("got " + a[3], records, p -> true);
					Thread.sleep(20);
					for (var r : records)
						c.acknowledge(r, verdict(r));
					Set<Integer> taken = new HashSet<>();
					c.commitSync(Duration.ofSeconds(30)).forEach((p, error) -> {
						if (error.isEmpty())
							taken.add(p.partition());
					});
					tell("answered " + a[3], records, taken::contains);
				} catch (KafkaException e) {
					System.err.println("thrown: " + e);
				}
			}
		}
	}
}
