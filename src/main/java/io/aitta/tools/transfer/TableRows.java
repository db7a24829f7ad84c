package io.aitta.tools.transfer;

import com.google.common.base.Suppliers;
import com.google.common.math.LongMath;
import com.google.protobuf.ByteString;
import io.aitta.client.AittaException;
import io.aitta.client.AittaTable;
import io.aitta.client.KeyRange;
import io.aitta.client.ScanEntry;
import io.aitta.client.ScanOptions;
import io.aitta.client.ScanPage;
import io.aitta.kv.rows.ValueTypes;
import io.aitta.kv.types.Element;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.RedisReply;
import io.aitta.proto.v1.ValueType;
import io.aitta.redis.commands.DumpCommands;
import io.aitta.redis.types.StringParts;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.LongSupplier;
import java.util.function.Supplier;

/**
 * The rows of a table scan, as the source of an export. While one page is written the next is fetched, and no more than
 * these two are held in memory. Each row has its own origin, so that the {@link Pump} counts all rows of a collection.
 *
 * @param pages fetches the page after a cursor. The scan must continue even if its snapshot is lost; see {@link
 *     io.aitta.client.AittaTable#scanPage}
 * @param commands runs a Redis command, and waits for its reply
 * @param snapshots reads the collections that do not fit into one reply
 * @param clock the cluster's time
 */
public record TableRows(
        Function<ByteString, CompletionStage<ScanPage>> pages,
        Function<List<ByteString>, RedisReply> commands,
        KeySnapshots snapshots,
        LongSupplier clock)
        implements Pump.Source<Object> {
    /** @param arrivedNanos the times to live count from here, however long a slow reader of the export delays the rows */
    private record Fetched(ScanPage page, long arrivedNanos) {}

    /** Whether a scan finds any key. A page can be empty although later pages are not. */
    public static boolean hasKeys(AittaTable table) {
        var page = new ScanPage(List.of(), ByteString.EMPTY);
        do {
            page = table.scanPage(KeyRange.all(), ScanOptions.DEFAULT.keysOnly(), page.cursor())
                    .await();
        } while (page.entries().isEmpty() && !page.isLast());
        return !page.entries().isEmpty();
    }

    /** @throws AittaException if a page cannot be fetched */
    @Override
    public void read(Checkpoint.State from, Pump<Object> pump) throws IOException {
        var cursor = ByteString.copyFrom(from.cursor());
        var coming = fetch(cursor);
        while (true) {
            var fetched = await(coming, cursor, pump);
            ScanPage page = fetched.page();
            cursor = page.cursor();
            if (!page.isLast()) {
                coming = fetch(cursor);
            }
            for (ScanEntry entry : page.entries()) {
                read(entry, fetched.arrivedNanos(), pump);
            }
            if (page.isLast()) {
                // No checkpoint: the empty cursor of the last page would mean the beginning.
                return;
            }
            pump.reached(0, cursor);
        }
    }

    private CompletionStage<Fetched> fetch(ByteString cursor) {
        return pages.apply(cursor).thenApply(page -> new Fetched(page, System.nanoTime()));
    }

    private Fetched await(CompletionStage<Fetched> coming, ByteString cursor, Pump<Object> pump) {
        for (int tries = 1; ; tries++) {
            try {
                return (tries == 1 ? coming : fetch(cursor))
                        .toCompletableFuture()
                        .get();
            } catch (ExecutionException failed) {
                AittaException e = AittaException.of(failed);
                if (e.retryAfter().isEmpty() || tries == Pump.TRIES) {
                    throw e;
                }
                pump.canStopped();
            } catch (InterruptedException e) {
                throw new AittaException.Unavailable(ErrorReason.INTERRUPTED, "interrupted while waiting for rows");
            }
        }
    }

    private void read(ScanEntry entry, long arrivedNanos, Pump<Object> pump) throws IOException {
        var rest = entry.value().timeToLive().stream()
                .mapToLong(Duration::toMillis)
                .findAny();
        long expiresAtMillis = rest.isEmpty()
                ? 0
                : LongMath.saturatedAdd(
                        clock.getAsLong() - TimeUnit.NANOSECONDS.toMillis(System.nanoTime() - arrivedNanos),
                        rest.getAsLong());
        Consumer<Row> rows = row -> pump.write(new Object(), rest.isEmpty() ? row : row.expiringAt(expiresAtMillis));
        if (entry.type() == ValueType.VALUE_TYPE_STRING && !entry.isLargeBitmap()) {
            rows.accept(new Row(entry.key(), entry.value().bytes(), rest));
            return;
        }
        var splitter = new RowSplitter(entry.key(), entry.type(), rest, rows);
        if (entry.isLargeBitmap() || !readAtOnce(entry, splitter::add)) {
            readSnapshot(entry.key(), pump);
        }
        splitter.flush();
    }

    /** Returns false, and passes on nothing, if the collection needs several replies or has another type by now. */
    private boolean readAtOnce(ScanEntry entry, Consumer<Element> out) {
        RedisReply part;
        try {
            part = commands.apply(dumpPart(entry.key(), entry.type(), ByteString.EMPTY));
        } catch (AittaException.Rejected e) {
            if (e.reason() != ErrorReason.WRONG_TYPE) {
                throw e;
            }
            return false;
        }
        boolean isWhole = part.getElements(0).getText().isEmpty();
        if (isWhole) {
            DumpCommands.elementsOf(part).forEach(out);
        }
        return isWhole;
    }

    private void readSnapshot(ByteString key, Pump<Object> pump) throws IOException {
        // The time is read once, so that the key cannot expire between two of its rows.
        Supplier<Long> now = Suppliers.memoize(clock::getAsLong);
        snapshots.read(key, pump::canStopped, (stored, row) -> {
            long millis = stored.expiresAtMillis();
            if (millis == 0 || millis > now.get()) {
                pump.write(
                        new Object(),
                        millis == 0
                                ? row
                                : row.expiringAfter(millis - now.get()).expiringAt(millis));
            }
        });
    }

    private static List<ByteString> dumpPart(ByteString key, ValueType type, ByteString cursor) {
        return Element.of("DUMPPART", key, ValueTypes.name(type), cursor).items();
    }

    /** Reads a large string in pages. */
    public static void readParts(
            Function<List<ByteString>, RedisReply> commands, ByteString key, int length, Consumer<Element> out) {
        StringParts.read(
                        length,
                        (offset, count) -> commands.apply(Element.of("GETRANGE", key, offset, offset + count - 1)
                                        .items())
                                .getText())
                .forEach(out);
    }

    /** Reads a collection in pages. A missing key has no elements. */
    public static void readElements(
            Function<List<ByteString>, RedisReply> commands, ByteString key, ValueType type, Consumer<Element> out) {
        var cursor = ByteString.EMPTY;
        do {
            var part = commands.apply(dumpPart(key, type, cursor));
            cursor = part.getElements(0).getText();
            DumpCommands.elementsOf(part).forEach(out);
        } while (!cursor.isEmpty());
    }
}
