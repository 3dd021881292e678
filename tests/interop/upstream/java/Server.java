package upstream;

import java.io.IOException;
import java.io.OutputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.Set;
import java.util.concurrent.Callable;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import kafka.server.KafkaConfig;
import kafka.server.SharedServer;
import org.apache.kafka.metadata.KRaftMetadataCache;
import org.apache.kafka.server.common.KRaftVersion;

/** A server process, in place of the broker, the controller or both that a test would run in its own JVM. */
final class Server {
    static final Set<Server> RUNNING = ConcurrentHashMap.newKeySet();
    /** The data directories of all servers so far. Some harnesses delete theirs only when the JVM exits. */
    static final Set<String> DIRECTORIES = ConcurrentHashMap.newKeySet();
    /** The folder for the servers' logs and properties. */
    static final Path LOGS = Path.of(System.getProperty("seam.logs"));

    private static final List<String> COMMAND = List.of(System.getProperty("seam.command").split("\n"));
    private static final int START_SECONDS = 90;
    private static final int STOP_SECONDS = 60;
    private static final int STATUS_OF_REFUSAL = 1;
    private static final int STATUS_AFTER_SIGTERM = 143;

    final SharedServer shared;
    final KafkaConfig config;
    final int id;
    final KRaftMetadataCache cache;
    /** The ports that the tests connect to, by listener name. */
    final Map<String, Integer> ports = new ConcurrentHashMap<>();
    final Connection toController = new Connection(this, true);
    final Connection toBroker = new Connection(this, false);

    private volatile boolean broker;
    private volatile boolean controller;
    private volatile boolean closing;
    /** Whether the process has listened or become ready. Until then, it may refuse its configuration. */
    private volatile boolean started;
    private volatile Process process;
    private boolean processHasBroker;
    private Path log;
    private Map<String, LoginProxy> proxies = Map.of();

    Server(SharedServer shared) {
        this.shared = shared;
        config = shared.brokerConfig();
        id = config.nodeId();
        cache = new KRaftMetadataCache(id, () -> KRaftVersion.KRAFT_VERSION_0);
    }

    MetadataReader metadata() {
        return MetadataReader.of(shared.clusterId());
    }

    /** Whether the test has started the broker, and has not stopped it. */
    boolean isBroker() {
        return broker;
    }

    boolean isController() {
        return controller;
    }

    boolean isAlive() {
        Process current = process;
        return current != null && current.isAlive();
    }

    String controllerListener() {
        return config.controllerListenerNames().get(0);
    }

    /** Returns the controller's port. A combined node's first process has both roles. */
    int startController() throws Exception {
        synchronized (this) {
            if (process == null) {
                launch(config.processRoles().size() == 2 && log == null);
            }
            controller = true;
        }
        LoginProxy proxy = proxies.get(controllerListener());
        int port = ports.get(controllerListener());
        await("listen", () -> isListening(proxy == null ? port : proxy.serverPort));
        return port;
    }

    void startBroker() throws Exception {
        synchronized (this) {
            if (!processHasBroker) {
                stop();
                launch(true);
            }
            broker = true;
        }
        await("become ready", () -> logLines().stream()
            .anyMatch(line -> line.contains("ready in ") || line.contains("Kafka Server started")));
        metadata().sync();
    }

    /** A process cannot give up one role, so a combined node is restarted as a controller. */
    synchronized void stopBroker() throws Exception {
        if (!broker) {
            return;
        }
        broker = false;
        if (controller && closing) {
            return;
        }
        stop();
        if (controller) {
            launch(false);
            startController();
            metadata().sync();
        }
    }

    synchronized void stopController() {
        if (controller && broker) {
            throw Observations.jvmOnly("a combined node without its controller");
        }
        if (controller) {
            stop();
        }
        controller = false;
    }

    /** Both roles are about to stop, so the controller need not be restarted in between. */
    void closing() {
        closing = true;
    }

    synchronized void awaitStop(boolean ofBroker) throws InterruptedException {
        while (ofBroker ? broker : controller) {
            wait(10);
        }
    }

    /** Records a fault if the process has ended by itself. */
    synchronized void noteCrash() {
        if (!isAlive()) {
            stop();
        }
    }

    void kill() {
        Process current = process;
        if (current != null) {
            current.destroyForcibly().onExit().join();
        }
        forgetProcess();
    }

