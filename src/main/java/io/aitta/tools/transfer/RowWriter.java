package io.aitta.tools.transfer;

import com.google.common.cache.Cache;
import com.google.common.cache.CacheBuilder;
import com.google.protobuf.ByteString;
import io.aitta.client.AittaException;
import io.aitta.client.AittaException.Rejected;
import io.aitta.client.AittaTable;
import io.aitta.client.Condition;
import io.aitta.client.SetOptions;
import io.aitta.client.SetResult;
import io.aitta.client.WriteOutcome;
import io.aitta.common.SizeLimits;
import io.aitta.kv.rows.ValueTypes;
import io.aitta.kv.types.Element;
import io.aitta.proto.v1.CollectionElement;
import io.aitta.proto.v1.CollectionValue;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.KeyValue;
import io.aitta.proto.v1.RedisReply;
import io.aitta.proto.v1.ValueType;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;

/**
 * Writes rows into a table. The rows of a key must be written one after the other. If one of them is not written,
 * the later ones are left out, so that they are not mixed into another value. Thread-safe.
 */
public final class RowWriter implements Pump.Sink<Object> {
    private static final Set<ErrorReason> BAD_KEY = Set.of(
            ErrorReason.EMPTY_KEY,
            ErrorReason.KEY_TOO_LARGE,
            ErrorReason.VALUE_TOO_LARGE,
            ErrorReason.REQUEST_TOO_LARGE,
            ErrorReason.RESPONSE_TOO_LARGE,
            ErrorReason.REQUEST_TOO_SLOW,
            ErrorReason.MALFORMED_REQUEST,
            ErrorReason.WRONG_TYPE);

    /**
     * The number of keys whose last attempt is remembered. It exceeds the number of rows in flight, so no key is
     * forgotten while it is being written.
     */
    private static final int REMEMBERED_KEYS = 4 * Pump.MAX_ROWS;

    /**
     * @param mayBeOwn whether an earlier attempt of this import may have created the key, so that an existing key may
     *     be incomplete
     * @param beganNanos when the key's first row was sent. The key's time to live counts from then
     */
    private record Attempt(long offset, boolean written, boolean mayBeOwn, long beganNanos) {}

    private final AittaTable table;
    private final boolean ifAbsent;
    private final boolean resumed;
    private final SetBatcher<Row> batcher;

    private final Cache<ByteString, Attempt> attempts = CacheBuilder.newBuilder()
            .concurrencyLevel(1)
            .maximumSize(REMEMBERED_KEYS)
            .build();

    /** @param resumed whether an earlier run may have written a part of a collection */
    public RowWriter(AittaTable table, boolean ifAbsent, boolean resumed) {
        this.table = table;
        this.ifAbsent = ifAbsent;
        this.resumed = resumed;
        batcher = new SetBatcher<>(this::writeAlone, this::writeTogether);
    }

    /** Whether an error says that one key does not fit, so that a transfer can report the key and continue. */
    public static boolean concernsOneKey(AittaException error) {
        // The other calls of a stream that a large message has broken get that reason too, but not as a rejection.
        return BAD_KEY.contains(error.reason())
                || error instanceof Rejected && error.reason() == ErrorReason.MESSAGE_TOO_LARGE;
    }

    @Override
    public CompletionStage<Boolean> write(Object origin, Row row) {
        if (row.isString()) {
            return write(row);
        }
        var last = attempts.getIfPresent(row.key());
        if (row.offset() > 0 && (last == null ? ifAbsent : !last.written && last.offset != row.offset())) {
            return ifAbsent && (last == null || last.mayBeOwn)
                    ? incomplete("the key exists, but an interrupted attempt may have left it incomplete; if so, delete"
                            + " it and import it again")
                    : CompletableFuture.completedStage(false);
        }
        long beganNanos = row.offset() == 0 || last == null ? System.nanoTime() : last.beganNanos;
        return writeAfter(row, Duration.ofNanos(System.nanoTime() - beganNanos).toMillis())
                .whenComplete((written, failure) -> attempts.put(
                        row.key(),
                        new Attempt(row.offset(), failure == null && written, resumed || last != null, beganNanos)));
    }

    private static CompletionStage<Boolean> incomplete(String problem) {
        return CompletableFuture.failedStage(
                new Rejected(Rejected.Kind.PRECONDITION, ErrorReason.MALFORMED_REQUEST, problem));
    }

