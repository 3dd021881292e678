package upstream;

import java.io.IOException;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.OptionalInt;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.internals.Topic;
import org.apache.kafka.common.message.DescribeQuorumResponseData;
import org.apache.kafka.common.message.FetchRequestData;
import org.apache.kafka.common.message.FetchResponseData;
import org.apache.kafka.common.metadata.PartitionChangeRecord;
import org.apache.kafka.common.protocol.ApiMessage;
import org.apache.kafka.common.protocol.ByteBufferAccessor;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.record.internal.MemoryRecords;
import org.apache.kafka.common.requests.DescribeQuorumRequest;
import org.apache.kafka.common.utils.Utils;
import org.apache.kafka.image.MetadataDelta;
import org.apache.kafka.image.MetadataImage;
import org.apache.kafka.image.MetadataProvenance;
import org.apache.kafka.metadata.LeaderRecoveryState;
import org.apache.kafka.metadata.MetadataRecordSerde;
import org.apache.kafka.raft.LeaderAndEpoch;

/** Fetches a cluster's metadata log from the active controller, and replays it with Kafka's classes. */
final class MetadataReader {
    private static final Map<String, MetadataReader> BY_CLUSTER = new ConcurrentHashMap<>();
    private static final int FETCH_BYTES = 4 << 20;
    private static final int MAX_ROUNDS = 200;

    private final String clusterId;
    private MetadataImage image = MetadataImage.EMPTY;
    private long nextOffset;
    private int lastFetchedEpoch;
    private int leader = -1;
    private int leaderEpoch;
    private long syncedNs;
    private long uncleanElections;

    private MetadataReader(String clusterId) {
        this.clusterId = clusterId;
    }

    static MetadataReader of(String clusterId) {
        return BY_CLUSTER.computeIfAbsent(clusterId, MetadataReader::new);
    }

    /** Forgets a cluster once its last server has stopped, because later tests can use its ID again. */
    static void release(String clusterId) {
        BY_CLUSTER.computeIfPresent(clusterId, (id, reader) -> reader.servers().findAny().isPresent() ? reader : null);
    }

    /** An image that is at most 10 ms old. */
    synchronized MetadataImage recent() {
        return System.nanoTime() - syncedNs < TimeUnit.MILLISECONDS.toNanos(10) ? image : sync();
    }

    /** Reads up to the high watermark. Waits for the brokers too, because tests take the result for theirs. */
    synchronized MetadataImage sync() {
        long before = nextOffset;
        for (Server controller : servers().filter(server -> server.isController() && server.isAlive())
                .sorted(Comparator.comparing(server -> server.id != leader)).toList()) {
            try {
                if (readFrom(controller)) {
                    if (nextOffset > before) {
                        awaitBrokers(controller);
                    }
                    break;
                }
            } catch (IOException e) {
                // This controller is starting or stopping. Another may be the leader.
            }
        }
        syncedNs = System.nanoTime();
        return image;
    }

    synchronized LeaderAndEpoch leaderAndEpoch() {
        sync();
        return new LeaderAndEpoch(leader < 0 ? OptionalInt.empty() : OptionalInt.of(leader), leaderEpoch);
    }

    synchronized long uncleanElections() {
        sync();
        return uncleanElections;
    }

    synchronized Connection toLeader() {
        sync();
        return servers().filter(server -> server.id == leader).findAny().orElseThrow().toController;
    }

    private Stream<Server> servers() {
        return Server.RUNNING.stream().filter(server -> server.shared.clusterId().equals(clusterId));
    }

    /** Returns false if the controller is not the leader. */
    private boolean readFrom(Server controller) throws IOException {
        for (int round = 0; round < MAX_ROUNDS; round++) {
            FetchResponseData response = controller.toController.ask(fetchRequest(), 17, FetchResponseData.class);
            if (response.errorCode() != 0) {
                Observations.JVM_OBJECTS.add("the metadata log, refused with " + Errors.forCode(response.errorCode()));
                return false;
            }
            FetchResponseData.PartitionData partition = response.responses().get(0).partitions().get(0);
            int knownEpoch = leaderEpoch;
            if (partition.currentLeader().leaderEpoch() >= leaderEpoch) {
                leaderEpoch = partition.currentLeader().leaderEpoch();
                leader = partition.currentLeader().leaderId();
            }
            if (partition.errorCode() != 0) {
                if (leaderEpoch == knownEpoch) {
                    return false;
                }
            } else if (partition.snapshotId().endOffset() > 0) {
                throw Observations.jvmOnly("metadata from a snapshot");
            } else if (!replay(partition) || nextOffset >= partition.highWatermark()) {
                break;
            }
        }
        return true;
    }

    private FetchRequestData fetchRequest() {
        var partition = new FetchRequestData.FetchPartition().setCurrentLeaderEpoch(leaderEpoch)
            .setFetchOffset(nextOffset).setLastFetchedEpoch(lastFetchedEpoch).setPartitionMaxBytes(FETCH_BYTES);
        var topic = new FetchRequestData.FetchTopic().setTopicId(Uuid.METADATA_TOPIC_ID)
            .setPartitions(List.of(partition));
        return new FetchRequestData().setClusterId(clusterId).setMaxBytes(FETCH_BYTES).setTopics(List.of(topic));
    }

    /** Applies the committed batches. Returns whether there were any. */
    private boolean replay(FetchResponseData.PartitionData partition) {
        MetadataDelta delta = new MetadataDelta.Builder().setImage(image).build();
        long start = nextOffset;
        for (var batch : (partition.records() instanceof MemoryRecords r ? r : MemoryRecords.EMPTY).batches()) {
            if (batch.lastOffset() >= partition.highWatermark()) {
                break;
            }
            if (!batch.isControlBatch()) {
                for (var record : batch) {
                    ApiMessage message = MetadataRecordSerde.INSTANCE
                        .read(new ByteBufferAccessor(record.value()), record.valueSize()).message();
                    if (message instanceof PartitionChangeRecord change
                            && change.leaderRecoveryState() == LeaderRecoveryState.RECOVERING.value()) {
                        uncleanElections++;
                    }
                    if (!message.getClass().getName().endsWith("TransactionRecord")) {
                        delta.replay(message);
                    }
                }
            }
            nextOffset = batch.nextOffset();
            lastFetchedEpoch = batch.partitionLeaderEpoch();
        }
        if (nextOffset > start) {
            image = delta.apply(new MetadataProvenance(nextOffset - 1, lastFetchedEpoch, 0, true));
        }
        return nextOffset > start;
    }

    /** Waits until every running broker has fetched what this reader has, and a little longer for them to apply it. */
    private void awaitBrokers(Server controller) throws IOException {
        for (int round = 0; round < MAX_ROUNDS && hasLaggingBroker(controller); round++) {
            Utils.sleep(10);
        }
        Utils.sleep(25);
    }

    private boolean hasLaggingBroker(Server controller) throws IOException {
        var request = DescribeQuorumRequest.singletonRequest(Topic.CLUSTER_METADATA_TOPIC_PARTITION);
        var replicas = controller.toController.ask(request, 1, DescribeQuorumResponseData.class).topics().stream()
            .map(topic -> topic.partitions().get(0))
            .flatMap(quorum -> Stream.concat(quorum.observers().stream(), quorum.currentVoters().stream())).toList();
        return servers().filter(server -> server.isBroker() && server.isAlive()).anyMatch(broker -> replicas.stream()
            .filter(replica -> replica.replicaId() == broker.id).mapToLong(replica -> replica.logEndOffset())
            .max().orElse(-1) < nextOffset);
    }
}
