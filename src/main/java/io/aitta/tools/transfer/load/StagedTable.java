package io.aitta.tools.transfer.load;

import static java.util.Objects.requireNonNull;

import com.google.common.collect.Lists;
import com.google.protobuf.ByteString;
import io.aitta.client.AittaException;
import io.aitta.common.KeyHash;
import io.aitta.common.SlotRange;
import io.aitta.kv.rows.RowLayout;
import io.aitta.proto.v1.RowTotals;
import io.aitta.redis.rdb.RdbFile;
import io.aitta.tools.transfer.IndexDefinitions;
import io.aitta.tools.transfer.Pump;
import io.aitta.tools.transfer.Row;
import io.aitta.tools.transfer.Totals;
import java.io.IOException;
import java.util.List;
import java.util.OptionalLong;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.BooleanSupplier;
import org.jspecify.annotations.Nullable;

/** The keys that an import has read for one table, which reach it by a load, or else by ordinary writes. For one thread. */
final class StagedTable implements KeyLoad.Omissions {
    /** A value of a key, as the origin of its rows. The number tells a repeated key's values apart. */
    record Origin(StagedTable table, ByteString key, long number) {}

    final int database;
    final ImportedTable table;
    final KeyLoad keys;
    private final TableImport.Options options;
    private final TableImport.Listener listener;
    private final AtomicLong malformed = new AtomicLong();
    private final AtomicLong kept = new AtomicLong();
    private boolean isForLoad;

    /** Null unless a load has begun, and is neither finished nor cancelled. */
    private @Nullable TableLoader loader;

    private RowTotals loaded = RowTotals.getDefaultInstance();
    private List<List<String>> indexes = List.of();

    StagedTable(
            int database,
            ImportedTable table,
            boolean isForLoad,
            TableImport.Options options,
            TableImport.Listener listener) {
        this.database = database;
        this.table = table;
        this.isForLoad = isForLoad;
        this.options = options;
        this.listener = listener;
        keys = new KeyLoad(options.directory(), KeyLoad.DEFAULT_MEMORY_BYTES, table.limits());
    }

    /** False if the keys must be written with {@link #replay}. */
    boolean isForLoad() {
        return isForLoad;
    }

    boolean hasUnfinishedLoad() {
        return loader != null;
    }

    /** The keys of the finished load. */
    Totals loadedKeys() {
        return isForLoad ? new Totals(loaded.getKeys(), kept.get(), malformed.get(), 0) : Totals.NONE;
    }

    @Override
    public synchronized void malformed(ByteString key, String problem) {
        malformed.incrementAndGet();
        listener.failed(RdbFile.describe(database, key) + ": " + problem);
        if (!options.skipsErrors()) {
            throw new TableImport.BadInput(
                    "table '" + table.name + "' is unchanged; --on-error skip leaves such keys out");
        }
    }

    @Override
    public boolean replaces(ByteString key) {
        kept.addAndGet(options.ifAbsent() ? 1 : 0);
        return !options.ifAbsent();
    }

    /** Does all that clients cannot see: loads the table's next generation, or checks that all keys can be written. */
    void prepare(String source, BooleanSupplier isStopped) throws IOException {
        try {
            if (isForLoad) {
                loader = table.begin(source, keys.estimatedBytes(), listener.ofLoads(), isStopped);
                loaded = loader.fill(keys.rows(loader.load().getVersion(), this));
            }
        } catch (AittaException failure) {
            fallBack(failure);
        }
        if (!isForLoad && !options.skipsErrors()) {
            keys.rows(1, this).write(SlotRange.ALL, (key, row) -> {
                TableImport.canStopped(isStopped);
                listener.working("checking the keys", RowLayout.bucketOf(key), KeyHash.BUCKETS);
            });
        }
    }

    /** Switches to the loaded generation, unless the table has got keys meanwhile. */
    void finishLoad() {
        try {
            indexes = table.indexes();
            requireNonNull(loader).finish(Lists.transform(indexes, IndexDefinitions::bytesOf));
            loader = null;
        } catch (AittaException failure) {
            fallBack(failure);
        }
    }

    /** Waits until the search indexes that the empty table had can be used again. */
    void awaitIndexes(BooleanSupplier isStopped) {
        table.awaitBuilt(indexes, share -> {
            TableImport.canStopped(isStopped);
            listener.working("building the search indexes", Math.round(share * 10_000), 10_000);
        });
    }

    private void fallBack(AittaException failure) {
        if (!table.isOvertaken(failure, loader != null)) {
            throw failure;
        }
        listener.ofLoads()
                .warn("another client writes to table '" + table.name
                        + "' too, so the keys are written one by one, which is slower");
        cancelLoad();
        isForLoad = false;
    }

    void cancelLoad() {
        try {
            if (loader != null) {
                loader.cancel();
                loader = null;
            }
        } catch (AittaException failure) {
            listener.ofLoads().warn("the load cannot be cancelled: " + failure.messageWithReason());
        }
    }

    /** Passes the keys from a bucket on to a pump. Its cursor is the last complete bucket. */
    void replay(int firstBucket, Pump<Origin> pump) throws IOException {
        for (int bucket = firstBucket; bucket < KeyHash.BUCKETS; bucket++) {
            var origin = new Origin(this, ByteString.EMPTY, 0);
            var remaining = OptionalLong.empty();
            boolean isLeftOut = false;
            for (var sorted = keys.partsOf(bucket); sorted.hasNext(); ) {
                var encoded = sorted.next();
                var key = RowLayout.keyIn(encoded.key());
                var part = KeyPart.decode(encoded.content());
                if (part.offset() == 0 || !key.equals(origin.key)) {
                    origin = new Origin(this, key, origin.number + 1);
                    remaining = part.expiresAtMillis() == 0
                            ? OptionalLong.empty()
                            : OptionalLong.of(part.expiresAtMillis() - table.nowMillis());
                    isLeftOut = remaining.orElse(1) <= 0;
                }
                isLeftOut |= part.elements().isEmpty();
                if (!isLeftOut) {
                    pump.write(origin, new Row(key, part.type(), part.offset(), part.elements(), remaining));
                }
                listener.working("writing the keys", bucket, KeyHash.BUCKETS);
            }
            pump.reached(database, ByteString.copyFrom(new byte[] {(byte) bucket}));
        }
    }
}
