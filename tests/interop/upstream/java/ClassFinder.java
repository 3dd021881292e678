package upstream;

import java.io.IOException;
import java.util.Collection;
import java.util.List;
import java.util.jar.JarEntry;
import java.util.jar.JarFile;
import javassist.ClassPool;
import javassist.CtClass;
import javassist.Modifier;
import javassist.NotFoundException;

/** ClassFinder JAR: prints the test classes that start a cluster, themselves or through a superclass. */
public final class ClassFinder {
    private static final List<String> CLUSTER = List.of("common/test/api/ClusterTest", "common/test/api/ClusterTemplate",
        "KafkaClusterTestKit", "EmbeddedKafkaCluster", "EmbeddedConnect", "kafka/server/QuorumTestHarness");
    private static final List<String> TEST = List.of("jupiter/api/Test;", "ParameterizedTest;",
        "common/test/api/ClusterTest", "common/test/api/ClusterTemplate");

    private ClassFinder() { }

    public static void main(String[] args) throws IOException, NotFoundException {
        try (JarFile jar = new JarFile(args[0])) {
            for (String file : jar.stream().map(JarEntry::getName).sorted().toList()) {
                if (!file.matches("[^$]*(\\$\\w+Test)?\\.class")) { // top-level classes, and nested ones named *Test
                    continue;
                }
                CtClass type = ClassPool.getDefault().get(file.replace(".class", "").replace('/', '.'));
                if (!Modifier.isAbstract(type.getModifiers()) && mentions(type, CLUSTER) && mentions(type, TEST)) {
                    System.out.println(type.getName());
                }
            }
        }
    }

    private static boolean mentions(CtClass type, Collection<String> names) throws IOException {
        if (type == null || !type.getName().contains("kafka")) {
            return false;
        }
        try (var file = ClassFinder.class.getResourceAsStream("/" + type.getName().replace('.', '/') + ".class")) {
            String bytes = new String(file.readAllBytes(), java.nio.charset.StandardCharsets.ISO_8859_1);
            return names.stream().anyMatch(bytes::contains)
                || mentions(ClassPool.getDefault().getOrNull(type.getClassFile2().getSuperclass()), names);
        }
    }
}
