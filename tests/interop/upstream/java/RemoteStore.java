package upstream;

import com.fasterxml.jackson.core.JsonProcessingException;
import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.File;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Properties;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import org.apache.kafka.common.TopicIdPartition;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.record.internal.MemoryRecords;
import org.apache.kafka.common.utils.Utils;
import org.apache.kafka.server.log.remote.metadata.storage.serialization.RemoteLogMetadataSerde;
import org.apache.kafka.server.log.remote.storage.LocalTieredStorage;
import org.apache.kafka.server.log.remote.storage.LogSegmentData;
import org.apache.kafka.server.log.remote.storage.RemoteLogSegmentId;
import org.apache.kafka.server.log.remote.storage.RemoteLogSegmentMetadata;
import org.apache.kafka.server.log.remote.storage.RemoteLogSegmentMetadataUpdate;
import org.apache.kafka.server.log.remote.storage.RemoteLogSegmentState;
import org.apache.kafka.server.log.remote.storage.RemoteResourceNotFoundException;
import org.apache.kafka.server.log.remote.storage.RemoteStorageException;

/**
 * Stands in for the tiered storage plug-ins of Kafka's tests. The servers store their segments in a directory, in the
 * format of Aiven's plug-in. Each copy and deletion there is repeated on a LocalTieredStorage, which the tests watch.
 */
final class RemoteStore {
    private static final Path FOLDER = Path.of(System.getProperty("java.io.tmpdir"), "remote-store");
    private static final Path OBJECTS = FOLDER.resolve("objects");
    /** Only Kafka loads them. */
    private static final String PLUGIN_JARS = System.getenv().getOrDefault("TIERED_LIBS", "/unused");
    private static final String TEST_PLUGINS = "org.apache.kafka.server.log.remote.storage.";
    private static final String AIVEN = "io.aiven.kafka.tieredstorage.";
    private static final String STORAGE_MANAGER = "remote.log.storage.manager.";
    private static final String METADATA_MANAGER = "remote.log.metadata.manager.";
    private static final String MANIFEST = ".rsm-manifest";
    private static final ObjectMapper JSON = new ObjectMapper();

    private static final Map<Integer, LocalTieredStorage> PLUGINS = new HashMap<>();
    /** The segments that the plug-ins have, by the path of their objects without the suffix. */
    private static final Map<String, RemoteLogSegmentMetadata> SEGMENTS = new HashMap<>();

    private RemoteStore() { }

    /** Must run before the first case, because the test kit reports new threads as leaks. */
    static void watch() {
        Executors.newSingleThreadScheduledExecutor()
            .scheduleWithFixedDelay(RemoteStore::refresh, 0, 50, TimeUnit.MILLISECONDS);
    }

    /** Replaces a test plug-in. rookery and Kafka each ignore the keys that only the other needs. */
    static void configure(Server server, Properties properties) throws IOException {
        if (!List.of(TEST_PLUGINS + "LocalTieredStorage", TEST_PLUGINS + "NoOpRemoteStorageManager")
                .contains(properties.getProperty(STORAGE_MANAGER + "class.name", ""))) {
            return;
        }
        String prefix = properties.getProperty(STORAGE_MANAGER + "impl.prefix", "rsm.config.");
        properties.remove(prefix + LocalTieredStorage.STORAGE_DIR_CONFIG);
        properties.remove(prefix + LocalTieredStorage.DELETE_ON_CLOSE_CONFIG);
        properties.setProperty(STORAGE_MANAGER + "class.name", AIVEN + "RemoteStorageManager");
        properties.setProperty(STORAGE_MANAGER + "class.path", PLUGIN_JARS + "/*");
        properties.setProperty(prefix + "storage.backend.class", AIVEN + "storage.filesystem.FileSystemStorage");
        properties.setProperty(prefix + "storage.root", Files.createDirectories(OBJECTS).toString());
        properties.setProperty(prefix + "chunk.size", "65536");
        properties.setProperty("rookery.remote.topic.delete.delay.ms", "0");
        properties.setProperty("rookery.http.listeners", "localhost:" + RemoteFetches.metricsPort(server.id));
        if (properties.remove(METADATA_MANAGER + "class.name", TEST_PLUGINS + "NoOpRemoteLogMetadataManager")) {
            properties.setProperty(METADATA_MANAGER + "listener.name", server.config.interBrokerListenerName().value());
            for (String key : List.of("replication.factor", "min.isr", "num.partitions")) {
                properties.setProperty("rlmm.config.remote.log.metadata.topic." + key, "1");
            }
        }
    }

    /** The plug-in that reports a broker's copies and deletions. All plug-ins share one directory. */
    static synchronized LocalTieredStorage plugin(int broker) {
        return PLUGINS.computeIfAbsent(broker, id -> {
            LocalTieredStorage plugin = new LocalTieredStorage();
            plugin.configure(Map.of("node.id", id, LocalTieredStorage.STORAGE_DIR_CONFIG, FOLDER.toString()));
            return plugin;
        });
    }

