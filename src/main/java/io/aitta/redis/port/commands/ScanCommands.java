package io.aitta.redis.port.commands;

import com.google.protobuf.ByteString;
import io.aitta.api.keys.ReadFreshness;
import io.aitta.api.scan.AtomicKeyScan;
import io.aitta.api.scan.SlotReader;
import io.aitta.api.scan.TableScan;
import io.aitta.common.KeyHash;
import io.aitta.common.keys.KeyPrefixes;
import io.aitta.kv.rows.Chunks;
import io.aitta.kv.rows.KeySpan;
import io.aitta.kv.rows.ValueTypes;
import io.aitta.partition.replica.requests.ReadLevel;
import io.aitta.redis.DataCommands;
import io.aitta.redis.commands.Glob;
import io.aitta.redis.commands.RedisException;
import io.aitta.redis.commands.ScanOptions;
import io.aitta.redis.port.CommandPlanner;
import io.aitta.redis.port.Plan;
import io.aitta.redis.port.Reply;
import io.aitta.redis.port.Request;
import io.aitta.redis.port.ScanCursors.Position;
import io.aitta.storage.rocksdb.ReplicaStore.Estimate;
import io.aitta.storage.rocksdb.ReplicaStore.Row;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/** Commands on all keys of a table. */
public final class ScanCommands {
    private static final int DEFAULT_PAGE = 10;
    private static final int MAX_ROWS = 8_192;
    private static final int PAGE_BYTES = 512 << 10;
    /** The maximum number of pages that one SCAN reads. Its reply may therefore have a cursor but no keys. */
    private static final int MAX_PAGES = 64;
    /** The number of keys that RANDOMKEY samples. In a table with fewer keys, its choice is uniform. */
    private static final int RANDOM_ROWS = 128;

    private static final int KEY_OVERHEAD_BYTES = 56;

    /** The coordinator locks the whole table while it reads the keys, so that must not take long. */
    private static final long MAX_LOCKED_KEYS = 100_000;

    /** The coordinator reads the values too, and has a limit of twice this size. */
    private static final long MAX_LOCKED_BYTES = 32 << 20;

    private static final String KEYS_ADVICE = "use SCAN, or a pattern with a longer literal prefix";

    private ScanCommands() {}

    private static void collect(Request request, ByteString key, List<ByteString> found) {
        request.client.collected().require(key.size() + KEY_OVERHEAD_BYTES);
        request.countScan(key.size(), 0);
        found.add(key);
    }

    static SlotReader reader(Request request, ReadLevel level) {
        return new SlotReader(
                request.services.node().partitions(),
                request.services.routing(),
                request.table(),
                ReadFreshness.at(level),
                nanos -> request.countScan(0, nanos));
    }

    /**
     * Returns a scan of the keys in a span. It finds every key that exists during
     * the whole scan, and may miss keys that are created or deleted meanwhile.
     */
    private static TableScan candidates(Request request, KeySpan span, Position from) {
        return TableScan.ofKeys(reader(request, request.client.readLevel()), span, from.bucket(), from.after());
    }

    private static CompletionStage<List<Row>> read(Request request, TableScan scan, int rows) {
        return scan.read(rows, PAGE_BYTES, request.services.deadline());
    }

    public static Plan scan(Request request) {
        var options = ScanOptions.read(request, 2, false);
        long cursor = ScanOptions.cursor(request, 1);
        String scope = request.table().id(0).encoded();
        var readable = request.readableKeys();
        var span = spanOf(options.pattern().orElse(Glob.ALL), readable);
        if (span.isEmpty()) {
            return new Plan.Async(
                    () -> CompletableFuture.completedFuture(Reply.value(ScanOptions.reply(0, List.of()))));
        }
        return new Plan.Async(() -> request.services
                .cursors()
                .find(scope, cursor, true)
                .thenCompose(from -> scan(request, options, readable, candidates(request, span.get(), from), from)));
    }

    /** Where the keys are that match a pattern and that the client may read; empty if there can be none. */
    private static Optional<KeySpan> spanOf(Glob pattern, KeyPrefixes readable) {
        return readable.narrow(pattern.literalPrefix()).map(KeySpan::ofPrefix);
    }

