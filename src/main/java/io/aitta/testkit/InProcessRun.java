package io.aitta.testkit;

import io.aitta.node.AittaNode;
import io.aitta.node.Main;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;

/** Runs an {@link AittaNode} in the test's JVM. Like a process, the node starts in the background. */
final class InProcessRun implements NodeRun {
    /**
     * A node sizes its cache and its clients' memory as if it had the heap to itself. These are the sizes in a forked
     * node, so that several nodes fit into one heap. The limits of values and requests follow from the clients' memory.
     */
    private static final Map<String, String> SMALL_NODE =
            Map.of("aitta.store.row-cache", "32 MiB", "aitta.limits.memory", "64 MiB");

    /** Never completes if the node cannot start. */
    private final CompletableFuture<AittaNode> started = new CompletableFuture<>();

    private final CompletableFuture<Integer> exit;

    /** @param logFile gets the reason if the node exits by itself */
    InProcessRun(Map<String, String> settings, Path logFile) {
        var builder = AittaNode.builder();
        SMALL_NODE.forEach(builder::set);
        settings.forEach(builder::set);
        exit = CompletableFuture.supplyAsync(
                () -> run(builder, logFile), task -> new Thread(task, "aitta-testkit-node").start());
    }

    private int run(AittaNode.Builder builder, Path logFile) {
        try {
            var node = builder.start();
            started.complete(node);
            node.awaitStop();
            return 0;
        } catch (RuntimeException | Error failure) {
            return Main.report(failure, line -> append(line, logFile));
        }
    }

    private static void append(String line, Path logFile) {
        try {
            Files.write(logFile, List.of(line), StandardOpenOption.CREATE, StandardOpenOption.APPEND);
        } catch (IOException e) {
            throw new UncheckedIOException("'" + line + "' cannot be written to " + logFile, e);
        }
    }

    @Override
    public CompletableFuture<Integer> exit() {
        return exit;
    }

    @Override
    public void requestStop() {
        started.thenAccept(AittaNode::requestStop);
    }

    @Override
    public void kill() {
        started.thenAcceptAsync(AittaNode::abort, task -> new Thread(task, "aitta-testkit-kill").start());
    }
}
