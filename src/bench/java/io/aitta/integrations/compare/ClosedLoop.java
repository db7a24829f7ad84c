package io.aitta.integrations.compare;

import io.aitta.integrations.compare.Measurement.Result;
import java.time.Duration;
import java.util.Collections;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Executors;
import java.util.function.Consumer;
import org.HdrHistogram.Histogram;
import redis.clients.jedis.Jedis;

/** Connections to a Redis port, each of which sends its next request when the previous one has completed. */
record ClosedLoop(int port, int connections) {

    static Jedis connect(int port) {
        return Servers.jedis(port, Trial.TIMEOUT);
    }

    /** @throws IllegalStateException if a request throws */
    Result run(Duration duration, Consumer<Jedis> request) throws InterruptedException {
        return run(duration, server -> {}, request);
    }

    /** @param before runs before each request, and is no part of its latency */
    Result run(Duration duration, Consumer<Jedis> before, Consumer<Jedis> request) throws InterruptedException {
        long beginNanos = System.nanoTime();
        Callable<Histogram> client = () -> repeatUntil(beginNanos + duration.toNanos(), before, request);
        var threads = Executors.newFixedThreadPool(connections);
        try {
            var micros = new Histogram(3);
            for (var finished : threads.invokeAll(Collections.nCopies(connections, client))) {
                micros.add(finished.get());
            }
            return new Result(
                    micros.getTotalCount() * 1e9 / (System.nanoTime() - beginNanos),
                    micros.getValueAtPercentile(50),
                    micros.getValueAtPercentile(99));
        } catch (ExecutionException failed) {
            throw new IllegalStateException("a request has failed: " + failed.getCause(), failed);
        } finally {
            threads.shutdownNow();
        }
    }

    /** Returns the latencies of the requests, in microseconds. There is at least one. */
    private Histogram repeatUntil(long endNanos, Consumer<Jedis> before, Consumer<Jedis> request) {
        var micros = new Histogram(3);
        try (var server = connect(port)) {
            do {
                before.accept(server);
                long beginNanos = System.nanoTime();
                request.accept(server);
                micros.recordValue((System.nanoTime() - beginNanos) / 1_000);
            } while (System.nanoTime() - endNanos < 0);
        }
        return micros;
    }
}
