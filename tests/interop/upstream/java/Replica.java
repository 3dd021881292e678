package upstream;

import java.io.File;
import java.io.IOException;
import java.util.List;
import java.util.Optional;
import kafka.cluster.Partition;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.message.DescribeLogDirsRequestData;
import org.apache.kafka.common.message.DescribeLogDirsResponseData;
import org.apache.kafka.common.message.ListOffsetsRequestData;
import org.apache.kafka.common.message.ListOffsetsResponseData;
import org.apache.kafka.common.requests.ListOffsetsRequest;
import org.apache.kafka.metadata.PartitionRegistration;
import org.apache.kafka.metadata.Replicas;
import org.apache.kafka.storage.internals.log.UnifiedLog;

/** A broker's Partition and UnifiedLog objects. The state of the log comes from requests to that broker. */
final class Replica {
    private final Server server;
    private final TopicPartition id;

    Replica(Server server, TopicPartition id) {
        this.server = server;
        this.id = id;
    }

    /** Empty unless the metadata assigns the partition to this broker. */
    Optional<Partition> partition() {
        return registration().map(assigned -> Proxies.of(Partition.class, (method, type, args) -> switch (method) {
            case "getLeaderEpoch" -> registration().orElseThrow().leaderEpoch;
            case "isLeader" -> isLeader();
            case "leaderLogIfLocal" -> isLeader() ? log(false) : Optional.empty();
            case "log" -> log(false);
            case "localLogOrException" -> log(false).orElseThrow();
            default -> throw Observations.jvmOnly("Partition." + method);
        }));
    }

    /** Empty unless the broker reports the log, or the future log of a move, in one of its directories. */
    Optional<UnifiedLog> log(boolean future) throws IOException {
        return logDir(future).map(found -> Proxies.of(UnifiedLog.class, (method, type, args) -> switch (method) {
            case "topicPartition" -> id;
            case "parentDir" -> logDir(future).orElse(found);
            case "dir" -> new File(logDir(future).orElse(found), id.toString());
            case "logStartOffset" -> offset(ListOffsetsRequest.EARLIEST_TIMESTAMP);
            case "logEndOffset" -> offset(ListOffsetsRequest.LATEST_TIMESTAMP);
            default -> throw Observations.jvmOnly("UnifiedLog." + method);
        }));
    }

    private boolean isLeader() {
        return registration().filter(partition -> partition.leader == server.id).isPresent();
    }

    private Optional<PartitionRegistration> registration() {
        return Optional.ofNullable(server.metadata().recent().topics().getTopic(id.topic()))
            .map(topic -> topic.partitions().get(id.partition()))
            .filter(partition -> server.isBroker() && Replicas.contains(partition.replicas, server.id));
    }

    private Optional<String> logDir(boolean future) throws IOException {
        if (!server.isBroker()) {
            throw Observations.jvmOnly("the log of a stopped broker");
        }
        var request = new DescribeLogDirsRequestData();
        request.topics().add(new DescribeLogDirsRequestData.DescribableLogDirTopic().setTopic(id.topic())
            .setPartitions(List.of(id.partition())));
        return server.toBroker.ask(request, 4, DescribeLogDirsResponseData.class).results().stream()
            .filter(dir -> dir.topics().stream().flatMap(topic -> topic.partitions().stream())
                .anyMatch(partition -> partition.isFutureKey() == future))
            .map(dir -> dir.logDir()).findAny();
    }

    /** With the debugging replica ID, followers answer too, and the latest offset is the end of the log. */
    private long offset(long timestamp) throws IOException {
        var partition = new ListOffsetsRequestData.ListOffsetsPartition().setPartitionIndex(id.partition())
            .setTimestamp(timestamp);
        var topic = new ListOffsetsRequestData.ListOffsetsTopic().setName(id.topic()).setPartitions(List.of(partition));
        var request = new ListOffsetsRequestData().setReplicaId(ListOffsetsRequest.DEBUGGING_REPLICA_ID)
            .setTopics(List.of(topic));
        return server.toBroker.ask(request, 7, ListOffsetsResponseData.class)
            .topics().get(0).partitions().get(0).offset();
    }
}
