package io.aitta.cli.tools.backup;

import com.google.protobuf.ByteString;
import io.aitta.cli.tools.transfer.WriteWindow;
import io.aitta.proto.v1.Event;
import java.time.InstantSource;
import java.util.LinkedHashMap;
import java.util.OptionalLong;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;

/**
 * Writes rows with bounded concurrency. Each key and each field occurs only once, so the order does not matter, and a
 * write with an unknown outcome can be retried. Only the expiry time of a hash must wait until all of its fields are
 * written. Not thread-safe.
 */
final class RestoreWindow {
    private static final int MAX_ROWS = 2_048;
    private static final int TRIES = 10;

    private final RestoreTarget target;
    private final InstantSource clock;
    private final WriteWindow<Boolean> window = new WriteWindow<>(MAX_ROWS, TRIES);
    private long rows;
    private long bytes;
    private long expired;
    /** Whether hash field writes may still be in flight. */
    private boolean fieldsTaken;

    /** @param clock the cluster's time */
    RestoreWindow(RestoreTarget target, InstantSource clock) {
        this.target = target;
        this.clock = clock;
    }

    long rows() {
        return rows;
    }

    long bytes() {
        return bytes;
    }

    long expired() {
        return expired;
    }

    void take(String table, Event row) {
        boolean isOfFields = row.getKind() == Event.Kind.KIND_FIELDS_CHANGED;
        if (fieldsTaken && !isOfFields) {
            window.settle();
        }
        fieldsTaken = isOfFields;
        long size = bytesOf(row);
        window.add(size, () -> write(table, row), (written, failure) -> {
            if (failure != null) {
                throw failure;
            }
            rows += written && !isOfFields ? 1 : 0;
            bytes += written ? size : 0;
            expired += written ? 0 : 1;
        });
    }

    /** Waits until all rows are written. */
    void settle() {
        window.settle();
    }

    private static long bytesOf(Event row) {
        long bytes = row.getKey().size() + row.getValue().size();
        for (var field : row.getFieldsList()) {
            bytes += field.getName().size() + field.getValue().size();
        }
        return bytes;
    }

    /** Starts to write a row. The result is false if the row has expired. */
    private CompletionStage<Boolean> write(String table, Event row) {
        long left = row.hasExpiresAtMillis() ? row.getExpiresAtMillis() - clock.millis() : Long.MAX_VALUE;
        CompletionStage<?> outcome = CompletableFuture.completedStage(null);
        if (row.getKind() == Event.Kind.KIND_FIELDS_CHANGED) {
            var fields = new LinkedHashMap<ByteString, ByteString>();
            row.getFieldsList().forEach(field -> fields.put(field.getName(), field.getValue()));
            outcome = target.setFields(table, row.getKey(), fields);
        } else if (row.getKind() != Event.Kind.KIND_EXPIRY_CHANGED) {
            if (left <= 0) {
                return CompletableFuture.completedStage(false);
            }
            var timeToLive = row.hasExpiresAtMillis() ? OptionalLong.of(left) : OptionalLong.empty();
            outcome = target.set(table, row.getKey(), row.getValue(), timeToLive);
        } else if (row.hasExpiresAtMillis()) {
            // The hash's fields are already written, so an expired hash gets a TTL of 1 ms to remove it.
            outcome = target.expireHash(table, row.getKey(), Math.max(1, left));
        }
        return outcome.thenApply(done -> true);
    }
}
