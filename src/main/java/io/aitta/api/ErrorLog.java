package io.aitta.api;

import io.aitta.common.UserSyntax;
import io.aitta.metrics.Outcome;
import java.util.Locale;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import org.slf4j.event.Level;

/**
 * Logs failed requests, up to a limit per second. Beyond the limit, only the number of suppressed errors is logged. Log
 * lines contain the message sent to the client, never values or tokens. Thread-safe.
 */
final class ErrorLog {
    private static final Logger LOG = LoggerFactory.getLogger("io.aitta.requests");

    private final LogLimiter limiter;

    ErrorLog(int maxPerSecond) {
        limiter = new LogLimiter(
                maxPerSecond, count -> LOG.warn("{} more requests failed, and are not logged individually", count));
    }

    void log(RequestContext context, ApiException error, Outcome outcome, long nanos) {
        Level level = outcome == Outcome.FAULT ? Level.ERROR : outcome.isFailure() ? Level.WARN : Level.INFO;
        if (!LOG.isEnabledForLevel(level) || !limiter.tryAcquire()) {
            return;
        }
        String trace = context.origin.traceId();
        var line = LOG.atLevel(level)
                .addKeyValue("request_id", context.requestId())
                .addKeyValue("operation", context.operation().name())
                .addKeyValue("table", context.table())
                .addKeyValue("code", error.code().name())
                .addKeyValue("reason", error.reason().name())
                .addKeyValue("millis", nanos / 1e6);
        if (!trace.isEmpty()) {
            line = line.addKeyValue("trace_id", trace);
        }
        line.log(String.format(
                Locale.ROOT,
                "request %s%s: %s%s failed with %s %s after %.1f ms: %s",
                context.requestId(),
                trace.isEmpty() ? "" : " of trace " + trace,
                context.operation().name(),
                context.table().isEmpty() ? "" : " of table " + TextSanitizer.shortened(context.table()),
                error.code().name(),
                error.reason(),
                nanos / 1e6,
                // An error may quote its request, such as a mistyped AUTH.
                UserSyntax.withoutTokens(error.message())));
    }
}
