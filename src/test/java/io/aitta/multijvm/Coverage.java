package io.aitta.multijvm;

import java.lang.management.ManagementFactory;
import java.util.Optional;
import java.util.concurrent.TimeUnit;

/** Extends the measurement of {@code mvn verify -Pcoverage} to the JVMs that tests start. */
final class Coverage {
    private static final int EXIT_LIMIT_SECONDS = 5;

    /** The option that has loaded JaCoCo into this JVM, if any. All JVMs with this option append to the same file. */
    static final Optional<String> AGENT = ManagementFactory.getRuntimeMXBean().getInputArguments().stream()
            .filter(option -> option.startsWith("-javaagent:") && option.contains("org.jacoco.agent"))
            .findFirst();

    private Coverage() {}

    /**
     * Makes a node save its coverage before it is killed. JaCoCo writes in a shutdown hook, so this sends SIGTERM. The
     * node need not exit in time: JaCoCo's hook does not wait for the node's own.
     */
    static void save(ClusterNode node) {
        if (AGENT.isPresent() && node.isAlive() && node.isForked()) {
            ProcessHandle.of(node.pid()).ifPresent(process -> {
                process.destroy();
                process.onExit()
                        .completeOnTimeout(process, EXIT_LIMIT_SECONDS, TimeUnit.SECONDS)
                        .join();
            });
        }
    }
}
