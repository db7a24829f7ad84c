package io.aitta.platform.config;

import static org.assertj.core.api.Assertions.assertThat;

import ch.qos.logback.classic.AsyncAppender;
import ch.qos.logback.classic.Level;
import ch.qos.logback.classic.LoggerContext;
import ch.qos.logback.classic.joran.JoranConfigurator;
import ch.qos.logback.classic.spi.ILoggingEvent;
import ch.qos.logback.classic.spi.LoggingEvent;
import ch.qos.logback.classic.util.LogbackMDCAdapter;
import ch.qos.logback.core.ConsoleAppender;
import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.OutputStream;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.concurrent.CountDownLatch;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.slf4j.event.KeyValuePair;

/** Tests the layouts of a node's log that aitta-logback.xml defines. */
class LogLayoutTest {
    private static LoggerContext configured(String format) throws Exception {
        var context = new LoggerContext();
        if (format != null) {
            context.putProperty("AITTA_LOG_FORMAT", format);
        }
        context.setMDCAdapter(new LogbackMDCAdapter());
        var configurator = new JoranConfigurator();
        configurator.setContext(context);
        configurator.doConfigure(LogLayoutTest.class.getResource("/aitta-logback.xml"));
        return context;
    }

    private static ConsoleAppender<ILoggingEvent> console(LoggerContext context, String name) {
        var async = (AsyncAppender) context.getLogger("ROOT").getAppender("async");
        var console = (ConsoleAppender<ILoggingEvent>) async.getAppender(name);
        assertThat(console).as(name).isNotNull();
        return console;
    }

    private static String line(String format) throws Exception {
        var context = configured(format);
        var event = new LoggingEvent(
                "",
                context.getLogger("io.aitta.requests"),
                Level.WARN,
                "what {} was",
                new RuntimeException("why"),
                new Object[] {"it"});
        event.setKeyValuePairs(List.of(new KeyValuePair("request_id", "r-\"1\"")));
        try {
            return new String(
                    console(context, format == null ? "plain" : format)
                            .getEncoder()
                            .encode(event),
                    StandardCharsets.UTF_8);
        } finally {
            context.stop();
        }
    }

    @Test
    void plainIsTheDefault() throws Exception {
        assertThat(line(null).lines().findFirst().orElseThrow())
                .matches("\\d{4}-\\d\\d-\\d\\dT\\d\\d:\\d\\d:\\d\\d\\.\\d{3}\\S+ WARN  requests - what it was");
    }

    @Test
    void jsonIsOneObjectOnOneLineWithItsFields() throws Exception {
        String line = line("json");
        assertThat(line.lines()).hasSize(1);
        JsonNode json = new ObjectMapper().readTree(line);
        assertThat(json.get("level").asText()).isEqualTo("WARN");
        assertThat(json.get("loggerName").asText()).isEqualTo("io.aitta.requests");
        assertThat(json.get("formattedMessage").asText()).isEqualTo("what it was");
        assertThat(json.at("/kvpList/0/request_id").asText()).isEqualTo("r-\"1\"");
        assertThat(json.at("/throwable/message").asText()).isEqualTo("why");
        assertThat(json.get("timestamp").asLong()).isPositive();
    }

    @Test
    @Timeout(30)
    void loggingDoesNotBlockOnAnOutputThatIsNotRead() throws Exception {
        var context = configured(null);
        var end = new CountDownLatch(1);
        console(context, "plain").setOutputStream(new OutputStream() {
            @Override
            public void write(int b) throws IOException {
                try {
                    end.await();
                } catch (InterruptedException e) {
                    throw new IOException(e);
                }
            }
        });
        var log = context.getLogger("io.aitta.requests");
        for (int i = 0; i < 10_000; i++) {
            log.info("line {}", i);
        }
        end.countDown();
        context.stop();
    }

    @ParameterizedTest
    @ValueSource(strings = {"plain", "json"})
    void noLoggerCanForgeOrFloodALine(String format) throws Exception {
        var context = configured(format);
        var out = new ByteArrayOutputStream();
        console(context, format).setOutputStream(out);
        String outside = "a\nforged\r\u001b[2J\u009b\u2028\u202e" + "x".repeat(1 << 20);
        var failure = new IllegalStateException(outside, new IOException(outside));
        failure.addSuppressed(new IOException(outside));

        context.getLogger("some.library").warn("it sent {}", outside, failure);
        context.stop();

        String log = out.toString(StandardCharsets.UTF_8);
        assertThat(log.length()).isLessThan(100_000);
        assertThat(log).doesNotContain("\nforged", "\r", "\u001b", "\u009b", "\u2028", "\u202e");
        assertThat(log.replace("\\\\", "\\"))
                .contains("it sent a\\x0aforged\\x0d\\x1b[2J\\x9b\\u2028\\u202exxx", "java.io.IOException")
                .contains("noLoggerCanForgeOrFloodALine");
    }
}
