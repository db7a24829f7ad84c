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
import io.aitta.platform.config.MovedLoggers;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.GetLoggerRequest;
import io.aitta.proto.v1.ListLoggersRequest;
import io.aitta.proto.v1.ListLoggersResponse;
import io.aitta.proto.v1.LoggerLevel;
import io.aitta.proto.v1.SetLoggerRequest;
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
        if (Logback.isInUse()) {
            new Loggers().adoptOldNames();
        }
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

    @SuppressWarnings("DoNotCallSuggester") // The route remains, to give this advice.
    static CompletionStage<LoggerLevel> setLogger(SetLoggerRequest request) {
        throw ApiException.of(
                ErrorReason.BAD_OPTION,
                "log levels are settings now: run 'aitta config set log-level." + checked(request.getName())
                        + " LEVEL' for all nodes, or set aitta.log-level in this node's file and send it SIGHUP");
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

        /** Gives each moved logger what a logback file has configured under the logger's old name. */
        void adoptOldNames() {
            for (Logger old : context.getLoggerList()) {
                String name = MovedLoggers.currentName(old.getName());
                if (!name.equals(old.getName())) {
                    Logger moved = context.getLogger(name);
                    if (moved.getLevel() == null) {
                        moved.setLevel(old.getLevel());
                    }
                    old.iteratorForAppenders().forEachRemaining(moved::addAppender);
                    moved.setAdditive(moved.isAdditive() && old.isAdditive());
                }
            }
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
