package upstream;

import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.BufferedReader;
import java.io.File;
import java.io.IOException;
import java.io.InputStream;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.io.PrintWriter;
import java.io.StringWriter;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Stream;
import org.apache.kafka.common.utils.Utils;
import org.junit.platform.engine.FilterResult;
import org.junit.platform.engine.TestExecutionResult;
import org.junit.platform.engine.TestSource;
import org.junit.platform.engine.discovery.DiscoverySelectors;
import org.junit.platform.engine.support.descriptor.MethodSource;
import org.junit.platform.launcher.PostDiscoveryFilter;
import org.junit.platform.launcher.TestExecutionListener;
import org.junit.platform.launcher.TestIdentifier;
import org.junit.platform.launcher.core.LauncherDiscoveryRequestBuilder;
import org.junit.platform.launcher.core.LauncherFactory;

/**
 * Runs test classes with JUnit. Each line of input is a class and a pattern for its methods. For each, the runner
 * writes a line of JSON for every case, and then an empty line. The tests' own output goes to standard error.
 */
public final class Runner implements TestExecutionListener {
    private static final ObjectMapper JSON = new ObjectMapper();
    private static final Path FAILURES = Path.of(System.getProperty("seam.failures"));

    private final PrintStream results;
    private long startedMs = System.currentTimeMillis();
    private int launchesBefore;
    /** Whether the class started a cluster before the case began. */
    private boolean sharedCluster;

    private Runner(PrintStream results) {
        this.results = results;
    }

    public static void main(String[] args) throws IOException {
        var input = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        Runner runner = new Runner(System.out);
        System.setIn(InputStream.nullInputStream());
        System.setOut(System.err);
        RemoteStore.watch();
        for (String line = input.readLine(); line != null; line = input.readLine()) {
            runner.run(line.split(" ")[0], line.split(" ")[1]);
        }
        Runtime.getRuntime().halt(0); // tests leave threads behind
    }

    private void run(String className, String methods) {
        PostDiscoveryFilter filter = test -> FilterResult.includedIf(
            methodOf(test.getSource()).map(name -> name.matches(methods)).orElse(true));
        LauncherFactory.create().execute(LauncherDiscoveryRequestBuilder.request()
            .selectors(DiscoverySelectors.selectClass(className)).filters(filter)
            .configurationParameter("junit.jupiter.extensions.autodetection.enabled", "true")
            .configurationParameter("junit.jupiter.execution.timeout.default", "300s")
            .configurationParameter("junit.jupiter.params.displayname.default", "{argumentsWithNames}").build(), this);
        Seam.reset();
        cleanUp();
        results.println();
    }

    @Override
    public void executionStarted(TestIdentifier test) {
        if (test.isTest()) {
            System.err.println("=== " + test.getUniqueId());
            startedMs = System.currentTimeMillis();
            launchesBefore = Observations.LAUNCHES.get();
            sharedCluster = !Server.RUNNING.isEmpty();
        }
    }

    @Override
    public void executionSkipped(TestIdentifier test, String reason) {
        report(test, "disabled", null);
    }

    /** A class or a parameterized method is reported too, if it failed outside its cases. */
    @Override
    public void executionFinished(TestIdentifier test, TestExecutionResult result) {
        String status = switch (result.getStatus()) {
            case SUCCESSFUL -> "passed";
            case ABORTED -> "disabled";
            case FAILED -> "failed";
        };
        Server.RUNNING.forEach(Server::noteCrash);
        if (test.isTest() || status.equals("failed") || !Observations.SERVER_FAULTS.isEmpty()) {
            report(test, status, result.getThrowable().orElse(null));
        }
        if (test.isTest() && !sharedCluster && status.equals("failed")) {
            Seam.reset(); // a failed set-up leaves its servers running
        }
        cleanUp();
    }

    private void report(TestIdentifier test, String status, Throwable thrown) {
        String method = methodOf(test.getSource()).orElse("(class)");
        boolean keep = status.equals("failed") || !Observations.SERVER_FAULTS.isEmpty();
        try {
            results.println(JSON.writeValueAsString(Map.of(
                "method", method,
                "display_name", test.getDisplayName(),
                "status", status,
                "seconds", (System.currentTimeMillis() - startedMs) / 1000.0,
                "had_server", sharedCluster || Observations.LAUNCHES.get() > launchesBefore,
                "jvm_objects", Observations.JVM_OBJECTS,
                "jvm_settings", Observations.JVM_SETTINGS,
                "server_faults", Observations.SERVER_FAULTS,
                "message", thrown == null ? "" : thrown.toString(),
                "evidence", keep ? keepEvidence(method, thrown).toString() : "")));
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
        Observations.JVM_OBJECTS.clear();
        Observations.SERVER_FAULTS.clear();
    }

    /** Returns a new folder with the stack trace, and the servers' logs and properties. */
    private static Path keepEvidence(String method, Throwable thrown) throws IOException {
        Path folder = Files.createTempDirectory(FAILURES, method.replaceAll("\\W", "") + ".");
        if (thrown != null) {
            StringWriter trace = new StringWriter();
            thrown.printStackTrace(new PrintWriter(trace));
            Files.writeString(folder.resolve("trace"), trace.toString());
        }
        for (File file : Server.LOGS.toFile().listFiles()) {
            Files.copy(file.toPath(), folder.resolve(file.getName()));
        }
        return folder;
    }

    private static void cleanUp() {
        if (!Server.RUNNING.isEmpty()) {
            return;
        }
        try {
            for (File file : Stream.concat(Stream.of(Server.LOGS.toFile().listFiles()),
                    Server.DIRECTORIES.stream().map(File::new)).toList()) {
                Utils.delete(file);
            }
            RemoteStore.reset();
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
        Server.DIRECTORIES.clear();
        Observations.JVM_SETTINGS.clear();
    }

    private static Optional<String> methodOf(Optional<TestSource> source) {
        return source.filter(MethodSource.class::isInstance).map(found -> ((MethodSource) found).getMethodName());
    }
}