    private void launch(boolean withBroker) throws Exception {
        ServerProperties settings = new ServerProperties(this, withBroker);
        Properties properties = settings.build();
        proxies = settings.proxies;
        if (log == null) {
            writeDirectoryIds();
        }
        String name = Observations.LAUNCHES.incrementAndGet() + "-node" + id;
        Path file = LOGS.resolve(name + ".properties");
        log = LOGS.resolve(name + ".log");
        try (OutputStream out = Files.newOutputStream(file)) {
            properties.store(out, null);
        }
        List<String> command = new ArrayList<>(COMMAND);
        command.add(file.toString());
        ProcessBuilder builder = new ProcessBuilder(command).redirectErrorStream(true).redirectOutput(log.toFile());
        passSecurityFiles(builder.environment());
        if (properties.containsKey("rookery.http.listeners")) {
            builder.environment().merge("KAFKA_OPTS", RemoteFetches.jmxOptions(id), String::concat);
        }
        // Until start() returns, the child holds this JVM's sockets, and with them the ports of other new servers.
        synchronized (Server.class) {
            process = builder.start();
        }
        processHasBroker = withBroker;
        started = false;
        RUNNING.add(this);
        DIRECTORIES.addAll(shared.metaPropsEnsemble().logDirProps().keySet());
    }

    /** The test kit gives its servers directory IDs in memory, and formats the directories with other IDs. */
    private void writeDirectoryIds() throws IOException {
        for (var directory : shared.metaPropsEnsemble().logDirProps().entrySet()) {
            Path file = Path.of(directory.getKey(), "meta.properties");
            var directoryId = directory.getValue().directoryId();
            if (Files.exists(file) && directoryId.isPresent()) {
                String line = "directory.id=" + directoryId.get();
                Files.writeString(file, Files.readString(file).replaceAll("directory\\.id=.*", line));
            }
        }
    }

    private static void passSecurityFiles(Map<String, String> environment) {
        StringBuilder options = new StringBuilder();
        for (String key : List.of("java.security.auth.login.config", "java.security.krb5.conf", SignedTokens.ALLOWED_URLS)) {
            if (System.getProperty(key) != null) {
                options.append(" -D").append(key).append('=').append(System.getProperty(key));
            }
        }
        environment.put("KAFKA_OPTS", options.toString());
        environment.compute("KRB5_CONFIG", (key, old) -> System.getProperty("java.security.krb5.conf"));
    }

    private void await(String what, Callable<Boolean> done) throws Exception {
        long deadline = System.nanoTime() + TimeUnit.SECONDS.toNanos(START_SECONDS);
        while (!done.call()) {
            if (!isAlive() || System.nanoTime() > deadline) {
                synchronized (this) {
                    if (isAlive()) {
                        Observations.SERVER_FAULTS.add("node " + id + " hung while it started");
                    }
                    noteCrash();
                    kill();
                    broker = false;
                    controller = false;
                }
                throw new RuntimeException("node " + id + " did not " + what + ": " + logLines().stream()
                    .filter(line -> line.contains("ERROR") || line.contains("FATAL")).limit(2).toList());
            }
            Thread.sleep(10);
        }
        started = true;
    }

    private List<String> logLines() throws IOException {
        return Files.readAllLines(log, StandardCharsets.ISO_8859_1);
    }

    /** Reads the kernel's socket tables instead of connecting, because some tests count connections. */
    private static boolean isListening(int port) throws IOException {
        String localPort = ":%04X ".formatted(port);
        for (Path table : List.of(Path.of("/proc/self/net/tcp"), Path.of("/proc/self/net/tcp6"))) {
            if (Files.exists(table) && Files.readAllLines(table).stream()
                    .anyMatch(line -> line.contains(localPort) && line.contains(":0000 0A "))) {
                return true;
            }
        }
        return false;
    }

    private void stop() {
        if (process == null) {
            return;
        }
        boolean interrupted = Thread.interrupted();
        try {
            boolean wasAlive = process.isAlive();
            process.destroy();
            if (!process.waitFor(STOP_SECONDS, TimeUnit.SECONDS)) {
                Observations.SERVER_FAULTS.add("node " + id + " did not stop after SIGTERM");
            } else if (!Set.of(0, STATUS_AFTER_SIGTERM).contains(process.exitValue())
                    && (started || process.exitValue() != STATUS_OF_REFUSAL)) {
                Observations.SERVER_FAULTS.add("node %d exited with status %d %s SIGTERM"
                    .formatted(id, process.exitValue(), wasAlive ? "after" : "before"));
            }
        } catch (InterruptedException e) {
            interrupted = true;
        }
        kill();
        if (interrupted) {
            Thread.currentThread().interrupt();
        }
    }

    private void forgetProcess() {
        process = null;
        processHasBroker = false;
        proxies.values().forEach(LoginProxy::close);
        toController.close();
        toBroker.close();
        RUNNING.remove(this);
        MetadataReader.release(shared.clusterId());
    }
}
