package upstream;

import java.util.Set;
import java.util.concurrent.ConcurrentSkipListSet;
import java.util.concurrent.atomic.AtomicInteger;

/** What the seam has seen during the current case. The runner reports it with the case's result. */
final class Observations {
    /** An Error, so that the tests' retry loops do not catch it. */
    static final class JvmOnlyError extends Error {
        private static final long serialVersionUID = 1;

        private JvmOnlyError(String what) {
            super("only a server in the test's JVM has this: " + what);
        }
    }

    /** Objects and metrics that the case asked for, and that only a server in its JVM has. */
    static final Set<String> JVM_OBJECTS = new ConcurrentSkipListSet<>();
    /** Settings of the running servers that work only in the test's JVM. They can outlast a case. */
    static final Set<String> JVM_SETTINGS = new ConcurrentSkipListSet<>();
    /** Servers that crashed or hung. Such a case fails, whatever JUnit says. */
    static final Set<String> SERVER_FAULTS = new ConcurrentSkipListSet<>();
    static final AtomicInteger LAUNCHES = new AtomicInteger();

    private Observations() { }

    static JvmOnlyError jvmOnly(String what) {
        JVM_OBJECTS.add(what);
        return new JvmOnlyError(what);
    }
}