    static synchronized int brokerWith(Object history) {
        return PLUGINS.values().stream().filter(plugin -> plugin.getHistory() == history).findAny().orElseThrow()
            .brokerId();
    }

    /** Brings the plug-ins up to date with the servers' directory. */
    static synchronized void refresh() {
        if (PLUGINS.isEmpty()) {
            return;
        }
        try {
            for (String file : filesIn(OBJECTS.toFile()).filter(name -> name.endsWith(MANIFEST)).sorted().toList()) {
                String stem = file.substring(0, file.length() - MANIFEST.length());
                if (!SEGMENTS.containsKey(stem)) {
                    repeatCopy(stem);
                }
            }
            for (String stem : List.copyOf(SEGMENTS.keySet())) {
                if (Stream.of(".log", ".indexes", MANIFEST).noneMatch(suffix -> new File(stem + suffix).exists())) {
                    repeatDeletion(stem);
                }
            }
        } catch (NoSuchFileException | JsonProcessingException | RemoteResourceNotFoundException e) {
            // A server is writing or deleting the file. The next round sees the result.
        } catch (IOException | RemoteStorageException | RuntimeException e) {
            Observations.SERVER_FAULTS.add("the remote store cannot be read: " + e);
        }
    }

    /** Empties the store once its servers have stopped. */
    static synchronized void reset() throws IOException {
        PLUGINS.clear();
        SEGMENTS.clear();
        Utils.delete(FOLDER.toFile());
    }

    /** The manifest is a segment's last object, and names the broker that has copied it. */
    private static void repeatCopy(String stem) throws IOException, RemoteStorageException {
        JsonNode described = JSON.readValue(Files.readAllBytes(Path.of(stem + MANIFEST)), JsonNode.class)
            .required("remoteLogSegmentMetadata");
        JsonNode id = described.required("remoteLogSegmentId");
        JsonNode partition = id.requiredAt("/topicIdPartition/topicPartition");
        var owner = new TopicIdPartition(Uuid.fromString(id.requiredAt("/topicIdPartition/topicId").asText()),
            partition.required("partition").asInt(), partition.required("topic").asText());
        Map<Integer, Long> epochs = new HashMap<>();
        described.required("segmentLeaderEpochs").properties()
            .forEach(epoch -> epochs.put(Integer.valueOf(epoch.getKey()), epoch.getValue().asLong()));
        Path records = Path.of(stem + ".log");
        var segment = new RemoteLogSegmentMetadata(
            new RemoteLogSegmentId(owner, Uuid.fromString(id.required("id").asText())),
            described.required("startOffset").asLong(), described.required("endOffset").asLong(),
            described.required("maxTimestampMs").asLong(), described.required("brokerId").asInt(),
            described.required("eventTimestampMs").asLong(), (int) Files.size(records), epochs);
        // The plug-in needs a file for each index, but no test reads them.
        Path indexes = Path.of(stem + ".indexes");
        plugin(segment.brokerId()).copyLogSegmentData(segment, new LogSegmentData(records, indexes, indexes,
            Optional.empty(), indexes, ByteBuffer.wrap(Files.readAllBytes(indexes))));
        SEGMENTS.put(stem, segment);
    }

    /** Does nothing until a broker has recorded in __remote_log_metadata that it has finished the deletion. */
    private static void repeatDeletion(String stem) throws IOException, RemoteStorageException {
        RemoteLogSegmentId id = SEGMENTS.get(stem).remoteLogSegmentId();
        RemoteLogMetadataSerde serde = new RemoteLogMetadataSerde();
        for (String file : Server.DIRECTORIES.stream().map(File::new).flatMap(RemoteStore::filesIn)
                .filter(name -> name.matches(".*/__remote_log_metadata-\\d+/\\d+\\.log")).toList()) {
            for (var record : MemoryRecords.readableRecords(ByteBuffer.wrap(Files.readAllBytes(Path.of(file))))
                    .records()) {
                if (serde.deserialize(Utils.toArray(record.value())) instanceof RemoteLogSegmentMetadataUpdate update
                        && update.state() == RemoteLogSegmentState.DELETE_SEGMENT_FINISHED
                        && update.remoteLogSegmentId().equals(id)) {
                    plugin(update.brokerId()).deleteLogSegmentData(SEGMENTS.remove(stem));
                    return;
                }
            }
        }
    }

    /** Unlike Files.walk, this allows files to disappear meanwhile. */
    private static Stream<String> filesIn(File file) {
        File[] children = file.listFiles();
        return children == null ? Stream.of(file.getPath()) : Stream.of(children).flatMap(RemoteStore::filesIn);
    }
}
