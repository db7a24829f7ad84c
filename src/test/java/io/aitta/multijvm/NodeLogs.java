package io.aitta.multijvm;

import ch.qos.logback.classic.Level;
import ch.qos.logback.classic.Logger;
import ch.qos.logback.classic.LoggerContext;
import ch.qos.logback.classic.turbo.TurboFilter;
import ch.qos.logback.core.spi.FilterReply;
import com.google.common.base.Throwables;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.time.LocalTime;
import org.slf4j.LoggerFactory;
import org.slf4j.Marker;
import org.slf4j.helpers.MessageFormatter;

/**
 * Gives each node in this JVM a log file, with the content that {@code multijvm-logback.xml} gives a forked node. A line
 * belongs to the node whose start has created the logging thread, directly or through other threads.
 */
final class NodeLogs extends TurboFilter {
    private static final InheritableThreadLocal<Path> FILE = new InheritableThreadLocal<>();

    static {
        ((LoggerContext) LoggerFactory.getILoggerFactory()).addTurboFilter(new NodeLogs());
    }

    private NodeLogs() {}

    /** Sends the log of all threads that {@code start} creates to a file. */
    static void into(Path file, Runnable start) {
        try {
            Files.createDirectories(file.getParent());
            Files.writeString(file, "", StandardOpenOption.CREATE, StandardOpenOption.APPEND);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
        FILE.set(file);
        try {
            start.run();
        } finally {
            FILE.remove();
        }
    }

    /** @param format null if the caller only asks whether the level is enabled */
    @Override
    public FilterReply decide(
            Marker marker, Logger logger, Level level, String format, Object[] arguments, Throwable thrown) {
        var file = level.isGreaterOrEqual(Level.INFO) ? FILE.get() : null;
        if (file == null || level == Level.INFO && logger.getName().startsWith("org.apache.pekko.cluster.sharding")) {
            return FilterReply.NEUTRAL;
        }
        if (format == null) {
            return FilterReply.ACCEPT;
        }
        var message = MessageFormatter.arrayFormat(format, arguments);
        var cause = thrown == null ? message.getThrowable() : thrown;
        String text = "%tT.%<tL %-5s %s - %s%n%s"
                .formatted(
                        LocalTime.now(),
                        level,
                        logger.getName().substring(logger.getName().lastIndexOf('.') + 1),
                        message.getMessage(),
                        cause == null ? "" : Throwables.getStackTraceAsString(cause));
        try {
            Files.write(file, text.getBytes(StandardCharsets.UTF_8), StandardOpenOption.APPEND);
            return FilterReply.DENY;
        } catch (IOException deleted) {
            // A thread can outlive its node. It must not recreate the file while JUnit deletes the test's directory.
            return FilterReply.NEUTRAL;
        }
    }
}
