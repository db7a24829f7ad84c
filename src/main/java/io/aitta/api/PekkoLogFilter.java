package io.aitta.api;

import ch.qos.logback.classic.Level;
import ch.qos.logback.classic.Logger;
import ch.qos.logback.classic.turbo.TurboFilter;
import ch.qos.logback.core.spi.FilterReply;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;
import org.slf4j.Marker;

/**
 * Limits the rate of warnings and errors of each of Pekko's loggers. Pekko logs a line for every malformed request or
 * frame, so anyone who can reach a port could fill the disk with them. Also drops the warnings that are part of every
 * healthy start and stop, unless their logger is set to DEBUG. Installed by aitta-logback.xml. Thread-safe.
 */
public final class PekkoLogFilter extends TurboFilter {
    private static final int LINES_PER_SECOND = 5;

    /**
     * A peer has not opened its port yet, or has closed it. If that is a problem, the failure detector, the replication
     * connections or StartupLog warn. Timeouts, unknown hosts and TLS errors do not match.
     */
    private static final Pattern PEER_IS_NOT_RUNNING =
            Pattern.compile("\\[outbound connection to .* Upstream failed, cause: StreamTcpException: .*"
                    + "(Connection refused|Connection reset|Broken pipe|connection has been aborted)");

    /** A member that has just joined does not respond yet. From the fifth attempt, Pekko logs an error. */
    private static final Pattern COORDINATOR_RETRIES =
            Pattern.compile("\\w+: The ShardCoordinator was unable to (update a distributed|get an initial) state");

    /**
     * This node stops before a peer, which has stopped too, has acknowledged its last system messages. If the control
     * stream stops because of a failure, Pekko logs that failure separately.
     */
    private static final Pattern STOPPED_WITH_PENDING_MESSAGES =
            Pattern.compile("Association to .* Reason: SystemMessageDelivery stopped with");

    private final Map<Logger, LogLimiter> limiters = new ConcurrentHashMap<>();

    @Override
    public FilterReply decide(
            Marker marker, Logger logger, Level level, @Nullable String format, Object[] arguments, Throwable failure) {
        // A null format means that the caller is only checking whether the level is enabled.
        boolean isLimited = format != null
                && level.isGreaterOrEqual(Level.WARN)
                && level.isGreaterOrEqual(logger.getEffectiveLevel())
                && logger.getName().startsWith("org.apache.pekko.");
        if (isLimited && isRoutine(logger, level, format)) {
            return FilterReply.DENY;
        }
        return isLimited
                        && !limiters.computeIfAbsent(logger, PekkoLogFilter::limiter)
                                .tryAcquire()
                ? FilterReply.DENY
                : FilterReply.NEUTRAL;
    }

    private static boolean isRoutine(Logger logger, Level level, @Nullable String message) {
        return message != null
                && level.equals(Level.WARN)
                && logger.getEffectiveLevel().isGreaterOrEqual(Level.INFO)
                && (PEER_IS_NOT_RUNNING.matcher(message).lookingAt()
                        || COORDINATOR_RETRIES.matcher(message).lookingAt()
                        || STOPPED_WITH_PENDING_MESSAGES.matcher(message).lookingAt());
    }

    private static LogLimiter limiter(Logger limited) {
        var log = limited.getLoggerContext().getLogger(PekkoLogFilter.class);
        return new LogLimiter(
                LINES_PER_SECOND, count -> log.warn("{} more lines of {} were suppressed", count, limited.getName()));
    }
}
