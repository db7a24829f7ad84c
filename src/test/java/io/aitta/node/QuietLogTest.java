package io.aitta.node;

import static org.assertj.core.api.Assertions.assertThat;

import ch.qos.logback.classic.Level;
import ch.qos.logback.classic.Logger;
import ch.qos.logback.classic.LoggerContext;
import ch.qos.logback.classic.joran.JoranConfigurator;
import ch.qos.logback.classic.spi.ILoggingEvent;
import ch.qos.logback.core.AppenderBase;
import ch.qos.logback.core.joran.spi.JoranException;
import ch.qos.logback.core.read.ListAppender;
import io.aitta.api.PekkoLogFilter;
import io.aitta.tools.cli.QuickstartPorts;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.regex.Pattern;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.slf4j.LoggerFactory;

/** Tests which warnings pass the log configuration of {@code aitta serve} while nodes start and stop. */
class QuietLogTest {
    /** These warnings are true on an overloaded test machine. */
    private static final Pattern SLOW_MACHINE =
            Pattern.compile("still not ready after|Trying again until it works|is starved of CPU time");

    private final Logger root = (Logger) LoggerFactory.getLogger(Logger.ROOT_LOGGER_NAME);
    private final LoggerContext production = new LoggerContext();
    private final ListAppender<ILoggingEvent> logged = new ListAppender<>();
    /** Leaves out the threads that earlier tests have left in this JVM. */
    private static final InheritableThreadLocal<QuietLogTest> OWNER = new InheritableThreadLocal<>();

    private final AppenderBase<ILoggingEvent> forwarder = new AppenderBase<>() {
        @Override
        protected void append(ILoggingEvent event) {
            if (QuietLogTest.this.equals(OWNER.get()) && event.getLevel().isGreaterOrEqual(Level.WARN)) {
                production
                        .getLogger(event.getLoggerName())
                        .log(
                                null,
                                Logger.FQCN,
                                Level.toLocationAwareLoggerInteger(event.getLevel()),
                                event.getMessage(),
                                event.getArgumentArray(),
                                null);
            }
        }
    };

    @BeforeEach
    void listen() throws JoranException {
        var configurator = new JoranConfigurator();
        configurator.setContext(production);
        configurator.doConfigure(Node.class.getResource("/aitta-logback.xml"));
        production.getLogger(Logger.ROOT_LOGGER_NAME).detachAndStopAllAppenders();
        production.getLogger(Logger.ROOT_LOGGER_NAME).addAppender(logged);
        logged.start();
        forwarder.start();
        root.addAppender(forwarder);
        OWNER.set(this);
    }

    @AfterEach
    void close() {
        OWNER.remove();
        root.detachAppender(forwarder);
        production.stop();
    }

    @ParameterizedTest
    @ValueSource(ints = {1, 3})
    @Tag("slow")
    void aittaLogsNoWarningDuringAHealthyStartAndStop(int size, @TempDir Path dir) {
        int basePort = QuickstartPorts.free(1);
        startAndStop(size, basePort, dir);
        startAndStop(size, basePort, dir);
        // What Pekko warns of depends on timing and on its release. The other tests check the filter for Pekko's
        // warnings.
        assertThat(warnings())
                .noneMatch(line -> line.startsWith("io.aitta.") && !line.startsWith(PekkoLogFilter.class.getName()));
    }

    @Test
    void theWarningsOfEveryHealthyStartAreDropped() {
        var pekko = production.getLogger("org.apache.pekko.stream.Materializer");
        pekko.warn("[outbound connection to [pekko://aitta@a:1], control stream] Upstream failed, cause: "
                + "StreamTcpException: Tcp command failed because of java.net.ConnectException: Connection refused");
        pekko.warn("replica: The ShardCoordinator was unable to get an initial state. Attempt 1.");

        assertThat(warnings()).isEmpty();
    }

    @Test
    void networkFaultsAndLastingFailuresAreStillLogged() {
        var pekko = production.getLogger("org.apache.pekko.stream.Materializer");
        String failed = "[outbound connection to [pekko://aitta@a:1], control stream] Upstream failed, cause: ";
        pekko.warn(failed + "StreamTcpException: Tcp command failed because of java.net.UnknownHostException: a");
        pekko.warn(failed + "SSLHandshakeException: certificate_unknown");
        pekko.error("replica: The ShardCoordinator was unable to update a distributed state. Attempt 5.");
        assertThat(warnings()).hasSize(3);
    }

    @Test
    void aQuarantineIsLoggedUnlessTheNodeIsMerelyStopping() {
        var pekko = production.getLogger("org.apache.pekko.remote.artery.Association");
        String quarantined = "Association to [pekko://aitta@a:1] with UID [-1] is irrecoverably failed. Reason: ";
        pekko.warn(quarantined + "SystemMessageDelivery stopped with [2] pending system messages.");
        pekko.warn(quarantined + "System message delivery buffer overflow, size [20000]");
        assertThat(warnings()).singleElement().asString().contains("buffer overflow");
    }

    private static void startAndStop(int size, int basePort, Path dir) {
        var seeds = IntStream.range(0, size)
                .mapToObj(i -> "127.0.0.1:" + (basePort + i))
                .toArray(String[]::new);
        var nodes = new ArrayList<AittaNode>();
        try {
            for (int i = 0; i < size; i++) {
                nodes.add(AittaNode.builder()
                        .dataDir(dir.resolve("n" + i))
                        .seeds(seeds)
                        .set("aitta.node.cluster-port", basePort + i)
                        .set("aitta.node.replication-port", basePort + size + i)
                        .set("pekko.cluster.failure-detector.acceptable-heartbeat-pause", "30 s")
                        .start());
            }
            nodes.forEach(node -> node.awaitReady(Duration.ofMinutes(2)));
        } finally {
            nodes.forEach(AittaNode::close);
        }
    }

    private List<String> warnings() {
        synchronized (logged) {
            return logged.list.stream()
                    .map(event -> event.getLoggerName() + ": " + event.getFormattedMessage())
                    .filter(SLOW_MACHINE.asPredicate().negate())
                    .toList();
        }
    }
}
