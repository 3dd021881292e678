package upstream;

import java.io.File;
import java.io.IOException;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Collectors;
import kafka.cluster.Partition;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.message.DescribeConfigsRequestData;
import org.apache.kafka.common.message.DescribeConfigsResponseData;
import org.apache.kafka.common.message.DescribeLogDirsRequestData;
import org.apache.kafka.common.message.DescribeLogDirsResponseData;
import org.apache.kafka.common.message.FetchRequestData;
import org.apache.kafka.common.message.FetchResponseData;
import org.apache.kafka.common.message.ListOffsetsRequestData;
import org.apache.kafka.common.message.ListOffsetsResponseData;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.requests.ListOffsetsRequest;
import org.apache.kafka.metadata.PartitionRegistration;
import org.apache.kafka.metadata.Replicas;
import org.apache.kafka.storage.internals.log.EpochEntry;
import org.apache.kafka.storage.internals.log.LogConfig;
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
            case "leaderReplicaIdOpt" -> registration().map(partition -> partition.leader);
            case "leaderIdIfLocal" -> isLeader() ? Optional.of(server.id) : Optional.empty();
            case "inSyncReplicaIds" -> Replicas.toList(registration().orElseThrow().isr);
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
            case "localLogStartOffset" -> offset(ListOffsetsRequest.EARLIEST_LOCAL_TIMESTAMP);
            case "logEndOffset" -> offset(ListOffsetsRequest.LATEST_TIMESTAMP);
            case "highWatermark" -> highWatermark();
            case "size" -> describe(future).orElseThrow().getValue();
            case "config" -> config();
            case "leaderEpochCache" -> Proxies.of(type, (getter, returnType, none) -> leaderEpochs(getter));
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
        return describe(future).map(Map.Entry::getKey);
    }

    /** The log's directory and size. */
    private Optional<Map.Entry<String, Long>> describe(boolean future) throws IOException {
        if (!server.isBroker()) {
            throw Observations.jvmOnly("the log of a stopped broker");
        }
        var request = new DescribeLogDirsRequestData();
        request.topics().add(new DescribeLogDirsRequestData.DescribableLogDirTopic().setTopic(id.topic())
            .setPartitions(List.of(id.partition())));
        return server.toBroker.ask(request, 4, DescribeLogDirsResponseData.class).results().stream()
            .flatMap(dir -> dir.topics().stream().flatMap(topic -> topic.partitions().stream())
                .filter(partition -> partition.isFutureKey() == future)
                .map(partition -> Map.entry(dir.logDir(), partition.partitionSize())))
            .findAny();
    }

    private long offset(long timestamp) throws IOException {
        return listOffset(timestamp).offset();
    }

    /** With the debugging replica ID, followers answer too, and the latest offset is the end of the log. */
    private ListOffsetsResponseData.ListOffsetsPartitionResponse listOffset(long timestamp) throws IOException {
        var partition = new ListOffsetsRequestData.ListOffsetsPartition().setPartitionIndex(id.partition())
            .setTimestamp(timestamp);
        var topic = new ListOffsetsRequestData.ListOffsetsTopic().setName(id.topic()).setPartitions(List.of(partition));
        var request = new ListOffsetsRequestData().setReplicaId(ListOffsetsRequest.DEBUGGING_REPLICA_ID)
            .setTopics(List.of(topic));
        return server.toBroker.ask(request, 8, ListOffsetsResponseData.class).topics().get(0).partitions().get(0);
    }

    /** Followers answer a consumer's fetch too, with their own high watermark. */
    private long highWatermark() throws IOException {
        var partition = new FetchRequestData.FetchPartition().setPartition(id.partition())
            .setFetchOffset(offset(ListOffsetsRequest.EARLIEST_LOCAL_TIMESTAMP));
        var topic = new FetchRequestData.FetchTopic().setTopic(id.topic()).setPartitions(List.of(partition));
        return server.toBroker.ask(new FetchRequestData().setTopics(List.of(topic)), 12, FetchResponseData.class)
            .responses().get(0).partitions().get(0).highWatermark();
    }

    private LogConfig config() throws IOException {
        var topic = new DescribeConfigsRequestData.DescribeConfigsResource().setResourceName(id.topic())
            .setResourceType(ConfigResource.Type.TOPIC.id()).setConfigurationKeys(null);
        var request = new DescribeConfigsRequestData().setResources(List.of(topic));
        var result = server.toBroker.ask(request, 4, DescribeConfigsResponseData.class).results().get(0);
        Errors.forCode(result.errorCode()).maybeThrow();
        return new LogConfig(result.configs().stream().filter(config -> config.value() != null)
            .collect(Collectors.toMap(config -> config.name(), config -> config.value())));
    }

    private Object leaderEpochs(String method) throws IOException {
        if (!method.equals("earliestEntry")) {
            throw Observations.jvmOnly("LeaderEpochFileCache." + method);
        }
        return Optional.of(listOffset(ListOffsetsRequest.EARLIEST_TIMESTAMP)).filter(start -> start.leaderEpoch() >= 0)
            .map(start -> new EpochEntry(start.leaderEpoch(), start.offset()));
    }
}