    private static CompletionStage<Reply> scan(
            Request request, ScanOptions options, KeyPrefixes readable, TableScan walk, Position from) {
        String scope = request.table().id(0).encoded();
        // A cursor shows the bucket of the last key that was read. With small pages, it would show that of each skipped
        // key.
        boolean skipsKeys = readable.list().size() > 1
                && !readable.includes(options.pattern().orElse(Glob.ALL).literalPrefix());
        var left = new AtomicInteger((int) Math.min(MAX_ROWS, options.count(DEFAULT_PAGE)));
        var matcher = options.limitedMatcher();
        var pages = new AtomicInteger();
        var found = new ArrayList<ByteString>();
        return repeatWhile(
                        () -> !walk.hasEnded() && left.get() > 0 && pages.getAndIncrement() < MAX_PAGES,
                        () -> read(request, walk, skipsKeys ? MAX_ROWS : left.get())
                                .thenAccept(rows -> {
                                    left.addAndGet(-rows.size());
                                    rows.stream()
                                            .filter(row -> readable.includes(row.key())
                                                    && matcher.test(row.key())
                                                    && hasWantedType(row, options))
                                            .forEach(row -> collect(request, row.key(), found));
                                }))
                .thenApply(done -> {
                    var next = walk.hasEnded()
                            ? Position.START
                            : from.movedTo(
                                    walk.cursor().slots().firstBucket(),
                                    walk.cursor().after());
                    return Reply.value(
                            ScanOptions.reply(request.services.cursors().keep(scope, from, next), found));
                });
    }

    private static boolean hasWantedType(Row row, ScanOptions options) {
        return options.type()
                .map(type -> type.equalsIgnoreCase(ValueTypes.name(row.value().type())))
                .orElse(true);
    }

    /** Visits all keys of a span, from one snapshot of each partition. The visitor gets a page at a time. */
    static CompletableFuture<Void> visitAll(
            Request request, ReadLevel level, KeySpan span, Consumer<List<Row>> visitor) {
        var walk = TableScan.ofKeysInSnapshots(reader(request, level), span);
        return repeatWhile(
                        () -> !walk.hasEnded(),
                        () -> read(request, walk, MAX_ROWS).thenAccept(visitor))
                .whenComplete((done, failure) -> walk.releaseSnapshots());
    }

    /**
     * Like {@link #visitAll}, but the keys are those of one instant.
     *
     * @return false if the table is written too often for that; the visitor has then seen nothing
     */
    static CompletableFuture<Boolean> visitOneState(Request request, KeySpan span, Consumer<List<Row>> visitor) {
        var scan = new AtomicKeyScan(reader(request, ReadLevel.STRONG), span, MAX_ROWS, PAGE_BYTES);
        return scan.open(request.services.deadline())
                .thenCompose(isOpen -> repeatWhile(
                                () -> isOpen && !scan.hasEnded(),
                                () -> scan.read(request.services.deadline()).thenAccept(visitor))
                        .thenApply(done -> isOpen))
                .whenComplete((done, failure) -> scan.release())
                .toCompletableFuture();
    }

    /** Whether a command on all keys must show one state. Neither cluster mode nor READONLY promises that. */
    static boolean needsOneState(Request request) {
        return !request.client.hasClusterRules(request.table()) && request.client.readLevel() == ReadLevel.STRONG;
    }

    /**
     * Plans KEYS or DBSIZE at the coordinator, whose locks give it one state however busy the table is. All other requests
     * wait meanwhile, so this is the last resort.
     *
     * @param advice what to do if the keys are too many, for the error message
     */
    static Plan withTableLocked(Request request, Estimate size, String advice) {
        if (size.keys() > MAX_LOCKED_KEYS || scannedBytes(size) > MAX_LOCKED_BYTES) {
            throw RedisException.limit("the table is split, too large to lock, and written too often to read one"
                    + " state of all its keys: " + advice);
        }
        return CommandPlanner.plan(request, DataCommands.named(request.command.name()));
    }

    /** A scan reads the values too, except for the chunks of large strings. */
    static long scannedBytes(Estimate size) {
        return Math.min(size.bytes(), size.keys() * Chunks.MAX_UNCHUNKED);
    }

