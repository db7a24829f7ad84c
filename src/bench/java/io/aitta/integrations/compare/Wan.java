package io.aitta.integrations.compare;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.ThreadLocalRandom;

/**
 * Sites in network namespaces, with a long link between any two of them. This process reaches every site without delay, like a
 * client that runs there. The script {@code wan.py} does the work, and cleans up even if this process is killed.
 */
final class Wan implements AutoCloseable {
    /**
     * @param lossPercent of the packets in each direction
     * @param megabits the bandwidth of each direction, for each second
     */
    record Link(Duration roundTrip, Duration jitter, double lossPercent, int megabits) {
        @Override
        public String toString() {
            return Report.format(
                    "round trips of %d ± %d ms, %s %% packet loss, %,d Mbit/s",
                    roundTrip.toMillis(), jitter.toMillis(), lossPercent, megabits);
        }
    }

    private final int firstSubnet = ThreadLocalRandom.current().nextInt(25) * 10;
    private final Process relay;

    /** @param sites 2 to 10 */
    Wan(int sites, Link link) throws IOException {
        relay = new ProcessBuilder(
                        "python3",
                        Compare.HOME.resolve("src/bench/resources/wan.py").toString(),
                        "--first=" + firstSubnet,
                        "--sites=" + sites,
                        "--round-trip=" + link.roundTrip.toMillis(),
                        "--jitter=" + link.jitter.toMillis(),
                        "--loss=" + link.lossPercent,
                        "--bandwidth=" + link.megabits)
                .redirectError(ProcessBuilder.Redirect.INHERIT)
                .start();
        if (!"ready".equals(relay.inputReader(UTF_8).readLine())) {
            throw new IllegalStateException("the network was not created; it needs Linux, root, python3 and iproute2");
        }
    }

    /** @param host 0 to 9 */
    String address(int site, int host) {
        return "198.18." + (firstSubnet + site) + "." + (10 + host);
    }

    /** A process that runs in a site. */
    ProcessBuilder command(int site, String... words) {
        var command = new ArrayList<>(List.of("ip", "netns", "exec", "aitta-wan-" + (firstSubnet + site)));
        command.addAll(List.of(words));
        return new ProcessBuilder(command);
    }

    /** From now on, no packet passes between this site and the others. */
    void disconnect(int site) throws IOException, InterruptedException {
        if (command(site, "ip", "link", "set", "wan", "down")
                        .inheritIO()
                        .start()
                        .waitFor()
                != 0) {
            throw new IllegalStateException("site " + site + " cannot be disconnected");
        }
    }

    /** The bytes that a site has received from the others. */
    long receivedBytes(int site) throws IOException {
        var cat = command(site, "cat", "/sys/class/net/wan/statistics/rx_bytes").start();
        try (var printed = cat.getInputStream()) {
            return Long.parseLong(new String(printed.readAllBytes(), UTF_8).strip());
        }
    }

    @Override
    public void close() throws IOException {
        relay.getOutputStream().close();
        relay.onExit().join();
    }
}
