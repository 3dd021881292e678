package upstream;

import java.io.File;
import java.io.IOException;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.acl.AclBinding;
import org.apache.kafka.common.acl.AclBindingFilter;
import org.apache.kafka.common.internals.Plugin;
import org.apache.kafka.common.message.CreateAclsRequestData;
import org.apache.kafka.common.message.CreateAclsResponseData;
import org.apache.kafka.common.message.DeleteAclsRequestData;
import org.apache.kafka.common.message.DeleteAclsResponseData;
import org.apache.kafka.common.network.ListenerName;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.requests.ApiError;
import org.apache.kafka.common.requests.CreateAclsRequest;
import org.apache.kafka.common.requests.DeleteAclsRequest;
import org.apache.kafka.common.requests.DeleteAclsResponse;
import org.apache.kafka.common.utils.Utils;
import org.apache.kafka.controller.ResultOrError;
import org.apache.kafka.coordinator.group.Group;
import org.apache.kafka.image.MetadataImage;
import org.apache.kafka.metadata.BrokerState;
import org.apache.kafka.raft.LogOffsetMetadata;
import org.apache.kafka.server.authorizer.AclCreateResult;
import org.apache.kafka.server.authorizer.AclDeleteResult;
import org.apache.kafka.server.authorizer.Authorizer;
import org.apache.kafka.server.log.remote.storage.RemoteLogManager;
import org.apache.kafka.test.TestUtils;

/**
 * Answers what tests ask of the objects inside a server, from the metadata log or with a request. A call is named by
 * its path from the server, such as "logManager.getLog". Any call that is not listed marks the case as JVM-only.
 */
final class ServerObjects {
    private final Server server;

    ServerObjects(Server server) {
        this.server = server;
    }

    Object answer(String path, Class<?> type, Object[] args) throws Exception {
        return Proxies.convert(switch (path) {
            case "socketServer", "raftManager", "raftManager.raftLog", "raftManager.client", "loader", "controller",
                "groupCoordinator", "transactionCoordinator", "shareCoordinator", "dataPlaneRequestProcessor",
                "lifecycleManager", "replicaManager", "logManager", "tokenCache" -> member(path, type);
            case "replicaManager.logManager" -> member("logManager", type);

            case "isShutdown" -> !server.isBroker();
            case "brokerState", "lifecycleManager.state" -> brokerState();
            case "lifecycleManager.brokerEpoch" -> image().cluster().brokerEpoch(server.id);
            case "boundPort", "socketServer.boundPort" -> port((ListenerName) args[0]);
            case "socketServer.config", "dataPlaneRequestProcessor.config" -> server.config;
            case "dataPlaneRequestProcessor.brokerId", "replicaManager.localBrokerId" -> server.id;

            case "metadataCache", "dataPlaneRequestProcessor.metadataCache", "replicaManager.metadataCache" ->
                server.cache;
            case "raftManager.raftLog.endOffset" -> new LogOffsetMetadata(image().offset() + 1);
            case "loader.lastAppliedOffset" -> image().offset();
            case "raftManager.client.leaderAndEpoch" -> server.metadata().leaderAndEpoch();
            case "controller.isActive" -> activeEpoch() >= 0;
            case "controller.curClaimEpoch" -> activeEpoch();
            case "controller.waitForReadyBrokers" -> awaitUnfenced((Integer) args[0]);
            case "controller.findAllTopicIds" -> done(new HashMap<>(image().topics().topicNameToIdView()));
            case "controller.findTopicIds" -> find(image().topics().topicNameToIdView(), (Collection<?>) args[1]);
            case "controller.findTopicNames" -> find(image().topics().topicIdToNameView(), (Collection<?>) args[1]);

            case "dataPlaneRequestProcessor.isConsumerGroupProtocolEnabled" ->
                server.config.groupCoordinatorRebalanceProtocols().contains(Group.GroupType.CONSUMER)
                    && image().features().finalizedVersions().getOrDefault("group.version", (short) 0) > 0;
            case "groupCoordinator.partitionFor" ->
                Utils.abs(args[0].hashCode()) % server.config.groupCoordinatorConfig().offsetsTopicPartitions();
            // Tests create the internal topics themselves, with these configs.
            case "groupCoordinator.groupMetadataTopicConfigs" -> topicConfigs(type, "cleanup.policy", "compact",
                "compression.type", "producer", "segment.bytes", setting("offsets.topic.segment.bytes"));
            case "transactionCoordinator.transactionStateTopicConfigs" -> topicConfigs(type, "cleanup.policy",
                "compact", "compression.type", "uncompressed", "unclean.leader.election.enable", "false",
                "min.insync.replicas", setting("transaction.state.log.min.isr"));
            case "shareCoordinator.shareGroupStateTopicConfigs" -> topicConfigs(type, "cleanup.policy", "delete",
                "retention.ms", "-1", "compression.type", "producer",
                "min.insync.replicas", setting("share.coordinator.state.topic.min.isr"));

            case "logManager.liveLogDirs" -> server.config.logDirs().stream().map(File::new).toList();
            case "logManager.getLog" -> replica(args[0]).log(args.length > 1 && (Boolean) args[1]);
            case "replicaManager.localLog", "replicaManager.getLog" -> replica(args[0]).log(false);
            case "replicaManager.localLogOrException" -> replica(args[0]).log(false).orElseThrow();
            case "replicaManager.onlinePartition" -> replica(args[0]).partition();
            case "replicaManager.getPartitionOrException" -> replica(args[0]).partition().orElseThrow();

            case "remoteLogManagerOpt" -> Optional.of(member("remoteLogManager", RemoteLogManager.class))
                .filter(manager -> server.config.remoteLogManagerConfig().isRemoteStorageSystemEnabled());
            case "remoteLogManager.storageManager" -> RemoteStore.plugin(server.id);

            case "tokenCache.tokens" ->
                image().delegationTokens().tokens().values().stream().map(token -> token.tokenInformation()).toList();
            case "authorizerPlugin", "dataPlaneRequestProcessor.authorizerPlugin" -> authorizer();
            case "authorizer.acls" -> image().acls().acls().values().stream().map(acl -> acl.toBinding())
                .filter(((AclBindingFilter) args[0])::matches).toList();
            case "authorizer.createAcls" -> createAcls((List<?>) args[1]);
            case "authorizer.deleteAcls" -> deleteAcls((List<?>) args[1]);

            default -> throw Observations.jvmOnly(path);
        }, type);
    }

