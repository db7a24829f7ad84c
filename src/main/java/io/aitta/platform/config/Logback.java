package io.aitta.platform.config;

import ch.qos.logback.classic.LoggerContext;
import org.slf4j.LoggerFactory;

/**
 * The logging backend of the {@code aitta} command. It is an optional dependency: an application that embeds a node
 * keeps its own backend and configuration.
 */
public final class Logback {
    private Logback() {}

    /** Selects Aitta's configuration, unless the user has chosen another. Call this before anything logs. */
    public static void configure() {
        System.getProperties().putIfAbsent("logback.configurationFile", "aitta-logback.xml");
    }

    /** Whether SLF4J logs to Logback. If not, Logback's classes may be missing from the class path. */
    public static boolean isInUse() {
        return LoggerFactory.getILoggerFactory().getClass().getName().equals("ch.qos.logback.classic.LoggerContext");
    }

    /** Writes the lines that are still queued. Nothing is logged afterwards. */
    public static void flush() {
        if (isInUse()) {
            ((LoggerContext) LoggerFactory.getILoggerFactory()).stop();
        }
    }
}
