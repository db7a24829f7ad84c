package io.aitta.api;

import ch.qos.logback.classic.Level;
import ch.qos.logback.classic.Logger;
import ch.qos.logback.classic.turbo.TurboFilter;
import ch.qos.logback.core.spi.FilterReply;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import org.jspecify.annotations.Nullable;
import org.slf4j.Marker;

/**
 * Limits the rate of warnings and errors of each of Pekko's loggers. Pekko logs a line for every malformed request or
 * frame, so anyone who can reach a port could fill the disk with them. Installed by aitta-logback.xml. Thread-safe.
 */
public final class PekkoLogFilter extends TurboFilter {
    private static final int LINES_PER_SECOND = 5;

    private final Map<Logger, LogLimiter> limiters = new ConcurrentHashMap<>();

    @Override
    public FilterReply decide(
            Marker marker, Logger logger, Level level, @Nullable String format, Object[] arguments, Throwable failure) {
        // A null format means that the caller is only checking whether the level is enabled.
        boolean isLimited = format != null
                && level.isGreaterOrEqual(Level.WARN)
                && level.isGreaterOrEqual(logger.getEffectiveLevel())
                && logger.getName().startsWith("org.apache.pekko.");
        return isLimited
                        && !limiters.computeIfAbsent(logger, PekkoLogFilter::limiter)
                                .tryAcquire()
                ? FilterReply.DENY
                : FilterReply.NEUTRAL;
    }

    private static LogLimiter limiter(Logger limited) {
        var log = limited.getLoggerContext().getLogger(PekkoLogFilter.class);
        return new LogLimiter(
                LINES_PER_SECOND, count -> log.warn("{} more lines of {} were suppressed", count, limited.getName()));
    }
}
