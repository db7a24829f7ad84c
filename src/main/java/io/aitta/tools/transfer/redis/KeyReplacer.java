package io.aitta.tools.transfer.redis;

import static io.aitta.tools.transfer.redis.RedisDatabase.STAGING_KEY;

import com.google.protobuf.ByteString;
import io.aitta.kv.types.Element;
import io.aitta.redis.codec.RedisEdit;
import io.aitta.redis.codec.RedisEdits;
import io.aitta.tools.transfer.PartitionRows;
import io.aitta.tools.transfer.Row;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.function.BiConsumer;
import org.jspecify.annotations.Nullable;

/**
 * Writes whole keys to Redis, so that a reader there sees either the old value or the new one. A key that fits into one
 * batch is replaced by one edit. A larger key is built under another name, and then renamed, so Redis needs memory for
 * both of its values meanwhile. Not thread-safe.
 */
final class KeyReplacer {
    private enum Phase {
        /** All rows of the key are still in {@link #rows}. */
        COLLECTING,
        /** The earlier rows are in the staging key. */
        STAGING,
        /** Redis has rejected a staged row, and the key is marked as outdated. */
        REJECTED
    }

    private final RedisDatabase redis;
    private final BiConsumer<ByteString, String> onRejected;

    private final List<Row> rows = new ArrayList<>();
    private long bytes;
    private PartitionRows.@Nullable Key key;
    private Phase phase = Phase.COLLECTING;

    /** @param onRejected gets each key that Redis has rejected, with the reason */
    KeyReplacer(RedisDatabase redis, BiConsumer<ByteString, String> onRejected) {
        this.redis = redis;
        this.onRejected = onRejected;
    }

    /** Adds the next row of the current key, or the first row of another key. */
    void add(PartitionRows.Key of, Row row) throws IOException {
        if (!of.equals(key)) {
            finishKey();
            key = of;
        } else if (bytes >= RedisDatabase.BATCH_BYTES) {
            stage(of.name());
        }
        if (phase != Phase.REJECTED) {
            rows.add(row);
            bytes += row.bytes();
        }
    }

    private void stage(ByteString name) throws IOException {
        redis.add(new RedisEdit(name, 0, Optional.of(takeCommands(STAGING_KEY))));
        var rejected = redis.flush();
        rejected.forEach(onRejected);
        phase = rejected.containsKey(name) ? Phase.REJECTED : Phase.STAGING;
    }

    /** Must be called after the last row. The key may stay in the pending batch, which the caller must apply. */
    void finishKey() throws IOException {
        if (key == null) {
            return;
        }
        if (phase != Phase.REJECTED) {
            var commands = takeCommands(phase == Phase.STAGING ? STAGING_KEY : key.name());
            if (phase == Phase.STAGING) {
                // RENAME alone would block Redis while it frees the old value.
                commands.add(Element.of("UNLINK", key.name()));
                commands.add(Element.of("RENAME", STAGING_KEY, key.name()));
            }
            redis.add(new RedisEdit(key.name(), key.expiresAtMillis(), Optional.of(commands)));
        }
        if (phase != Phase.COLLECTING) {
            // The staging key is left if Redis has rejected a row, or if the key has expired.
            redis.deleteStagingKey();
        }
        key = null;
        phase = Phase.COLLECTING;
        if (redis.isBatchFull()) {
            redis.flush().forEach(onRejected);
        }
    }

    private List<Element> takeCommands(ByteString name) {
        var commands = new ArrayList<Element>();
        if (phase == Phase.COLLECTING && !rows.get(0).isString()) {
            commands.add(Element.of("UNLINK", name));
        }
        rows.forEach(row -> commands.addAll(RedisEdits.load(name, row.type(), row.elements())));
        rows.clear();
        bytes = 0;
        return commands;
    }
}
