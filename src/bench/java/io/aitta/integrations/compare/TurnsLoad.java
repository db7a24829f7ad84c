package io.aitta.integrations.compare;

import com.google.protobuf.ByteString;
import io.aitta.client.AittaTable;
import io.aitta.tools.bench.BenchPlan;
import io.aitta.tools.bench.BenchStore;
import io.aitta.tools.bench.Distribution;
import java.time.Duration;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ThreadLocalRandom;

/** A load of {@link TurnsCompare}. Most are a {@link Scenario}; the others borrow its clients, and send their own requests. */
enum TurnsLoad {
    SERIAL_WRITES(Scenario.SERIAL_WRITES),
    UNARY_WRITES(Scenario.UNARY_WRITES),
    BATCHED_WRITES(Scenario.BATCHED_WRITES),
    UNARY_READS(Scenario.UNARY_READS),
    SERIAL_READS("reads, one unary call at a time", Scenario.UNARY_READS),
    SERIAL_GET("GET, one connection", Scenario.GET),
    GET(Scenario.GET),
    PIPELINED_GET(Scenario.PIPELINED_GET),
    LARGE_WRITES("writes of 100 KB, one at a time", Scenario.SERIAL_WRITES),
    SERIAL_TRANSFERS("transfers, one at a time", Scenario.SERIAL_WRITES),
    TRANSFERS("transfers, 64 in flight", Scenario.WRITES),
    LOCK("a lock, taken and released", Scenario.SERIAL_WRITES),
    STEADY_WRITES("writes, 500 a second", Scenario.WRITES);

    static final int KEYS = 10_000;

    private static final int STEADY_RATE = 500;
    private static final int LARGE_KEYS = 100;
    private static final int LARGE_BYTES = 100_000;

    /** A steady load runs this many times as long as the others, so that its tail has enough requests. */
    private static final int STEADY_FACTOR = 3;

    final String label;
    final Scenario scenario;

    TurnsLoad(Scenario scenario) {
        this(scenario.label, scenario);
    }

    TurnsLoad(String label, Scenario scenario) {
        this.label = label;
        this.scenario = scenario;
    }

    BenchPlan plan(BenchStore store, Duration time) {
        boolean isSteady = this == STEADY_WRITES;
        return new BenchPlan(
                scenario.workload,
                Distribution.UNIFORM,
                this == SERIAL_READS || this == SERIAL_GET ? 1 : scenario.clients,
                scenario.batch,
                scenario.batch > 1 && store instanceof PlainStore,
                KEYS,
                Trial.VALUE_BYTES,
                isSteady ? time.multipliedBy(STEADY_FACTOR) : time,
                Duration.ZERO,
                isSteady ? STEADY_RATE : 0,
                false,
                Trial.TIMEOUT);
    }

    /** @param plain sends the requests of {@link #scenario} to the table */
    BenchStore onAitta(BenchStore plain, AittaTable table) {
        return switch (this) {
            case LARGE_WRITES -> largeWrites(plain);
            case SERIAL_TRANSFERS, TRANSFERS -> new RequestLoad(() -> Accounts.transfer(table, Accounts.payer()));
            case LOCK -> new RequestLoad(() -> CompletableFuture.runAsync(() -> lockAndRelease(table)));
            default -> plain;
        };
    }

    /** Empty for the lock, which in etcd is a recipe of each client library, and for the Redis port. */
    Optional<BenchStore> onEtcd(EtcdStore etcd) {
        return switch (this) {
            case LARGE_WRITES -> Optional.of(largeWrites(etcd));
            case SERIAL_TRANSFERS, TRANSFERS ->
                Optional.of(new RequestLoad(() -> etcd.transfer(Accounts.payer(), Accounts.payee())));
            case LOCK, SERIAL_GET, GET, PIPELINED_GET -> Optional.empty();
            default -> Optional.of(etcd);
        };
    }

    private static BenchStore largeWrites(BenchStore store) {
        var bytes = new byte[LARGE_BYTES];
        ThreadLocalRandom.current().nextBytes(bytes);
        var value = ByteString.copyFrom(bytes);
        return new RequestLoad(() -> store.set(
                ByteString.copyFromUtf8("large-" + ThreadLocalRandom.current().nextInt(LARGE_KEYS)), value));
    }

    private static void lockAndRelease(AittaTable table) {
        try {
            table.mutex("lock").acquire().close();
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new IllegalStateException("interrupted", e);
        }
    }
}
