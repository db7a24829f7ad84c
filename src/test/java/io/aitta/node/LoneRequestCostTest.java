package io.aitta.node;

import static java.nio.charset.StandardCharsets.US_ASCII;
import static org.assertj.core.api.Assertions.assertThat;

import com.sun.management.ThreadMXBean;
import io.aitta.testkit.AittaExtension;
import java.io.IOException;
import java.lang.management.ManagementFactory;
import java.net.InetSocketAddress;
import java.net.Socket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.function.ToLongFunction;
import java.util.regex.Pattern;
import org.junit.jupiter.api.Nested;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.condition.EnabledOnOs;
import org.junit.jupiter.api.condition.OS;
import org.junit.jupiter.api.extension.RegisterExtension;

/**
 * Counts what one request at the Redis port costs when it shares its batch with no other. Timers and a busy machine add
 * to the counts of some requests, so the limits apply to the cheapest tenth. If a change must raise a limit, first look
 * at an allocation profile: allocated bytes set the frequency of GC pauses.
 */
@EnabledOnOs(OS.LINUX)
@Timeout(360)
class LoneRequestCostTest {
    private static final int REQUESTS = 200;
    private static final String VALUE = "v".repeat(100);
    private static final String SET = "*3\r\n$3\r\nSET\r\n$3\r\nkey\r\n$100\r\n" + VALUE + "\r\n";
    private static final String GET = "*2\r\n$3\r\nGET\r\n$3\r\nkey\r\n";

    private static final ThreadMXBean THREADS = (ThreadMXBean) ManagementFactory.getThreadMXBean();

    /** The threads on the path of a request. The others wake up by the clock, so more often for a slow request. */
    private static final Pattern PATH =
            Pattern.compile("clients-redis|replica-dispatcher|journal-writer|aitta-peer-|aitta-data-");

    /**
     * @param handoffs how often a thread has parked until another thread had work for it
     * @param ioCalls the system calls that read or write, including those that wake an event loop
     */
    private record Cost(long handoffs, long ioCalls, long allocatedBytes) {
        Cost minus(Cost earlier) {
            return new Cost(
                    handoffs - earlier.handoffs, ioCalls - earlier.ioCalls, allocatedBytes - earlier.allocatedBytes);
        }

        void assertWithin(Cost limit) {
            assertThat(handoffs).as("handoffs in %s", this).isLessThanOrEqualTo(limit.handoffs);
            assertThat(ioCalls).as("I/O calls in %s", this).isLessThanOrEqualTo(limit.ioCalls);
            // The lower bound shows that the right threads were counted.
            assertThat(allocatedBytes)
                    .as("bytes in %s", this)
                    .isBetween(limit.allocatedBytes / 4, limit.allocatedBytes);
        }
    }

    @Nested
    class OneNode {
        @RegisterExtension
        static final AittaExtension aitta = withOneReplicaThread(AittaExtension.inProcess());

        @Test
        void aWriteAndARead() throws Exception {
            costOf(aitta.redisAddress(), SET, "+OK\r\n").assertWithin(new Cost(2, 8, 35_000));
            costOf(aitta.redisAddress(), GET, "$100\r\n" + VALUE + "\r\n").assertWithin(new Cost(0, 2, 6_800));
        }
    }

    @Nested
    @Tag("slow")
    class ThreeNodes {
        @RegisterExtension
        static final AittaExtension aitta = withOneReplicaThread(AittaExtension.inProcessCluster(3));

        @Test
        void aWriteAtThePrimary() throws Exception {
            costAt(true, SET, "+OK\r\n").assertWithin(new Cost(8, 21, 84_000));
        }

        /** An event loop waits in its selector, so its wake-ups count as I/O calls. A read without handoffs has met no actor. */
        @Test
        void aForwardedWriteAndRead() throws Exception {
            costAt(false, SET, "+OK\r\n").assertWithin(new Cost(8, 33, 96_000));
            costAt(false, GET, "$100\r\n" + VALUE + "\r\n").assertWithin(new Cost(0, 11, 18_000));
        }

        /** Measures again if the primary has moved meanwhile, as it may in a new cluster. */
        private static Cost costAt(boolean isPrimary, String request, String reply) throws Exception {
            for (int attempt = 0; attempt < 5; attempt++) {
                var primary = aitta.primaryOf("default", "key");
                var entry = aitta.nodes().stream()
                        .filter(node -> node.equals(primary) == isPrimary)
                        .findFirst()
                        .orElseThrow();
                var cost = costOf(entry.redisAddress(), request, reply);
                if (aitta.primaryOf("default", "key").equals(primary)) {
                    return cost;
                }
            }
            throw new AssertionError("the primary keeps moving");
        }
    }

    /** Makes the counts independent of the number of cores. */
    private static AittaExtension withOneReplicaThread(AittaExtension aitta) {
        return aitta.set("aitta.replica-dispatcher.threads.max", 1);
    }

    private static Cost costOf(InetSocketAddress node, String request, String reply) throws Exception {
        var costs = new ArrayList<Cost>();
        try (var socket = new Socket()) {
            socket.connect(node);
            for (int i = 0; i < REQUESTS; i++) {
                long[] threads = threadsOfNodes();
                var before = totalOf(threads);
                socket.getOutputStream().write(request.getBytes(US_ASCII));
                assertThat(socket.getInputStream().readNBytes(reply.length()))
                        .asString(US_ASCII)
                        .isEqualTo(reply);
                // Lets the slower secondary finish, and the threads park. Too short a pause only lowers the counts.
                Thread.sleep(1);
                costs.add(totalOf(threads).minus(before));
            }
        }
        return new Cost(
                firstDecile(costs, Cost::handoffs),
                firstDecile(costs, Cost::ioCalls),
                firstDecile(costs, Cost::allocatedBytes));
    }

    private static long firstDecile(List<Cost> costs, ToLongFunction<Cost> count) {

        return costs.stream().mapToLong(count).sorted().toArray()[costs.size() / 10];
    }

    private static long[] threadsOfNodes() {
        return Arrays.stream(THREADS.getThreadInfo(THREADS.getAllThreadIds()))
                .filter(thread ->
                        thread != null && PATH.matcher(thread.getThreadName()).find())
                .mapToLong(thread -> thread.getThreadId())
                .toArray();
    }

    private static Cost totalOf(long[] threads) throws IOException {
        return new Cost(
                Arrays.stream(THREADS.getThreadInfo(threads))
                        .mapToLong(thread -> thread == null ? 0 : thread.getWaitedCount())
                        .sum(),
                ioCallsOf("self") - ioCallsOf("thread-self"),
                Arrays.stream(THREADS.getThreadAllocatedBytes(threads)).sum());
    }

    /** Returns 0 if the kernel does no I/O accounting. */
    private static long ioCallsOf(String task) throws IOException {
        var counters = Path.of("/proc", task, "io");
        return !Files.isReadable(counters)
                ? 0
                : Files.readAllLines(counters).stream()
                        .filter(line -> line.startsWith("sysc"))
                        .mapToLong(line -> Long.parseLong(line.substring("syscr: ".length())))
                        .sum();
    }
}
