package io.aitta.integrations.compare;

import com.google.protobuf.ByteString;
import io.aitta.Await;
import io.aitta.client.ReadOutcome;
import io.aitta.client.VersionedValue;
import io.aitta.client.WriteOutcome;
import io.aitta.integrations.compare.LargeMeasurement.Load;
import io.aitta.integrations.compare.Measurement.Result;
import io.aitta.tools.bench.Bench;
import io.aitta.tools.bench.BenchPlan;
import io.aitta.tools.bench.BenchReport;
import io.aitta.tools.bench.Distribution;
import io.aitta.tools.bench.Workload;
import java.io.File;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.Collections;
import java.util.EnumMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletionStage;
import java.util.function.Predicate;
import java.util.stream.Stream;

/**
 * Loads the {@link Dataset} into one server, waits for its compactions, and measures it. It throws
 * {@link IllegalStateException} if any measured operation fails or reads a wrong value.
 *
 * @param duration for which each load is measured
 */
record LargeTrial(Contender contender, Server server, Servers servers, Dataset dataset, Duration duration) {
    private static final int CONNECTIONS = 64;

    /** The server has finished its compactions when it uses less than a fifth of a core for this long. */
    private static final Duration IDLE_INTERVAL = Duration.ofSeconds(2);

    private static final Duration MAX_COMPACTION_TIME = Duration.ofSeconds(90);

    /** @param port its Redis port */
    record Server(String name, String settings, int port) {}

    /** @param end loading and the wait for compactions stop in time for it */
    LargeMeasurement run(Instant end, List<String> conditions) throws IOException, InterruptedException {
        Duration warmUp = duration.dividedBy(2);
        Instant measureAt = end.minus(duration.plus(warmUp).multipliedBy(Load.values().length));
        Duration cpuTimeBefore = cpuTime();
        Instant begin = Instant.now();
        long keys = Loader.load(contender.toString(), server.port, dataset, measureAt);
        if (keys == 0) {
            throw new IllegalStateException("--time leaves no time for loading");
        }
        Instant loaded = Instant.now();
        boolean isSettled = awaitCompactions(Collections.min(List.of(measureAt, loaded.plus(MAX_COMPACTION_TIME))));
        Instant compacted = Instant.now();
        long storeBytes = bytesOf(servers.directory(0).toFile(), name -> name.endsWith(".sst"));
        long otherBytes = bytesOf(servers.directory(0).toFile(), name -> !name.endsWith(".sst"));
        System.err.printf(
                "%s: loaded %,d keys in %.0f s, with %d s of CPU time%n",
                contender,
                keys,
                seconds(begin, loaded),
                cpuTime().minus(cpuTimeBefore).toSeconds());

        var results = new EnumMap<Load, Result>(Load.class);
        var diskBytes = new EnumMap<Load, Long>(Load.class);
        try (var redis = new RedisStore(server.port, "0", List.of())) {
            for (Load load : Load.values()) {
                var store = new CheckingStore(redis, dataset, keys, load);
                run(store, warmUp);
                long readBefore = bytesReadFromDisk();
                BenchReport report = run(store, duration);
                var latencies = report.latencies().values().iterator().next();
                results.put(load, new Result(report.perSecond(), latencies.p50(), latencies.p99()));
                diskBytes.put(load, (bytesReadFromDisk() - readBefore) / report.operations());
                System.err.printf(
                        "%s: %-24s %s%n",
                        contender, load.label, results.get(load).text());
            }
        }
        return new LargeMeasurement(
                server.name,
                server.settings,
                conditions,
                keys * Dataset.ENTRY_BYTES,
                keys == dataset.keys(),
                seconds(begin, loaded),
                seconds(loaded, compacted),
                isSettled,
                storeBytes,
                otherBytes,
                results,
                diskBytes);
    }

    private static double seconds(Instant from, Instant to) {
        return Duration.between(from, to).toMillis() / 1e3;
    }

    /** Returns false if the time ran out. */
    private boolean awaitCompactions(Instant end) {
        while (Instant.now().isBefore(end)) {
            Duration before = cpuTime();
            Await.pass(IDLE_INTERVAL);
            if (cpuTime().minus(before).compareTo(IDLE_INTERVAL.dividedBy(5)) < 0) {
                return true;
            }
        }
        return false;
    }

    private Duration cpuTime() {
        servers.requireAlive();
        return servers.onlyProcess().info().totalCpuDuration().orElseThrow();
    }

    private long bytesReadFromDisk() throws IOException {
        String prefix = "read_bytes: ";
        return Files.readAllLines(Path.of("/proc/" + servers.onlyProcess().pid() + "/io")).stream()
                .filter(line -> line.startsWith(prefix))
                .mapToLong(line -> Long.parseLong(line.substring(prefix.length())))
                .sum();
    }

    /** A file that the server deletes meanwhile counts as empty. */
    private static long bytesOf(File file, Predicate<String> isCounted) {
        File[] children = file.listFiles();
        if (children == null) {
            return isCounted.test(file.getName()) ? file.length() : 0;
        }
        return Stream.of(children).mapToLong(child -> bytesOf(child, isCounted)).sum();
    }

    private BenchReport run(CheckingStore store, Duration time) {
        Load load = store.load;
        var plan = new BenchPlan(
                load == Load.READ_MODIFY_WRITES ? Workload.WRITE : Workload.READ,
                load.distribution,
                CONNECTIONS,
                1,
                false,
                // The chosen keys are hashed to those of the dataset, which is uniform only for far more of them.
                load.distribution == Distribution.UNIFORM ? 1_000 * store.keys : store.keys,
                0,
                time,
                Duration.ZERO,
                0,
                false,
                Trial.TIMEOUT);
        BenchReport report = new Bench(store, plan, second -> {}).run();
        servers.requireAlive();
        if (report.errorCount() + report.timedOut() > 0 || report.operations() == 0) {
            throw new IllegalStateException(Report.format(
                    "%s: %d operations, errors %s, %d timeouts",
                    load.label, report.operations(), report.errors(), report.timedOut()));
        }
        return report;
    }

    /** The benchmark counts an error under the name of its exception. */
    private static final class WrongValueException extends RuntimeException {
        private static final long serialVersionUID = 1L;
    }

    /** Turns the benchmark's reads and writes into those of a load, on keys of the dataset. */
    private record CheckingStore(RedisStore redis, Dataset dataset, long keys, Load load) implements PlainStore {
        private static final List<String> APPEND = List.of("APPEND", RedisStore.KEY, "+");

        @Override
        public CompletionStage<Optional<VersionedValue>> get(ByteString chosen) {
            long number = Dataset.numberFor(chosen, keys) + (load == Load.MISSING_READS ? dataset.keys() : 0);
            return redis.get(dataset.key(number)).thenApply(found -> {
                var expected = number < keys ? Optional.of(Dataset.value(number)) : Optional.empty();
                if (!found.map(VersionedValue::bytes).equals(expected)) {
                    throw new WrongValueException();
                }
                return found;
            });
        }

        @Override
        public CompletionStage<?> set(ByteString chosen, ByteString unused) {
            return redis.sending(APPEND).set(dataset.key(Dataset.numberFor(chosen, keys)), unused);
        }

        @Override
        public CompletionStage<List<ReadOutcome>> multiGet(List<ByteString> chosen) {
            throw new UnsupportedOperationException("no load is pipelined");
        }

        @Override
        public CompletionStage<List<WriteOutcome>> multiSet(List<Map.Entry<ByteString, ByteString>> entries) {
            throw new UnsupportedOperationException("no load is pipelined");
        }
    }
}
