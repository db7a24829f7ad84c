package io.aitta.platform.config;

import static java.util.Objects.requireNonNullElse;

import ch.qos.logback.classic.AsyncAppender;
import ch.qos.logback.classic.spi.ILoggingEvent;
import ch.qos.logback.classic.spi.IThrowableProxy;
import ch.qos.logback.classic.spi.LoggingEvent;
import ch.qos.logback.classic.spi.StackTraceElementProxy;
import io.aitta.common.OutsideText;
import java.util.Arrays;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/**
 * Escapes and cuts the message of every log event, and of its exceptions, before the event is queued. Any logger, also
 * that of a library, may quote what a client has sent. Without this appender, the client could forge log lines, or fill the
 * queue with large messages. Installed by aitta-logback.xml. Thread-safe.
 */
public final class EscapingAppender extends AsyncAppender {
    @Override
    protected void append(ILoggingEvent event) {
        super.append(new EscapedEvent(event));
    }

    private static final class EscapedEvent extends LoggingEvent {
        private final @Nullable IThrowableProxy failure;

        EscapedEvent(ILoggingEvent event) {
            setInstant(event.getInstant());
            setLevel(event.getLevel());
            setLoggerName(event.getLoggerName());
            setThreadName(event.getThreadName());
            setLoggerContextRemoteView(event.getLoggerContextVO());
            setKeyValuePairs(event.getKeyValuePairs());
            setMDCPropertyMap(Map.of());
            setMessage(OutsideText.line(String.valueOf(event.getFormattedMessage())));
            failure = event.getThrowableProxy() == null ? null : EscapedFailure.of(event.getThrowableProxy());
        }

        @Override
        public @Nullable IThrowableProxy getThrowableProxy() {
            return failure;
        }
    }

    /** The components are named for the methods of the interface. */
    private record EscapedFailure(
            String getClassName,
            String getMessage,
            StackTraceElementProxy[] getStackTraceElementProxyArray,
            int getCommonFrames,
            @Nullable IThrowableProxy getCause,
            IThrowableProxy[] getSuppressed,
            boolean isCyclic)
            implements IThrowableProxy {
        static IThrowableProxy of(IThrowableProxy failure) {
            return new EscapedFailure(
                    failure.getClassName(),
                    OutsideText.line(String.valueOf(failure.getMessage())),
                    failure.getStackTraceElementProxyArray(),
                    failure.getCommonFrames(),
                    failure.getCause() == null ? null : of(failure.getCause()),
                    Arrays.stream(requireNonNullElse(failure.getSuppressed(), new IThrowableProxy[0]))
                            .map(EscapedFailure::of)
                            .toArray(IThrowableProxy[]::new),
                    failure.isCyclic());
        }
    }
}
