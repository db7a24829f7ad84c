package io.aitta.api.http;

import ch.qos.logback.classic.Level;
import ch.qos.logback.classic.Logger;
import ch.qos.logback.classic.LoggerContext;
import com.google.common.collect.Sets;
import io.aitta.api.ApiException;
import io.aitta.common.Exceptions;
import io.aitta.platform.config.LiveSettings;
import io.aitta.platform.config.LogLevelSettings;
import io.aitta.platform.config.Logback;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.GetLoggerRequest;
import io.aitta.proto.v1.ListLoggersRequest;
import io.aitta.proto.v1.ListLoggersResponse;
import io.aitta.proto.v1.LoggerLevel;
import java.util.Comparator;
import java.util.HashMap;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ConcurrentHashMap;
import org.slf4j.LoggerFactory;

/** Applies {@link LogLevelSettings}, and shows the levels of this process for the service {@code Http}. Thread-safe. */
public final class LogLevels {
    private LogLevels() {}

    /** Keeps the levels of the loggers as the settings say. A logger whose setting is removed gets its former level. */
    public static void follow(LiveSettings settings) {
        var applied = new HashMap<String, String>();
        settings.follow(LogLevelSettings::read, now -> {
            if (Logback.isInUse()) {
                new Loggers().set(applied, now.levels());
            }
            applied.clear();
            applied.putAll(now.levels());
        });
    }

    static CompletionStage<ListLoggersResponse> listLoggers(ListLoggersRequest request) {
        return CompletableFuture.completedFuture(loggers().list());
    }

    static CompletionStage<LoggerLevel> getLogger(GetLoggerRequest request) {
        return CompletableFuture.completedFuture(loggers().get(checked(request.getName())));
    }

    private static Loggers loggers() {
        if (!Logback.isInUse()) {
            throw ApiException.of(
                    ErrorReason.NO_LOGBACK,
                    "log levels need Logback; this node logs through the backend of the application that embeds it");
        }
        return new Loggers();
    }

    private static String checked(String name) {
        try {
            LogLevelSettings.checkName(name);
            return name;
        } catch (IllegalArgumentException invalid) {
            throw ApiException.inField(ErrorReason.BAD_LOGGER_NAME, "name", Exceptions.messageOf(invalid));
        }
    }

    /** Isolates all references to Logback classes, so that a node can run without Logback. */
    private static final class Loggers {
        /** The levels that loggers had before a setting first changed them. All nodes of a process share its loggers. */
        private static final Map<Logger, Optional<Level>> ORIGINAL = new ConcurrentHashMap<>();

        private final LoggerContext context = (LoggerContext) LoggerFactory.getILoggerFactory();

        ListLoggersResponse list() {
            return ListLoggersResponse.newBuilder()
                    .addAllLoggers(context.getLoggerList().stream()
                            .sorted(Comparator.comparing(Logger::getName))
                            .map(Loggers::shown)
                            .toList())
                    .build();
        }

        LoggerLevel get(String name) {
            Logger logger = context.exists(name);
            if (logger == null) {
                throw ApiException.inField(
                        ErrorReason.LOGGER_NOT_FOUND,
                        "name",
                        "there is no logger " + name + " yet; you can set its level anyway");
            }
            return shown(logger);
        }

        void set(Map<String, String> before, Map<String, String> now) {
            Sets.difference(before.keySet(), now.keySet()).stream()
                    .map(context::getLogger)
                    .forEach(logger -> logger.setLevel(original(logger).orElse(null)));
            now.forEach((name, level) -> {
                Logger logger = context.getLogger(name);
                original(logger);
                logger.setLevel(Level.toLevel(level));
            });
        }

        private static Optional<Level> original(Logger logger) {
            return ORIGINAL.computeIfAbsent(logger, first -> Optional.ofNullable(logger.getLevel()));
        }

        private static LoggerLevel shown(Logger logger) {
            return LoggerLevel.newBuilder()
                    .setName(logger.getName())
                    .setLevel(logger.getEffectiveLevel().toString())
                    .setInherited(logger.getLevel() == null)
                    .build();
        }
    }
}
