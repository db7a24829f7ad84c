package io.aitta.api.http;

import ch.qos.logback.classic.Level;
import ch.qos.logback.classic.Logger;
import ch.qos.logback.classic.LoggerContext;
import io.aitta.api.ApiException;
import io.aitta.config.Logback;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.GetLoggerRequest;
import io.aitta.proto.v1.ListLoggersRequest;
import io.aitta.proto.v1.ListLoggersResponse;
import io.aitta.proto.v1.LoggerLevel;
import io.aitta.proto.v1.SetLoggerRequest;
import java.util.Comparator;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.regex.Pattern;
import org.slf4j.LoggerFactory;

/**
 * Shows the log levels of this node and changes them while it runs. A change lasts until the process exits. Its methods
 * implement the service {@code Http}. Thread-safe.
 */
public final class LogLevels {
    private static final List<String> LEVELS = List.of("TRACE", "DEBUG", "INFO", "WARN", "ERROR", "OFF");
    private static final Pattern NAME = Pattern.compile("[A-Za-z_$][A-Za-z0-9_$]*(\\.[A-Za-z0-9_$]+)*");
    private static final int MAX_NAME = 200;
    /** The maximum number of loggers. Requests can create loggers, and Logback never removes one. */
    private static final int MAX_LOGGERS = 20_000;

    public CompletionStage<ListLoggersResponse> listLoggers(ListLoggersRequest request) {
        return CompletableFuture.completedFuture(loggers().list());
    }

    public CompletionStage<LoggerLevel> getLogger(GetLoggerRequest request) {
        return CompletableFuture.completedFuture(loggers().get(checked(request.getName())));
    }

    public CompletionStage<LoggerLevel> setLogger(SetLoggerRequest request) {
        return CompletableFuture.completedFuture(loggers().set(checked(request.getName()), request.getLevel()));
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
        if (name.length() > MAX_NAME || !NAME.matcher(name).matches()) {
            throw ApiException.inField(
                    ErrorReason.BAD_LOGGER_NAME,
                    "name",
                    "a logger has the name of a class or package, such as io.aitta.storage.journal, or ROOT");
        }
        return name;
    }

    /** Isolates all references to Logback classes, so that a node can run without Logback. */
    private static final class Loggers {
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

        LoggerLevel set(String name, String level) {
            boolean isNew = context.exists(name) == null;
            if (isNew && context.getLoggerList().size() >= MAX_LOGGERS) {
                throw ApiException.of(ErrorReason.TOO_MANY_LOGGERS, "there are " + MAX_LOGGERS + " loggers already");
            }
            boolean isRoot = name.equalsIgnoreCase(org.slf4j.Logger.ROOT_LOGGER_NAME);
            if (!LEVELS.contains(level) && (isRoot || !level.isEmpty())) {
                throw ApiException.inField(
                        ErrorReason.BAD_LEVEL,
                        "level",
                        "it must be one of " + String.join(", ", LEVELS)
                                + (isRoot ? "" : ", or empty to use the level of the parent logger"));
            }
            Logger logger = context.getLogger(name);
            logger.setLevel(level.isEmpty() ? null : Level.toLevel(level));
            return shown(logger);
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
