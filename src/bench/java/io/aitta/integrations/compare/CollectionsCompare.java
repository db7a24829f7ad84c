package io.aitta.integrations.compare;

import static io.aitta.integrations.compare.CollectionCommand.filled;

import io.aitta.integrations.compare.CollectionsReport.Cost;
import io.aitta.integrations.compare.CollectionsReport.Measured;
import io.aitta.integrations.compare.CollectionsReport.Rejected;
import io.aitta.integrations.compare.CollectionsReport.Took;
import io.aitta.tools.cli.command.Numbers;
import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.concurrent.ThreadLocalRandom;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import redis.clients.jedis.Jedis;
import redis.clients.jedis.exceptions.JedisDataException;
import redis.clients.jedis.util.SafeEncoder;

/** {@code tools/compare collections}: how the latency of a command grows with the size of its collection. */
@Command(
        name = "collections",
        sortOptions = false,
        usageHelpWidth = 100,
        description = {
            "Measures commands on small and large collections, in one node of Aitta, Redis and Kvrocks.",
            "One connection repeats each command for a twentieth of --duration, and at least three times. Each system fsyncs "
                    + "every write. Aitta is warmed up for three times --warm-up. Needs Linux, and takes about eight minutes.%n"
        },
        footer = "%nExit code: 0 on success, 1 if a system failed or a reply was wrong, 2 for a wrong option.")
final class CollectionsCompare implements Callable<Integer> {
    private static final int WARM_UP_SIZE = 1_000;
    private static final Duration WARM_UP_STEP = Duration.ofMillis(50);
    private static final int BATCH_ELEMENTS = 1_000;
    private static final Duration TIMEOUT = Duration.ofMinutes(2);

    @Option(
            names = "--sizes",
            paramLabel = "N",
            split = ",",
            defaultValue = "100,10000,1000000",
            description = "The numbers of elements (default: ${DEFAULT-VALUE}).")
    private List<Integer> sizes;

    @Mixin
    private WanOptions options;

    @Override
    public Integer call() throws IOException {
        sizes.forEach(size -> Numbers.checkWithin("--sizes", size, 2, 2_000_000));
        sizes = sizes.stream().sorted().toList();
        var others = List.of(measureRedis(), measureKvrocks());
        String conditions = Report.format(
                "A cell has the median latency in µs with %s elements. A ratio is for the largest size; above 1, Aitta is faster.",
                sizes.stream().map(size -> Report.format("%,d", size)).collect(Collectors.joining(" / ")));
        String table = new CollectionsReport(measureAitta(), others).markdown();
        options.report("collections", conditions, table);
        return 0;
    }

    private Measured measureRedis() throws IOException {
        try (var servers = options.servers(1, "collections-redis")) {
            var costs = measure("Redis", servers, servers.startRedis(), options.warmUp.dividedBy(10));
            return new Measured(
                    "Redis " + Deployment.version("redis-server"), Deployment.settingsOfRedis(servers), costs);
        }
    }

    private Measured measureKvrocks() throws IOException {
        try (var servers = options.servers(1, "collections-kvrocks")) {
            var costs = measure("Kvrocks", servers, servers.startKvrocks(), options.warmUp.dividedBy(10));
            return new Measured(
                    "Kvrocks " + Deployment.version("kvrocks"), Deployment.settingsOfKvrocks(servers), costs);
        }
    }

    private Measured measureAitta() throws IOException {
        try (var servers = options.servers(1, "collections-aitta")) {
            String javaOptions = TableCluster.javaOptions("");
            int port = Deployment.startAitta(servers, options.launcher, javaOptions);
            var costs = measure("Aitta", servers, port, options.warmUp.multipliedBy(3));
            return new Measured(
                    Deployment.nameOfAitta(options.launcher), Deployment.settingsOfAitta(javaOptions), costs);
        }
    }

    private Map<CollectionCommand, List<Cost>> measure(String name, Servers servers, int port, Duration warmUp) {
        var costs = new LinkedHashMap<CollectionCommand, List<Cost>>();
        try (var redis = Servers.jedis(port, TIMEOUT)) {
            System.err.println(name + ": warming up ...");
            warmUp(redis, Instant.now().plus(warmUp));
            for (int size : sizes) {
                System.err.printf("%s: %d elements ...%n", name, size);
                load(redis, size);
                servers.usage().settle(options.duration);
                for (CollectionCommand command : CollectionCommand.ALL) {
                    costs.computeIfAbsent(command, first -> new ArrayList<>()).add(cost(redis, command, size));
                }
            }
        }
        return costs;
    }

    /** Any error fails the run here, so a {@link Rejected} command is one that works on a smaller collection. */
    private static void warmUp(Jedis redis, Instant end) {
        do {
            load(redis, WARM_UP_SIZE);
            CollectionCommand.ALL.forEach(command -> medianMicros(redis, command, WARM_UP_SIZE, WARM_UP_STEP));
        } while (Instant.now().isBefore(end));
    }

    private static void load(Jedis redis, int size) {
        CollectionCommand.loads(size).forEach((start, element) -> {
            redis.del(start.split(" ")[1]);
            for (int first = 0; first < size; first += BATCH_ELEMENTS) {
                String elements = IntStream.range(first, size)
                        .limit(BATCH_ELEMENTS)
                        .mapToObj(element)
                        .collect(Collectors.joining(" "));
                send(redis, words(start + " " + elements));
            }
        });
    }

    private Cost cost(Jedis redis, CollectionCommand command, int size) {
        try {
            return new Took(medianMicros(redis, command, size, options.duration.dividedBy(20)));
        } catch (JedisDataException error) {
            return new Rejected(size, error.getMessage());
        }
    }

    private static double medianMicros(Jedis redis, CollectionCommand command, int size, Duration time) {
        if (command == CollectionCommand.DELETE) {
            return nanos(redis, command, size) / 1e3;
        }
        var samples = new ArrayList<Long>();
        Instant end = Instant.now().plus(time);
        while (samples.size() < Measurement.Result.RUNS || Instant.now().isBefore(end)) {
            samples.add(nanos(redis, command, size));
        }
        samples.sort(null);
        return samples.get(samples.size() / 2) / 1e3;
    }

    /** Runs the command for a random element, checks its reply, and undoes it. */
    private static long nanos(Jedis redis, CollectionCommand command, int size) {
        int number = ThreadLocalRandom.current().nextInt(size);
        byte[][] request = words(filled(command.command(), size, number, ""));
        long begin = System.nanoTime();
        Object received = send(redis, request);
        long nanos = System.nanoTime() - begin;
        String reply = CollectionCommand.summary(received);
        String expected = filled(command.reply(), size, number, reply);
        if (!reply.equals(expected)) {
            throw new IllegalStateException(Report.format(
                    "%s with %d elements has returned %s instead of %s", command.label(), size, reply, expected));
        }
        if (!command.undo().isEmpty()) {
            send(redis, words(filled(command.undo(), size, number, reply)));
        }
        return nanos;
    }

    private static byte[][] words(String command) {
        return SafeEncoder.encodeMany(command.split(" "));
    }

    private static Object send(Jedis redis, byte[][] words) {
        return redis.sendCommand(() -> words[0], Arrays.copyOfRange(words, 1, words.length));
    }
}