    /**
     * Writes a row, with its time to live reduced by the time since the key's first row. A later row of a hash creates
     * the key again if it is missing, which must not prolong the key's life.
     */
    private CompletionStage<Boolean> writeAfter(Row row, long elapsedMillis) {
        if (row.offset() == 0) {
            return write(row);
        } else if (row.remainingMillis().isEmpty()) {
            return write(row)
                    .thenCompose(written -> written
                            ? CompletableFuture.completedStage(true)
                            : incomplete("this row continues a key that the table does not have; import the key again"
                                    + " from its row with offset 0"));
        }
        long left = row.remainingMillis().getAsLong() - elapsedMillis;
        return left <= 0 ? CompletableFuture.completedStage(false) : write(row.expiringAfter(left));
    }

    /**
     * Writes one row, which is idempotent. The stage completes with false if the row was left out, because an existing
     * key was kept, or because the key has expired since its first row.
     */
    public CompletionStage<Boolean> write(Row row) {
        boolean isPartOfString = row.type() == ValueType.VALUE_TYPE_STRING && !row.isString();
        if (ifAbsent || row.offset() > 0 || isPartOfString) {
            return writeAlone(row);
        }
        return batcher.set(row, row.bytes()).thenApply(written -> true);
    }

    private CompletionStage<List<WriteOutcome>> writeTogether(List<Row> rows) {
        return table.multiSetEntries(rows.stream().map(RowWriter::entryOf).toList());
    }

    private static KeyValue entryOf(Row row) {
        var entry = KeyValue.newBuilder()
                .setKey(row.key())
                .setTimeToLiveMillis(row.remainingMillis().orElse(0));
        if (row.isString()) {
            return entry.setValue(row.value()).build();
        }
        var collection = CollectionValue.newBuilder().setType(row.type());
        row.elements()
                .forEach(element ->
                        collection.addElements(CollectionElement.newBuilder().addAllItems(element.items())));
        return entry.setCollection(collection).build();
    }

    private CompletionStage<Boolean> writeAlone(Row row) {
        long millis = row.remainingMillis().orElse(0);
        if (row.isString() && row.value().size() > SizeLimits.MAX_VALUE) {
            return tooLarge(row.value().size());
        } else if (row.isString()) {
            var options = millis == 0
                    ? SetOptions.DEFAULT.neverExpiring()
                    : SetOptions.DEFAULT.expiringAfter(Duration.ofMillis(millis));
            return table.set(row.key(), row.value(), ifAbsent ? options.onlyIf(Condition.absent()) : options)
                    .thenApply(SetResult::applied);
        }
        return execute(table, restorePart(row, ifAbsent)).thenApply(reply -> reply.getInteger() == 1);
    }

    public static CompletionStage<RedisReply> execute(AittaTable table, List<ByteString> command) {
        long bytes = command.stream().mapToLong(ByteString::size).sum();
        boolean isTooLarge =
                bytes > SizeLimits.MAX_REQUEST || command.stream().anyMatch(word -> word.size() > SizeLimits.MAX_VALUE);
        return isTooLarge ? tooLarge(bytes) : table.execute(command);
    }

    /**
     * Fails a write that no cluster accepts without sending it, because a message that is far too large breaks the gRPC
     * stream that it shares with other rows.
     */
    private static <T> CompletionStage<T> tooLarge(long bytes) {
        return CompletableFuture.failedStage(new Rejected(
                Rejected.Kind.BAD_INPUT, ErrorReason.VALUE_TOO_LARGE, "a write of " + bytes + " bytes is too large"));
    }

    /** The command that writes a row of a collection. */
    public static List<ByteString> restorePart(Row row, boolean ifAbsent) {
        long millis = row.remainingMillis().orElse(0);
        var command = new ArrayList<>(Element.of(
                        "RESTOREPART",
                        row.key(),
                        millis,
                        ValueTypes.name(row.type()),
                        row.offset(),
                        ifAbsent ? "NX" : "REPLACE")
                .items());
        for (Element element : row.elements()) {
            command.add(ByteString.copyFromUtf8(Integer.toString(element.items().size())));
            command.addAll(element.items());
        }
        return command;
    }
}
