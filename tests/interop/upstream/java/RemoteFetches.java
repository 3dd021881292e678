package upstream;

import java.io.IOException;
import java.net.Socket;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.stream.IntStream;
import javax.management.InstanceNotFoundException;
import javax.management.JMException;
import javax.management.ObjectName;
import javax.management.remote.JMXConnector;
import javax.management.remote.JMXConnectorFactory;
import javax.management.remote.JMXServiceURL;
import org.apache.kafka.common.TopicIdPartition;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.server.log.remote.storage.LocalTieredStorageEvent;
import org.apache.kafka.server.log.remote.storage.LocalTieredStorageEvent.EventType;
import org.apache.kafka.server.log.remote.storage.RemoteLogSegmentId;

/** A broker's reads of remote segments. They leave no trace in the store, so they come from the broker's metrics. */
final class RemoteFetches {
    private static final boolean KAFKA = System.getProperty("seam.command").endsWith("kafka-server-start");

    private RemoteFetches() { }

    /** For rookery's HTTP listener or Kafka's JMX agent. Each test JVM has a network namespace of its own. */
    static int metricsPort(int node) {
        return 20_000 + node;
    }

    static String jmxOptions(int node) {
        return String.join(" -Dcom.sun.management.jmxremote.", "", "host=localhost", "port=" + metricsPort(node),
            "authenticate=false", "ssl=false");
    }

    /**
     * An event for each read since the broker started. The metric covers the whole topic, but the tests only count the
     * events that are added while they consume one partition.
     */
    static List<LocalTieredStorageEvent> events(int broker, TopicPartition partition) throws IOException, JMException {
        var segment = new RemoteLogSegmentId(new TopicIdPartition(Uuid.ZERO_UUID, partition), Uuid.ZERO_UUID);
        int count = KAFKA ? fromJmx(broker, partition.topic()) : fromHttp(broker, partition.topic());
        return IntStream.range(0, count)
            .mapToObj(i -> LocalTieredStorageEvent.newBuilder(broker, EventType.FETCH_SEGMENT, i, segment).build())
            .toList();
    }

    /** Java's HTTP clients leave a thread behind, which the test kit reports as a leak. */
    private static int fromHttp(int broker, String topic) throws IOException {
        String series = "kafka_server_brokertopicmetrics_remotefetchrequests_total{topic=\"" + topic + "\"} ";
        try (Socket socket = new Socket("localhost", metricsPort(broker))) {
            socket.getOutputStream().write("GET /metrics HTTP/1.0\r\n\r\n".getBytes(StandardCharsets.UTF_8));
            String response = new String(socket.getInputStream().readAllBytes(), StandardCharsets.UTF_8);
            if (!response.matches("(?s)HTTP/1\\.. 200 .*")) {
                throw new IOException("node " + broker + " refused its metrics: " + response);
            }
            return response.lines().filter(line -> line.startsWith(series))
                .mapToInt(line -> Integer.parseInt(line.substring(series.length()))).sum();
        }
    }

    private static int fromJmx(int broker, String topic) throws IOException, JMException {
        var url = new JMXServiceURL("service:jmx:rmi:///jndi/rmi://localhost:" + metricsPort(broker) + "/jmxrmi");
        var name = new ObjectName("kafka.server:type=BrokerTopicMetrics,name=RemoteFetchRequestsPerSec,topic=" + topic);
        try (JMXConnector connector = JMXConnectorFactory.connect(url)) {
            return ((Number) connector.getMBeanServerConnection().getAttribute(name, "Count")).intValue();
        } catch (InstanceNotFoundException e) {
            return 0; // Kafka creates the meter at the first read
        }
    }
}
