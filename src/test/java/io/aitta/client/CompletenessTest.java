package io.aitta.client;

import static com.google.protobuf.ByteString.copyFromUtf8;

import com.google.protobuf.ByteString;
import io.aitta.Await;
import io.aitta.SingleNodeFixture;
import io.aitta.proto.v1.CreateTableRequest;
import io.aitta.proto.v1.DropTableRequest;
import io.aitta.proto.v1.KeyValue;
import io.aitta.proto.v1.ListTablesRequest;
import io.aitta.proto.v1.ValueType;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.function.Supplier;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** The Java client's program for {@link ApiCoverage}. {@code ConformanceIT} runs those of the other clients. */
@Timeout(120)
class CompletenessTest extends SingleNodeFixture {
    private static final ByteString KEY = copyFromUtf8("{t}a");
    private static final ByteString ONE = copyFromUtf8("1");
    private static final Duration HOUR = Duration.ofHours(1);

    @Test
    void theJavaClientSendsEachCallAndField() throws InterruptedException {
        try (var coverage = new ApiCoverage(aitta.endpoint())) {
            for (boolean pipelining : List.of(true, false)) {
                var builder = AittaClient.builder().endpoints(coverage.endpoint());
                try (var client = builder.deadline(Duration.ofMinutes(1))
                        .pipelining(pipelining)
                        .build()) {
                    var table = client.table("default");
                    write(table);
                    read(table.withConsistency(Consistency.eventual(HOUR)));
                    table.withConsistency(Consistency.SESSION).get(KEY).await();
                    useRangesAndSnapshots(table);
                    useLeases(table);
                    table.flush().await();
                    if (!pipelining) {
                        watchAndLock(table);
                        manageTables(client);
                    }
                }
            }
            coverage.assertComplete("the Java client", ApiCoverage.OMITTED_BY_JAVA);
        }
    }

    private static void write(AittaTable table) {
        var options = SetOptions.DEFAULT.expiringAfter(HOUR).returningPrevious();
        table.set(KEY, ONE, options.onlyIf(Condition.absent())).await();
        table.delete(KEY, DeleteOptions.DEFAULT.returningPrevious().onlyIf(Condition.hasVersion(1)))
                .await();
        table.withAcknowledgement(Acknowledgement.FAST).append(KEY, ONE).await();
        table.increment(KEY, 1).await();
        table.expire(KEY, HOUR).await();
        table.persist(KEY).await();
        table.setFields(copyFromUtf8("hash"), Map.of(ONE, ONE), HOUR).await();
        table.multiSet(List.of(Map.entry(copyFromUtf8("{t}b"), ONE)), HOUR).await();
        var set = KeyValue.newBuilder().setKey(copyFromUtf8("set"));
        set.getCollectionBuilder()
                .setType(ValueType.VALUE_TYPE_SET)
                .addElementsBuilder()
                .addItems(ONE);
        table.multiSetEntries(List.of(set.build())).await();
        table.multiDelete("set").await();
        table.deleteRange(KeyRange.ofPrefix("hash")).await();
        var transaction = Transaction.builder()
                .when(KEY, Condition.hasValue(ONE))
                .then(Operation.set(KEY, ONE, HOUR), Operation.append(KEY, ONE), Operation.increment(KEY, 1))
                .then(Operation.expire(KEY, HOUR), Operation.persist(KEY), Operation.delete("other"))
                .otherwise(Operation.get(KEY));
        table.transaction(transaction.build()).await();
    }

    private static void read(AittaTable table) {
        table.get(KEY).await();
        table.exists(KEY).await();
        table.timeToLive(KEY).await();
        table.multiGet(List.of(KEY)).await();
        table.execute("STRLEN", "{t}a").await();
        var range = KeyRange.ofTag("t").withPrefix(copyFromUtf8("{")).withBounds(KEY, copyFromUtf8("~"));
        table.count(range).await();
        var options = ScanOptions.DEFAULT.keysOnly().ordered().relaxed().pageSize(1);
        table.scan(range, options).forEachRemaining(entry -> {});
    }

    private static void useRangesAndSnapshots(AittaTable table) {
        var range = KeyRange.ofTag("t");
        var last = ScanOptions.DEFAULT.reverse().keysOnly().limit(1);
        try (var snapshot = table.snapshot(range, HOUR)) {
            snapshot.countExactly(range).await();
        }
        table.transact(tx -> tx.scan(range, last).next());
        var transaction = Transaction.builder()
                .whenEmpty(range)
                .then(Operation.scan(range, last), Operation.count(range), Operation.deleteRange(range));
        table.transaction(transaction.build()).await();
    }

    private static void useLeases(AittaTable table) {
        try (var lease = table.lease(HOUR, LeaseOptions.DEFAULT.beside(KEY).withHolder("ann"))) {
            var attached = SetOptions.DEFAULT.attachedTo(lease);
            table.set(KEY, ONE, attached).await();
            table.multiSet(List.of(Map.entry(KEY, ONE)), attached).await();
            table.transaction(Transaction.of(Operation.set(KEY, ONE, attached))).await();
            var keeping = SetOptions.DEFAULT.keepingLease();
            table.set(KEY, ONE, keeping).await();
            table.transaction(Transaction.of(Operation.set(KEY, ONE, keeping))).await();
            table.keepAlive(lease.id()).await();
        }
    }

    private static void watchAndLock(AittaTable table) throws InterruptedException {
        try (var feed = table.watch(WatchTarget.table().withListing())) {
            feed.standing().toCompletableFuture().join();
            try (var resumed = table.watch(WatchTarget.key(KEY), feed.token())) {
                resumed.standing().toCompletableFuture().join();
            }
        }
        table.election("lock").leader().await();
        var mutex = table.mutex("lock").withHolder("ann").withLease(Duration.ofSeconds(5));
        // On a slow machine, a lease can be lost before its first renewal.
        boolean isRenewed = false;
        while (!isRenewed) {
            try (var lock = mutex.tryAcquire(HOUR).orElseThrow();
                    var lease = table.lease(Duration.ofSeconds(5))) {
                isRenewed = isRenewed(lock::remaining) && isRenewed(lease::remaining);
            }
        }
    }

    /** A lease ends at most 4 s from now, until a renewal moves its end. Returns false if it is lost before. */
    private static boolean isRenewed(Supplier<Duration> remaining) {
        long start = System.nanoTime();
        Await.until("the lease is renewed or lost", () -> {
            long elapsedNanos = System.nanoTime() - start;
            Duration left = remaining.get();
            return left.isZero() || left.plusNanos(elapsedNanos).toMillis() > 4_000;
        });
        return remaining.get().isPositive();
    }

    private static void manageTables(AittaClient client) {
        client.admin()
                .createTable(CreateTableRequest.newBuilder()
                        .setName("t")
                        .setPartitions(1)
                        .build());
        client.admin().listTables(ListTablesRequest.getDefaultInstance());
        client.admin().dropTable(DropTableRequest.newBuilder().setName("t").build());
    }
}
