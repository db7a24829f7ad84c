package io.aitta.api;

import com.google.rpc.Code;
import io.aitta.common.OutsideText;
import io.aitta.common.UserSyntax;
import io.aitta.platform.metrics.Outcome;
import io.aitta.proto.v1.ErrorReason;
import java.util.Locale;
import java.util.concurrent.atomic.AtomicBoolean;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import org.slf4j.event.Level;

/**
 * Logs failed requests, up to a limit per second. Beyond the limit, only the number of suppressed errors is logged. Log
 * lines contain no values or tokens. They are escaped here too, because an embedded node logs to its application's
 * appenders. Thread-safe.
 */
final class ErrorLog {
    private static final Logger LOG = LoggerFactory.getLogger("io.aitta.requests");

    private static final int MAX_MESSAGE = 1_000;

    private final LogLimiter limiter;
    private final AtomicBoolean hasLoggedStart = new AtomicBoolean();

    ErrorLog(int maxPerSecond) {
        limiter = new LogLimiter(
                maxPerSecond, count -> LOG.warn("{} more requests failed, and are not logged individually", count));
    }

    void log(RequestContext context, ApiException error, Outcome outcome, long nanos) {
        if (error.reason() == ErrorReason.STARTING) {
            // Clients poll a starting node. If the start takes too long, StartupLog warns with the cause.
            if (!hasLoggedStart.getAndSet(true)) {
                LOG.info("Clients are told to retry until this node has started. Their requests are not logged");
            }
            return;
        }
        // A graceful stop ends the streams of all connected clients, which continue on another node.
        boolean isTrouble = outcome.isFailure() && error.reason() != ErrorReason.STOPPING;
        Level level = outcome == Outcome.FAULT ? Level.ERROR : isTrouble ? Level.WARN : Level.INFO;
        // JuiceFS, for example, reports each missing file with a script's error. Those would crowd out the other lines.
        if (error.reason() == ErrorReason.MALFORMED_REQUEST
                && context.operation().name().startsWith("redis_eval")) {
            level = Level.DEBUG;
        }
        if (!LOG.isEnabledForLevel(level) || !limiter.tryAcquire()) {
            return;
        }
        String trace = context.origin.traceId();
        var line = LOG.atLevel(level)
                .addKeyValue("request_id", context.requestId())
                .addKeyValue("operation", context.operation().name())
                .addKeyValue("table", OutsideText.name(context.table()))
                .addKeyValue("code", error.code().name())
                .addKeyValue("reason", error.reason().name())
                .addKeyValue("millis", nanos / 1e6);
        if (!trace.isEmpty()) {
            line = line.addKeyValue("trace_id", trace);
        }
        line.log(String.format(
                Locale.ROOT,
                "request %s%s: %s%s failed with %s %s after %.1f ms%s",
                context.requestId(),
                trace.isEmpty() ? "" : " of trace " + trace,
                context.operation().name(),
                context.table().isEmpty() ? "" : " of table " + OutsideText.name(context.table()),
                error.code().name(),
                error.reason(),
                nanos / 1e6,
                explanation(error)));
    }

    /**
     * The message for an invalid request may quote any part of that request, including a value, so the log gets only the name
     * of the invalid field or command. Other messages quote only names, where a user may have put a token by mistake. A denial
     * may quote a key, so it is left to the audit log.
     */
    private static String explanation(ApiException error) {
        if (error.reason() == ErrorReason.PERMISSION_DENIED) {
            return "";
        }
        String text = error.code() != Code.INVALID_ARGUMENT
                ? error.message()
                : error.field().map(name -> "'" + name + "' is invalid").orElse("");
        return text.isEmpty() ? "" : ": " + UserSyntax.withoutTokens(OutsideText.line(text, MAX_MESSAGE));
    }
}
