package io.aitta;

import ch.qos.logback.classic.LoggerContext;
import io.aitta.config.ConfigException;
import io.aitta.config.DataDirectory;
import io.aitta.config.NotAvailableException;
import io.aitta.config.ServeOptions;
import io.aitta.config.Settings;
import io.aitta.journal.JournalException;
import io.aitta.store.StoreException;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.util.Set;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicReference;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Runs one node in this process. */
public final class Main {
    /** The node was told to stop. The exit statuses are the same as those of all commands. */
    private static final int DONE = 0;

    private static final int BAD_INPUT = 2;
    private static final int REFUSED = 3;

    private static final Set<String> LOG_FORMATS = Set.of("plain", "json");

    private static final Logger log = LoggerFactory.getLogger(Main.class);

    private Main() {}

    /**
     * Runs a node until the process is told to stop (SIGTERM, SIGINT), or until it cannot continue. Errors are printed
     * on standard error.
     *
     * @return the exit status: 0 if it was told to stop; 2 if a setting is wrong; 3 if the node was refused or lacks
     *     something that it needs
     */
    public static int run(ServeOptions options) {
        var ended = new CountDownLatch(1);
        try {
            return run(options, ended);
        } finally {
            // Writes what is still in the log's queue.
            ((LoggerContext) LoggerFactory.getILoggerFactory()).stop();
            ended.countDown();
        }
    }

    private static int run(ServeOptions options, CountDownLatch ended) {
        try {
            checkLogFormat(System.getenv("AITTA_LOG_FORMAT"));
            var settings = Settings.load(options);
            try (var directory = DataDirectory.open(
                    settings.node().dataDir(), settings.node().id())) {
                return serve(settings, directory, ended);
            }
        } catch (NotAvailableException refused) {
            return fail(REFUSED, refused);
        } catch (ConfigException | com.typesafe.config.ConfigException wrong) {
            return fail(BAD_INPUT, wrong);
        } catch (JournalException
                | StoreException
                | IllegalStateException
                | IOException
                | UncheckedIOException refused) {
            return fail(REFUSED, refused);
        } catch (RuntimeException | Error unforeseen) {
            // If this were not caught, only this thread would end, and the process would stay without doing anything.
            log.error("The node has failed with an unexpected error", unforeseen);
            System.err.println("aitta: the node cannot run: " + unforeseen);
            return REFUSED;
        }
    }

    /** Refuses an unknown value of AITTA_LOG_FORMAT. Otherwise logback.xml, which reads the variable too, would log nothing. */
    static void checkLogFormat(String format) {
        if (format != null && !LOG_FORMATS.contains(format)) {
            throw new ConfigException(
                    "AITTA_LOG_FORMAT is '" + format + "' in the environment; it can be plain (the default) or json");
        }
    }

    private static int fail(int status, Exception cause) {
        log.debug("The node ends", cause);
        System.err.println("aitta: " + cause.getMessage());
        return status;
    }

    /**
     * Runs the node. It is started again if the other nodes have removed it, because it was paused or cut off, or if a part of it
     * has failed.
     *
     * @param ended the shutdown hook waits for this, so that the process does not end too early
     */
    private static int serve(Settings settings, DataDirectory directory, CountDownLatch ended) {
        var told = new AtomicBoolean();
        var running = new AtomicReference<Node>();
        var hook = new Thread(() -> stopByHook(told, running, ended), "aitta-stop");
        Runtime.getRuntime().addShutdownHook(hook);
        try {
            while (true) {
                try (var node = Node.start(settings, directory)) {
                    running.set(node);
                    if (told.get()) {
                        // The process was told to stop while the node was starting.
                        node.stop();
                    }
                    var end = node.awaitEnd();
                    if (end instanceof Node.End.Rejected rejected) {
                        throw new IllegalStateException(rejected.message());
                    }
                    if (end instanceof Node.End.Stopped) {
                        return DONE;
                    }
                    log.warn("This node starts again, because {}", ((Node.End.Restart) end).why());
                }
            }
        } finally {
            running.set(null);
            removeHook(hook);
        }
    }

    private static void stopByHook(AtomicBoolean told, AtomicReference<Node> running, CountDownLatch ended) {
        told.set(true);
        var node = running.get();
        if (node != null) {
            node.stop();
        }
        try {
            // The process ends when this hook has ended, so the hook waits until store and journal are closed and the
            // log is written.
            ended.await();
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }

    private static void removeHook(Thread hook) {
        try {
            Runtime.getRuntime().removeShutdownHook(hook);
        } catch (IllegalStateException alreadyStopping) {
            log.debug("The process is already stopping, so its shutdown hook cannot be removed");
        }
    }
}