    public static Plan keys(Request request) {
        var pattern = new Glob(request.raw(1));
        var readable = request.readableKeys();
        var span = spanOf(pattern, readable).orElse(null);
        if (span == null) {
            return new Plan.Async(() -> CompletableFuture.completedFuture(Reply.bulks(List.of())));
        }
        var found = new ArrayList<ByteString>();
        var bytes = new AtomicLong();
        var matcher = pattern.limitedMatcher();
        Consumer<List<Row>> visitor = rows -> {
            for (Row row : rows) {
                if (readable.includes(row.key()) && matcher.test(row.key())) {
                    collect(request, row.key(), found);
                    bytes.addAndGet(row.key().size());
                }
            }
            request.requireReplyFits(bytes.get());
        };
        if (!needsOneState(request)) {
            return new Plan.Async(() ->
                    visitAll(request, request.client.readLevel(), span, visitor).thenApply(done -> Reply.bulks(found)));
        }
        return new Plan.Later(() -> visitOneState(request, span, visitor)
                .thenCompose(isDone -> isDone
                        ? CompletableFuture.<Plan>completedFuture(Reply.bulks(found))
                        : keysWithTableLocked(request, pattern, span)));
    }

    private static CompletionStage<Plan> keysWithTableLocked(Request request, Glob pattern, KeySpan span) {
        // The coordinator does not know the client's grants, and returns every key that matches.
        if (!request.readableKeys().includes(pattern.literalPrefix())) {
            throw RedisException.limit(
                    "the table is split, and written too often to read one state of all its keys: use SCAN,"
                            + " or a pattern that begins with one of the token's key prefixes");
        }
        return reader(request, ReadLevel.STRONG)
                .count(span, request.services.deadline())
                .thenApply(size -> withTableLocked(request, size, KEYS_ADVICE));
    }

    public static Plan randomKey(Request request) {
        var sample = new KeySample(request);
        return new Plan.Async(() -> repeatWhile(() -> !sample.isComplete, sample::readPage)
                .thenCompose(done -> sample.choose())
                .thenApply(key -> key == null ? Reply.NIL : Reply.bulk(key)));
    }

    /**
     * Picks the key for RANDOMKEY. It samples up to {@link #RANDOM_ROWS} keys, starting at a random bucket and wrapping
     * around, and chooses one of them. If the sample may cover only part of the chosen key's bucket, the store seeks to
     * a random key of that bucket instead, so that the bucket's later keys can be chosen too.
     */
    private static final class KeySample {
        private final Request request;
        private final long deadlineNanos;
        private final int firstBucket = ThreadLocalRandom.current().nextInt(KeyHash.BUCKETS);
        private final List<ByteString> keys = new ArrayList<>();
        private TableScan walk;
        private boolean hasWrapped;
        boolean isComplete;

        KeySample(Request request) {
            this.request = request;
            deadlineNanos = request.services.deadline();
            walk = candidates(request, KeySpan.ALL, new Position(firstBucket, null, 0));
        }

        CompletionStage<Void> readPage() {
            requireTime(deadlineNanos, "most of them have expired and are being removed; try again later");
            return read(request, walk, RANDOM_ROWS - keys.size()).thenAccept(this::add);
        }

        private void add(List<Row> rows) {
            for (Row row : rows) {
                if (hasWrapped && bucketOf(row.key()) >= firstBucket) {
                    isComplete = true;
                    return;
                }
                keys.add(row.key());
            }
            isComplete = keys.size() >= RANDOM_ROWS || walk.hasEnded() && hasWrapped;
            if (walk.hasEnded()) {
                hasWrapped = true;
                walk = candidates(request, KeySpan.ALL, Position.START);
            }
        }

        /** Chooses the key once the sample is complete. The result is null if the table is empty. */
        CompletionStage<@Nullable ByteString> choose() {
            if (keys.isEmpty()) {
                return CompletableFuture.completedFuture(null);
            }
            var chosen = keys.get(ThreadLocalRandom.current().nextInt(keys.size()));
            int bucket = bucketOf(chosen);
            boolean mayHaveMore = keys.size() >= RANDOM_ROWS && bucket == bucketOf(keys.get(keys.size() - 1));
            return mayHaveMore
                    ? reader(request, request.client.readLevel())
                            .randomKey(bucket, deadlineNanos)
                            .thenApply(sought -> sought.orElse(chosen))
                    : CompletableFuture.completedFuture(chosen);
        }

        private static int bucketOf(ByteString key) {
            return KeyHash.bucketOf(key.toByteArray());
        }
    }

    static void requireTime(long deadlineNanos, String advice) {
        if (System.nanoTime() - deadlineNanos > 0) {
            throw RedisException.limit("the table has too many keys to finish within the request deadline: " + advice);
        }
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

    /** Counts the keys of the client's table. For large partitions the count is an estimate. */
    static CompletionStage<Estimate> count(Request request, ReadLevel level, long deadlineNanos) {
        return reader(request, level).count(KeySpan.ALL, deadlineNanos);
    }
}
