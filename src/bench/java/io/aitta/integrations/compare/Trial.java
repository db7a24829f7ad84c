package io.aitta.integrations.compare;

import com.google.common.collect.ArrayListMultimap;
import io.aitta.integrations.compare.Measurement.Result;
import io.aitta.tools.bench.Bench;
import io.aitta.tools.bench.BenchPlan;
import io.aitta.tools.bench.BenchReport;
import io.aitta.tools.bench.BenchStore;
import io.aitta.tools.bench.Distribution;
import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.EnumMap;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;

/**
 * Fills, warms up and measures one system. It throws {@link IllegalStateException} if any operation fails, because
 * errors can be faster than work.
 *
 * @param duration of one run of a load
 */
record Trial(Contender contender, Deployment deployment, Servers servers, int keys, Duration duration) {
    static final int VALUE_BYTES = 100;
    static final Duration TIMEOUT = Duration.ofSeconds(20);
    private static final Duration FILL_TIMEOUT = Duration.ofSeconds(100);

    /** A round of the warm-up runs each load for this fraction of {@link #duration}. */
    private static final int ROUND_DIVISOR = 10;

    private record Load(int partitions, Scenario scenario) {}

    /** @param maxWarmUp after which the warm-up stops, level or not. It has at least {@link WarmUp#MIN_ROUNDS} */
    Measurement run(Duration maxWarmUp, List<String> conditions) throws IOException, InterruptedException {
        var loads = new ArrayList<Load>();
        Instant begin = Instant.now();
        for (int partitions : contender.tables()) {
            contender.scenarios(partitions).forEach(scenario -> loads.add(new Load(partitions, scenario)));
            fill(new Load(partitions, contender.scenarios(partitions).get(0)));
        }
        WarmUp warmUp = warmUp(loads, Instant.now().plus(maxWarmUp));
        double warmUpSeconds = Duration.between(begin, Instant.now()).toMillis() / 1e3;
        // The loads take turns, so that the spread shows a drift of the machine.
        var runs = ArrayListMultimap.<Load, Result>create();
        for (int run = 0; run < Result.RUNS; run++) {
            for (Load load : loads) {
                runs.put(load, measure(load));
            }
        }
        var results = new TreeMap<Integer, Map<Scenario, Result>>();
        for (Load load : loads) {
            results.computeIfAbsent(load.partitions, partitions -> new EnumMap<>(Scenario.class))
                    .put(load.scenario, Result.medianOf(runs.get(load)));
        }
        return new Measurement(
                deployment.name(),
                deployment.settings(),
                conditions,
                warmUpSeconds,
                warmUp.rates(),
                warmUp.isLevel(),
                results);
    }

    private void fill(Load load) throws IOException, InterruptedException {
        Bench bench = bench(load, duration);
        CompletableFuture.delayedExecutor(FILL_TIMEOUT.toSeconds(), TimeUnit.SECONDS)
                .execute(bench::stop);
        if (!bench.load()) {
            throw new IllegalStateException("the keys were not written in " + FILL_TIMEOUT.toSeconds() + " s");
        }
    }

    /** Each round has all loads, because a JVM compiles its code again when it meets a new kind of request. */
    private WarmUp warmUp(List<Load> loads, Instant end) throws IOException {
        var warmUp = new WarmUp();
        Duration slice = duration.dividedBy(ROUND_DIVISOR);
        while (warmUp.rates().size() < WarmUp.MIN_ROUNDS
                || !warmUp.isLevel() && Instant.now().isBefore(end)) {
            var rates = new ArrayList<Double>();
            for (Load load : loads) {
                rates.add(run(load, slice).perSecond());
            }
            warmUp.addRound(rates);
            int round = warmUp.rates().size();
            System.err.printf(
                    "%s: warm-up round %d: %s/s%n",
                    contender, round, Measurement.rounded(warmUp.rates().get(round - 1)));
        }
        return warmUp;
    }

    private Result measure(Load load) throws IOException {
        BenchReport report = run(load, duration);
        if (report.perSecond() == 0) {
            throw new IllegalStateException(load.scenario.label + ": no operation succeeded in time");
        }
        var latencies = report.latencies().values().iterator().next();
        var result = new Result(report.perSecond(), latencies.p50(), latencies.p99());
        String table = load.partitions == 1 ? "" : ", " + load.partitions + " partitions";
        System.err.printf("%s%s: %-24s %s/s%n", contender, table, load.scenario.label, result.rate());
        return result;
    }

    private BenchReport run(Load load, Duration time) throws IOException {
        BenchReport report = bench(load, time).run();
        servers.requireAlive();
        if (report.errorCount() + report.missing() + report.timedOut() > 0) {
            throw new IllegalStateException(Report.format(
                    "%s: errors %s, %d missing keys, %d timeouts",
                    load.scenario.label, report.errors(), report.missing(), report.timedOut()));
        }
        return report;
    }

    private Bench bench(Load load, Duration time) throws IOException {
        Scenario scenario = load.scenario;
        BenchStore store = deployment.stores().of(load.partitions, scenario);
        boolean multi = scenario.batch > 1 && store instanceof PlainStore;
        var plan = new BenchPlan(
                scenario.workload,
                Distribution.UNIFORM,
                scenario.clients,
                scenario.batch,
                multi,
                keys,
                VALUE_BYTES,
                time,
                Duration.ZERO,
                0,
                false,
                TIMEOUT);
        return new Bench(store, plan, second -> {});
    }
}
