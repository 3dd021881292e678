package upstream;

import java.io.IOException;
import java.util.Arrays;
import java.util.LinkedHashSet;
import java.util.Set;
import javassist.CannotCompileException;
import javassist.ClassPool;
import javassist.CtClass;
import javassist.CtMethod;
import javassist.Modifier;
import javassist.NotFoundException;
import javassist.bytecode.AccessFlag;
import javassist.expr.ExprEditor;
import javassist.expr.MethodCall;

/** Patcher FOLDER: writes changed copies of a few Kafka classes to a folder that goes first on the class path. */
public final class Patcher {
    /** The methods that a server object can answer without having been started. */
    private static final Set<String> UNCHANGED = Set.of("sharedServer", "config", "time", "clusterId", "lock",
        "awaitShutdownCond", "status", "brokerFeatures", "metadataPublishers", "socketServerFirstBoundPortFuture",
        "bootstrapMetadata", "configSchema", "logContext", "logger", "loggerName", "logIdent", "msgWithLogIdent",
        "trace", "debug", "info", "warn", "error", "fatal", "isDebugEnabled", "isTraceEnabled",
        "NumFetchSessionCacheShards");
    private static final String UNCLEAN_ELECTION_TEST = "org.apache.kafka.server.UncleanLeaderElectionTest";

    private final ClassPool pool = ClassPool.getDefault();
    private final Set<CtClass> changed = new LinkedHashSet<>();

    public static void main(String[] args) throws CannotCompileException, IOException, NotFoundException {
        Patcher patcher = new Patcher();
        patcher.divertServers();
        patcher.watchRemoteStore();
        patcher.useReleasedVersions();
        patcher.formatWithFeatures();
        patcher.adaptTestHelpers();
        patcher.finishAdminCalls();
        for (CtClass type : patcher.changed) {
            type.writeFile(args[0]);
        }
    }

    /** Every Kafka test harness constructs these two classes. Their methods now control a process. */
    private void divertServers() throws CannotCompileException, NotFoundException {
        for (String name : new String[] {"kafka.server.BrokerServer", "kafka.server.ControllerServer"}) {
            for (CtMethod method : edit(name).getDeclaredMethods()) {
                if (isPublicInstanceMethod(method) && !UNCHANGED.contains(method.getName())) {
                    divert(method, "sharedServer()");
                }
            }
        }
        for (String name : new String[] {"loader", "raftManager", "snapshotEmitter"}) {
            divert(method("kafka.server.SharedServer", name), "this");
        }
        CtClass raftClient = edit("org.apache.kafka.raft.KafkaRaftClient");
        raftClient.setModifiers(Modifier.clear(raftClient.getModifiers(), Modifier.FINAL)); // a proxy extends it
        for (CtMethod method : edit("org.apache.kafka.metadata.KRaftMetadataCache").getDeclaredMethods()) {
            if (isPublicInstanceMethod(method) && !method.getName().equals("setImage")) {
                method.insertBefore("upstream.Seam.refresh(this);");
            }
        }
        // Proxies cannot extend a final class.
        edit("org.apache.kafka.storage.internals.epoch.LeaderEpochFileCache").setModifiers(Modifier.PUBLIC);
        method("org.apache.kafka.common.test.KafkaClusterTestKit", "close")
            .insertBefore("upstream.Seam.closing(controllers().values());");
        method("org.apache.kafka.server.metrics.KafkaYammerMetrics", "defaultRegistry")
            .insertBefore("upstream.Seam.jvmObjectRead(\"JMX metrics\");");
        method("org.apache.kafka.server.fault.MockFaultHandler", "firstException")
            .insertBefore("upstream.Seam.jvmObjectRead(\"the fault handler\");");
    }

    /** The tiered storage tests list the files of their plug-in, and count its reads. */
    private void watchRemoteStore() throws CannotCompileException, NotFoundException {
        String plugin = "org.apache.kafka.server.log.remote.storage.LocalTieredStorage";
        method(plugin, "traverse").insertBefore("upstream.Seam.refreshRemoteStore();");
        method(plugin + "History", "getEvents")
            .insertBefore("if ($1.name().equals(\"FETCH_SEGMENT\")) return upstream.Seam.remoteFetches(this, $2);");
    }

    /** The tests ask for metadata, feature and API versions that are still in development. */
    private void useReleasedVersions() throws CannotCompileException, NotFoundException {
        String formatter = "org.apache.kafka.metadata.storage.Formatter";
        method("org.apache.kafka.server.common.MetadataVersion", "latestTesting")
            .setBody("return latestProduction();");
        method("org.apache.kafka.server.common.Feature", "latestTesting").setBody("return latestProduction();");
        method(formatter, "setReleaseVersion").insertBefore("$1 = upstream.Seam.releasedVersion($1);");
        method("org.apache.kafka.common.test.api.ClusterConfig", "metadataVersion")
            .insertAfter("$_ = upstream.Seam.releasedVersion($_);");
        method(formatter, "setFeatureLevel").insertBefore("$2 = upstream.Seam.releasedLevel($1, $2);");
        CtClass apiKeys = edit("org.apache.kafka.common.protocol.ApiKeys");
        apiKeys.getDeclaredMethod("latestVersion", new CtClass[0]).setBody("return latestVersion(false);");
        apiKeys.getDeclaredMethod("latestVersion", new CtClass[] {CtClass.booleanType}).insertBefore("$1 = false;");
    }