    private Object member(String path, Class<?> type) {
        return Proxies.of(type, (method, returnType, args) -> answer(path + "." + method, returnType, args));
    }

    private MetadataImage image() {
        return server.metadata().sync();
    }

    private Replica replica(Object partition) {
        return new Replica(server, (TopicPartition) partition);
    }

    /** In Kafka, a broker that has stopped remains in the state SHUTTING_DOWN. */
    private BrokerState brokerState() {
        if (server.isBroker() && server.isAlive()) {
            return BrokerState.RUNNING;
        }
        return server.ports.containsKey(server.config.interBrokerListenerName().value())
            ? BrokerState.SHUTTING_DOWN : BrokerState.NOT_RUNNING;
    }

    private String setting(String key) {
        return server.config.values().get(key).toString();
    }

    private int port(ListenerName listener) {
        return Optional.ofNullable(server.ports.get(listener.value()))
            .orElseThrow(() -> new KafkaException("node " + server.id + " has no port for " + listener));
    }

    /** The quorum's epoch if this server is the active controller, and otherwise -1. */
    private int activeEpoch() {
        var quorum = server.metadata().leaderAndEpoch();
        return server.isController() && quorum.isLeader(server.id) ? quorum.epoch() : -1;
    }

    private CompletableFuture<Void> awaitUnfenced(int brokers) throws InterruptedException {
        TestUtils.waitForCondition(
            () -> image().cluster().brokers().values().stream().filter(broker -> !broker.fenced()).count() >= brokers,
            60_000, "fewer than " + brokers + " brokers are unfenced");
        return done(null);
    }

    private static Object find(Map<?, ?> topics, Collection<?> keys) {
        Map<Object, Object> found = new HashMap<>();
        for (Object key : keys) {
            found.put(key, topics.containsKey(key) ? ResultOrError.of(topics.get(key))
                : ResultOrError.of(new ApiError(Errors.UNKNOWN_TOPIC_OR_PARTITION)));
        }
        return done(found);
    }

    private static Object topicConfigs(Class<?> type, String... pairs) {
        Map<Object, Object> configs = type == Map.class ? new HashMap<>() : new java.util.Properties();
        for (int i = 0; i < pairs.length; i += 2) {
            configs.put(pairs[i], pairs[i + 1]);
        }
        return configs;
    }

    private Optional<Plugin<Object>> authorizer() {
        return server.config.originals().getOrDefault("authorizer.class.name", "").toString().isEmpty()
            ? Optional.empty() : Optional.of(Plugin.wrapInstance(member("authorizer", Authorizer.class), null, "acls"));
    }

    private Object createAcls(List<?> bindings) throws IOException {
        var request = new CreateAclsRequestData().setCreations(
            bindings.stream().map(binding -> CreateAclsRequest.aclCreation((AclBinding) binding)).toList());
        return server.metadata().toLeader().ask(request, 3, CreateAclsResponseData.class).results().stream()
            .map(result -> done(result.errorCode() == 0
                ? AclCreateResult.SUCCESS : new AclCreateResult(Errors.forCode(result.errorCode()).exception())))
            .toList();
    }

    private Object deleteAcls(List<?> filters) throws IOException {
        var request = new DeleteAclsRequestData().setFilters(
            filters.stream().map(filter -> DeleteAclsRequest.deleteAclsFilter((AclBindingFilter) filter)).toList());
        return server.metadata().toLeader().ask(request, 3, DeleteAclsResponseData.class).filterResults().stream()
            .map(result -> done(result.errorCode() != 0
                ? new AclDeleteResult(Errors.forCode(result.errorCode()).exception())
                : new AclDeleteResult(result.matchingAcls().stream().map(DeleteAclsResponse::aclBinding)
                    .map(AclDeleteResult.AclBindingDeleteResult::new).toList())))
            .toList();
    }

    private static <T> CompletableFuture<T> done(T value) {
        return CompletableFuture.completedFuture(value);
    }
}
