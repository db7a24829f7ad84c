package io.aitta.api.redis;

import com.google.protobuf.ByteString;
import io.aitta.api.ApiException;
import io.aitta.kv.KeySpan;
import io.aitta.kv.ValueTypes;
import io.aitta.kv.redis.Glob;
import io.aitta.partition.replica.PartitionAccess.CountReply;
import io.aitta.partition.replica.PartitionAccess.ReadLevel;
import io.aitta.partition.replica.PartitionAccess.Rejection;
import io.aitta.storage.rocksdb.ReplicaStore.Row;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.BooleanSupplier;
import java.util.function.Supplier;
import java.util.stream.IntStream;

/** Commands on all keys of a table. */
final class ScanCommands {
    private static final int DEFAULT_PAGE = 10;
    /** The maximum number of pages that one SCAN reads. Its reply may therefore have a cursor but no keys. */
    private static final int MAX_PAGES = 64;
    /** The number of keys that RANDOMKEY reads and chooses from. */
    private static final int RANDOM_ROWS = 64;

    private static final int KEY_OVERHEAD_BYTES = 56;

    private ScanCommands() {}

    private static void collect(Request request, ByteString key, List<ByteString> found) {
        request.client.collected.require(key.size() + KEY_OVERHEAD_BYTES);
        found.add(key);
    }

    static Plan scan(Request request) {
        var options = ScanOptions.read(request, 2, false);
        Object scope = request.table().id(0);
        var from = ScanOptions.from(request, 1, scope);
        var walk = new KeyScanner(request, options.pattern().orElse(Glob.ALL), from);
        var left = new AtomicInteger((int) Math.min(KeyScanner.MAX_ROWS, options.count(DEFAULT_PAGE)));
        var pages = new AtomicInteger();
        var found = new ArrayList<ByteString>();
        return new Plan.Alone(() -> repeatWhile(
                        () -> !walk.hasEnded() && left.get() > 0 && pages.getAndIncrement() < MAX_PAGES,
                        () -> walk.next(left.get()).thenAccept(rows -> {
                            left.addAndGet(-rows.size());
                            rows.stream()
                                    .filter(row -> isWanted(row, options))
                                    .forEach(row -> collect(request, row.key(), found));
                        }))
                .thenApply(done -> {
                    long cursor =
                            walk.hasEnded() ? 0 : request.services.cursors().keep(scope, walk.position());
                    return ScanOptions.reply(cursor, found);
                }));
    }

    private static boolean isWanted(Row row, ScanOptions options) {
        return options.matches(row.key())
                && options.type()
                        .map(type -> type.equalsIgnoreCase(
                                ValueTypes.name(row.value().type())))
                        .orElse(true);
    }

    static Plan keys(Request request) {
        var pattern = new Glob(request.raw(1));
        var walk = new KeyScanner(request, pattern, Cursors.Position.START);
        var found = new ArrayList<ByteString>();
        var bytes = new AtomicLong();
        return new Plan.Alone(() -> repeatWhile(() -> !walk.hasEnded(), () -> walk.next(KeyScanner.MAX_ROWS)
                        .thenAccept(rows -> {
                            for (Row row : rows) {
                                if (pattern.isAll() || pattern.matches(row.key().toByteArray())) {
                                    collect(request, row.key(), found);
                                    bytes.addAndGet(row.key().size());
                                }
                            }
                            request.requireReplyFits(bytes.get(), "use SCAN");
                        }))
                .thenApply(done -> Reply.bulks(found)));
    }

    /** Picks a key from the first non-empty partition, starting at a random one. The distribution is not uniform. */
    static Plan randomKey(Request request) {
        int partitions = request.table().partitions();
        int first = ThreadLocalRandom.current().nextInt(partitions);
        var looked = new AtomicInteger();
        var found = new ArrayList<Row>();
        return new Plan.Alone(() -> repeatWhile(() -> found.isEmpty() && looked.get() < partitions, () -> {
                    int partition = (first + looked.getAndIncrement()) % partitions;
                    return new KeyScanner(request, Glob.ALL, new Cursors.Position(partition, null, 0))
                            .next(RANDOM_ROWS)
                            .thenAccept(found::addAll);
                })
                .thenApply(done -> found.isEmpty()
                        ? Reply.NIL
                        : Reply.bulk(found.get(ThreadLocalRandom.current().nextInt(found.size()))
                                .key())));
    }

    /** Runs asynchronous steps sequentially. Steps that complete synchronously do not grow the stack. */
    private static CompletableFuture<Void> repeatWhile(
            BooleanSupplier condition, Supplier<CompletionStage<Void>> step) {
        var end = new CompletableFuture<Void>();
        repeatWhile(condition, step, end);
        return end;
    }

    private static void repeatWhile(
            BooleanSupplier condition, Supplier<CompletionStage<Void>> step, CompletableFuture<Void> end) {
        try {
            while (condition.getAsBoolean()) {
                var next = step.get().toCompletableFuture();
                if (!next.isDone()) {
                    next.whenComplete((done, failure) -> {
                        if (failure == null) {
                            repeatWhile(condition, step, end);
                        } else {
                            end.completeExceptionally(failure);
                        }
                    });
                    return;
                }
                next.join();
            }
            end.complete(null);
        } catch (RuntimeException failure) {
            end.completeExceptionally(failure);
        }
    }

    static Plan size(Request request) {
        return new Plan.Alone(() -> count(request).thenApply(Reply::integer));
    }

    /** Counts the keys of the client's table. For large partitions the count is an estimate. */
    static CompletionStage<Long> count(Request request) {
        var routes = request.table();
        List<CompletableFuture<CountReply>> counts = IntStream.range(0, routes.partitions())
                .mapToObj(partition -> request.services
                        .node()
                        .partitions()
                        .count(routes.id(partition), KeySpan.ALL, ReadLevel.STRONG, request.services.deadline())
                        .toCompletableFuture())
                .toList();
        return CompletableFuture.allOf(counts.toArray(CompletableFuture[]::new))
                .thenApply(done ->
                        counts.stream().mapToLong(count -> keysOf(count.join())).sum());
    }

    private static long keysOf(CountReply response) {
        if (response instanceof Rejection rejected) {
            throw ApiException.of(rejected);
        }
        return ((CountReply.Counted) response).estimate().keys();
    }
}
