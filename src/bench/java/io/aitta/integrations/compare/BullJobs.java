package io.aitta.integrations.compare;

import io.aitta.integrations.compare.Measurement.Result;
import io.aitta.tools.cli.node.NodePlan;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.concurrent.TimeUnit;
import redis.clients.jedis.Protocol;
import redis.clients.jedis.exceptions.JedisDataException;

/**
 * The load of a job queue: runs {@code bullmq-jobs.cjs} in Node.js.
 *
 * @param port a Redis port
 */
record BullJobs(int port) {
    /** Where {@code tools/compare} has installed the packages of {@code examples/bullmq}. */
    private static final Path MODULES = Path.of(System.getProperty("compare.modules", "node_modules"));

    private static final Path PROGRAM = Compare.HOME.resolve("src/bench/resources/bullmq-jobs.cjs");

    /** Before each run, the program warms up its own code for this fraction of the duration. */
    private static final int RAMP_DIVISOR = 4;

    /** @throws IllegalStateException if BullMQ is not installed */
    static String version() throws IOException {
        Path description = MODULES.resolve("bullmq/package.json");
        if (!Files.exists(description)) {
            throw new IllegalStateException("BullMQ is not in " + MODULES + "; install Node.js 26 or newer with npm");
        }
        return Measurement.JSON.readTree(description.toFile()).get("version").asText();
    }

    /** Kvrocks up to 2.15 rejects the approximate trimming that BullMQ uses for its events (apache/kvrocks#3402). */
    boolean isSupported() {
        try (var server = Servers.jedis(port, Trial.TIMEOUT)) {
            server.sendCommand(Protocol.Command.XADD, "probe", "MAXLEN", "~", "1", "*", "field", "value");
            return true;
        } catch (JedisDataException rejected) {
            return false;
        }
    }

    /** @throws IllegalStateException if a command or a job fails, or the jobs do not complete in time */
    Result run(int jobsInFlight, Duration duration) throws IOException, InterruptedException {
        Duration ramp = duration.dividedBy(RAMP_DIVISOR);
        var command = new ProcessBuilder(
                "node",
                PROGRAM.toString(),
                NodePlan.HOST,
                Integer.toString(port),
                Integer.toString(jobsInFlight),
                Long.toString(ramp.toMillis()),
                Long.toString(duration.toMillis()));
        command.environment().put("NODE_PATH", MODULES.toAbsolutePath().toString());
        Process program = command.redirectError(ProcessBuilder.Redirect.INHERIT).start();
        try {
            if (!program.waitFor(ramp.plus(duration).plus(Trial.TIMEOUT).toMillis(), TimeUnit.MILLISECONDS)) {
                throw new IllegalStateException("BullMQ: the jobs did not complete in time");
            } else if (program.exitValue() != 0) {
                throw new IllegalStateException("BullMQ has failed; see above");
            }
            return Measurement.JSON.readValue(program.getInputStream(), Result.class);
        } finally {
            program.destroyForcibly();
        }
    }
}
