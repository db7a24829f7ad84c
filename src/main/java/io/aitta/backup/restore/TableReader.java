package io.aitta.backup.restore;

import com.google.protobuf.ByteString;
import io.aitta.client.AittaException;
import io.aitta.client.AittaFuture;
import io.aitta.client.AittaTable;
import io.aitta.client.KeyRange;
import io.aitta.client.ScanEntry;
import io.aitta.client.ScanOptions;
import io.aitta.client.ScanPage;
import io.aitta.kv.redis.DumpCommands;
import io.aitta.kv.rows.ValueTypes;
import io.aitta.kv.types.Element;
import io.aitta.proto.v1.RedisReply;
import io.aitta.proto.v1.ValueType;
import io.aitta.transfer.Pump;
import io.aitta.transfer.Row;
import java.util.ArrayDeque;
import java.util.OptionalLong;
import java.util.function.BiConsumer;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * Reads all keys of a table with their exact expiry times. A scan has neither those nor the elements of collections, so
 * these are requested for several keys at a time. For one use by one thread.
 */
final class TableReader {
    /** A page of elements has about 256 KiB, so the responses for this many keys take about 32 MiB. */
    private static final int MAX_KEYS_IN_FLIGHT = 128;

    /** The reply of PEXPIRETIME for a key that does not exist. */
    private static final long NO_KEY = -2;

    /** A read that has been sent, and is sent again if it fails for a reason that may pass. */
    private static final class Request<T> {
        private final Supplier<AittaFuture<T>> send;
        private final AittaFuture<T> first;

        Request(Supplier<AittaFuture<T>> send) {
            this.send = send;
            this.first = send.get();
        }

        T await() {
            for (int tries = 1; ; tries++) {
                try {
                    return (tries == 1 ? first : send.get()).await();
                } catch (AittaException e) {
                    boolean mayPass = e.retryAfter().isPresent() || e instanceof AittaException.OutcomeUnknown;
                    if (!mayPass || tries == Pump.TRIES) {
                        throw e;
                    }
                }
            }
        }
    }

    /**
     * @param expiry null if the key never expires
     * @param firstPart null for a string
     */
    private record Key(
            ScanEntry entry, @Nullable Request<RedisReply> expiry, @Nullable Request<RedisReply> firstPart) {}

    private final AittaTable table;
    private final BiConsumer<Row, OptionalLong> receiver;

    /** @param receiver see {@link RestoreTarget#read} */
    TableReader(AittaTable table, BiConsumer<Row, OptionalLong> receiver) {
        this.table = table;
        this.receiver = receiver;
    }

    void run() {
        var inFlight = new ArrayDeque<Key>();
        for (var coming = page(ByteString.EMPTY); coming != null; ) {
            ScanPage page = coming.await();
            coming = page.isLast() ? null : page(page.cursor());
            for (ScanEntry entry : page.entries()) {
                inFlight.add(begin(entry));
                if (inFlight.size() == MAX_KEYS_IN_FLIGHT) {
                    finish(inFlight.remove());
                }
            }
            while (!inFlight.isEmpty()) {
                finish(inFlight.remove());
            }
        }
    }

    private Request<ScanPage> page(ByteString cursor) {
        return new Request<>(() -> table.scanPage(KeyRange.all(), ScanOptions.DEFAULT.relaxed(), cursor));
    }

    private Key begin(ScanEntry entry) {
        return new Key(
                entry,
                entry.value().timeToLive().isPresent() ? command("PEXPIRETIME", entry.key()) : null,
                entry.type() == ValueType.VALUE_TYPE_STRING ? null : part(entry, ByteString.EMPTY));
    }

    private Request<RedisReply> part(ScanEntry entry, ByteString cursor) {
        return command("DUMPPART", entry.key(), ValueTypes.name(entry.type()), cursor);
    }

    private Request<RedisReply> command(Object... words) {
        return new Request<>(() -> table.execute(Element.of(words).items()));
    }

    private void finish(Key key) {
        var entry = key.entry();
        long millis = key.expiry() == null ? 0 : key.expiry().await().getInteger();
        if (millis == NO_KEY) {
            return;
        }
        var expiry = millis > 0 ? OptionalLong.of(millis) : OptionalLong.empty();
        if (key.firstPart() == null) {
            receiver.accept(new Row(entry.key(), entry.value().bytes(), OptionalLong.empty()), expiry);
        }
        long offset = 0;
        for (var coming = key.firstPart(); coming != null; ) {
            RedisReply part = coming.await();
            var cursor = part.getElements(0).getText();
            coming = cursor.isEmpty() ? null : part(entry, cursor);
            var elements = DumpCommands.elementsOf(part);
            if (!elements.isEmpty()) {
                receiver.accept(new Row(entry.key(), entry.type(), offset, elements, OptionalLong.empty()), expiry);
            }
            offset += elements.size();
        }
    }
}