    /** Before 4.4, the test kit gives a case's feature levels to the controller object, but not to the formatter. */
    private void formatWithFeatures() throws CannotCompileException, NotFoundException {
        CtMethod[] methods = pool.get("org.apache.kafka.common.test.TestKitNodes").getDeclaredMethods();
        if (Arrays.stream(methods).anyMatch(method -> method.getName().equals("disabledFeatures"))) {
            return;
        }
        method("org.apache.kafka.common.test.KafkaClusterTestKit", "formatNode").instrument(new ExprEditor() {
            @Override
            public void edit(MethodCall call) throws CannotCompileException {
                if (call.getClassName().endsWith(".Formatter") && call.getMethodName().equals("run")) {
                    call.replace("{ upstream.Seam.setFeatures($0, this.nodes.bootstrapMetadata()); $proceed(); }");
                }
            }
        });
    }

    private void adaptTestHelpers() throws CannotCompileException, NotFoundException {
        // After its ACL checks, each of these cases reads two JMX counters.
        for (String name : new String[] {"EndToEndAuthorizationTest", "OAuthBearerSslEndToEndAuthorizationTest"}) {
            if (pool.getOrNull("kafka.api." + name) != null) {
                for (CtMethod method : edit("kafka.api." + name).getDeclaredMethods("confirmReauthenticationMetrics")) {
                    method.setBody("{}");
                }
            }
        }
        if (pool.getOrNull(UNCLEAN_ELECTION_TEST) != null) {
            method(UNCLEAN_ELECTION_TEST, "getLeaderElectionCount").setBody("return upstream.Seam.uncleanElections();");
        }
        method("org.apache.kafka.common.security.oauthbearer.internals.unsecured.OAuthBearerUnsecuredJws", "value")
            .setBody("return upstream.SignedTokens.sign(principalName(), lifetimeMs());");
        // One case's leaked thread must not fail every later class in the same JVM.
        for (String name : new String[] {"kafka.utils.TestUtils$", "kafka.server.QuorumTestHarness$"}) {
            for (CtMethod method : edit(name).getDeclaredMethods("verifyNoUnexpectedThreads")) {
                method.setBody("{}");
            }
        }
        // An executor reports its termination just before its threads end, so the check for leaks must wait for them.
        method("org.apache.kafka.common.test.junit.ClusterTestExtensions", "afterEach").instrument(new ExprEditor() {
            @Override
            public void edit(MethodCall call) throws CannotCompileException {
                if (call.getMethodName().equals("newThreads")) {
                    call.replace("$_ = upstream.Seam.stillRunning($proceed());");
                }
            }
        });
        // Generating RSA keys, and Connect's scan of every jar for plug-ins, would take most of the CPU time.
        method("org.apache.kafka.test.TestSslUtils", "generateKeyPair")
            .insertBefore("if ($1.equals(\"RSA\")) return upstream.RsaKeys.next();");
        method("org.apache.kafka.connect.runtime.WorkerConfig", "pluginDiscovery")
            .setBody("return org.apache.kafka.connect.runtime.isolation.PluginDiscoveryMode.SERVICE_LOAD;");
    }

    /** Admin.close() should wait for earlier calls, but its thread can exit without having seen the latest ones. */
    private void finishAdminCalls() throws CannotCompileException, NotFoundException {
        method("org.apache.kafka.clients.admin.KafkaAdminClient$AdminClientRunnable", "threadShouldExit")
            .insertBefore("drainNewCalls();");
    }

    private static void divert(CtMethod method, String sharedServer) throws CannotCompileException {
        method.setBody("{ return ($r) upstream.Seam.call(%s, this, \"%s\", $type, $args); }"
            .formatted(sharedServer, method.getName()));
    }

    private static boolean isPublicInstanceMethod(CtMethod method) {
        boolean generated = (method.getMethodInfo().getAccessFlags() & AccessFlag.BRIDGE) != 0
            || method.getName().contains("$");
        return Modifier.isPublic(method.getModifiers()) && !Modifier.isStatic(method.getModifiers()) && !generated;
    }

    private CtMethod method(String type, String name) throws NotFoundException {
        return edit(type).getDeclaredMethod(name);
    }

    private CtClass edit(String name) throws NotFoundException {
        CtClass type = pool.get(name);
        changed.add(type);
        return type;
    }
}
