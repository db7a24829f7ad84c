package io.aitta.node;

import io.aitta.platform.config.ConfigException;
import io.aitta.platform.config.Logback;
import io.aitta.platform.config.ResourceUnavailableException;
import io.aitta.platform.config.ServeOptions;
import io.aitta.platform.config.Settings;
import io.aitta.storage.journal.JournalException;
import io.aitta.storage.rocksdb.StoreException;
import java.io.UncheckedIOException;
import java.util.HashMap;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;
import org.jline.utils.Signals;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Runs one node in this process. */
public final class Main {
    /** The node was told to stop. The exit statuses are the same as those of all commands. */
    private static final int DONE = 0;

    private static final int BAD_INPUT = 2;
    private static final int REJECTED = 3;

    private static final Set<String> LOG_FORMATS = Set.of("plain", "json");

    private static final Logger log = LoggerFactory.getLogger(Main.class);

    private Main() {}

    /**
     * Runs a node until the process is told to stop (SIGTERM, SIGINT), or until it cannot continue. SIGHUP reloads
     * the node's files. Errors are printed on standard error.
     *
     * @return the exit status: 0 if it was told to stop; 2 if a setting is invalid; 3 if the node was rejected or lacks
     *     something that it needs
     */
    public static int run(ServeOptions options) {
        var signalled = new CompletableFuture<Void>();
        var ended = new CompletableFuture<Void>();
        // For System.exit. The JVM exits once its shutdown hooks return, so
        // wait until the files are closed and the log is flushed.
        Runtime.getRuntime()
                .addShutdownHook(new Thread(
                        () -> {
                            signalled.complete(null);
                            ended.join();
                        },
                        "aitta-stop"));
        var started = new CompletableFuture<AittaNode>();
        Runnable stop = () -> signalled.complete(null);
        Runnable reload = () -> {
            // A signal's thread has no context class loader, with which the configuration library finds the defaults.
            Thread.currentThread().setContextClassLoader(Main.class.getClassLoader());
            started.thenAccept(node -> node.reload(() -> Settings.load(options)))
                    .exceptionally(failure -> {
                        log.error("Reloading the configuration failed with an unexpected error", failure);
                        return null;
                    });
        };
        Runnable restoreSignals = onSignals(Map.of("TERM", stop, "INT", stop, "HUP", reload));
        try {
            return run(options, started, signalled);
        } finally {
            try {
                Logback.flush();
            } finally {
                ended.complete(null);
                restoreSignals.run();
            }
        }
    }

    /**
     * Replaces the JVM's handlers, with which the exit status would be 128 plus the signal's number, however the node
     * stopped. Kubernetes and Docker show that as a failure.
     *
     * @return restores the previous handlers
     */
    private static Runnable onSignals(Map<String, Runnable> handlers) {
        var previous = new HashMap<String, Object>();
        handlers.forEach((signal, action) -> {
            Object handler = Signals.register(signal, action);
            if (handler == null) {
                log.warn(
                        "SIG{} will kill this node without a graceful shutdown, because the JVM runs with -Xrs",
                        signal);
            } else {
                previous.put(signal, handler);
            }
        });
        return () -> previous.forEach(Signals::unregister);
    }

    private static int run(
            ServeOptions options, CompletableFuture<AittaNode> started, CompletableFuture<Void> signalled) {
        try {
            checkLogFormat(System.getenv("AITTA_LOG_FORMAT"));
            var node = AittaNode.start(Settings.load(options), false);
            started.complete(node);
            signalled.thenRun(node::requestStop);
            node.awaitStop();
            return DONE;
        } catch (RuntimeException | Error failure) {
            // Uncaught, an error would kill only the current thread and leave the process hanging.
            return report(failure, System.err::println);
        }
    }

    /**
     * Reports why a node has not started, or has stopped by itself.
     *
     * @param out gets the line for the operator
     * @return the exit status, as {@link #run} describes it
     */
    public static int report(Throwable failure, Consumer<String> out) {
        boolean isRejected = failure instanceof ResourceUnavailableException
                || failure instanceof JournalException
                || failure instanceof StoreException
                || failure instanceof IllegalStateException
                || failure instanceof UncheckedIOException;
        if (isRejected
                || failure instanceof ConfigException
                || failure instanceof com.typesafe.config.ConfigException) {
            log.debug("The node exits", failure);
            out.accept("aitta: " + failure.getMessage());
            return isRejected ? REJECTED : BAD_INPUT;
        }
        log.error("The node has failed with an unexpected error", failure);
        out.accept("aitta: the node cannot run: " + failure);
        return REJECTED;
    }

    /**
     * Rejects an unknown value of AITTA_LOG_FORMAT. Otherwise aitta-logback.xml, which reads the variable too, would
     * log nothing.
     */
    static void checkLogFormat(@Nullable String format) {
        if (format != null && !LOG_FORMATS.contains(format)) {
            throw new ConfigException(
                    "AITTA_LOG_FORMAT is '" + format + "' in the environment; it can be plain (the default) or json");
        }
    }
}
