package io.aitta.tools.backup.restore;

import com.google.protobuf.ByteString;
import io.aitta.proto.v1.Event;
import io.aitta.redis.codec.ElementCodec;
import io.aitta.tools.transfer.Row;
import io.aitta.tools.transfer.RowSplitter;
import java.io.IOException;
import java.util.OptionalLong;
import java.util.function.BiConsumer;
import org.jspecify.annotations.Nullable;

/** The keys of a backup, for an export. The stored rows of a collection are decoded into elements. Not thread-safe. */
final class BackupRows {
    /**
     * The key that a row belongs to. It carries the key's absolute expiry time, because a {@link Row} only has a
     * relative time to live.
     */
    record Key(ByteString name, OptionalLong expiresAtMillis) {
        static Key of(Event event) {
            return new Key(
                    event.getKey(),
                    event.hasExpiresAtMillis() ? OptionalLong.of(event.getExpiresAtMillis()) : OptionalLong.empty());
        }
    }

    /** Produces the events of a table, as {@link ChangeReplay} does for a partition. */
    @FunctionalInterface
    interface Replay {
        void into(ChangeReplay.Rows events) throws IOException;
    }

    private final Replay replay;

    /** The collection whose rows are arriving; null if there is none. */
    private @Nullable Event collection;

    // These two are set together with the collection, whose key arrives before its rows.
    @SuppressWarnings("NullAway.Init")
    private ElementCodec codec;

    @SuppressWarnings("NullAway.Init")
    private RowSplitter parts;

    BackupRows(Replay replay) {
        this.replay = replay;
    }

    void forEach(BiConsumer<Key, Row> receiver) throws IOException {
        replay.into(event -> take(event, receiver));
        endCollection();
    }

    private void take(Event event, BiConsumer<Key, Row> receiver) {
        if (event.getKind() == Event.Kind.KIND_FIELDS_CHANGED) {
            event.getFieldsList()
                    .forEach(row -> codec.decode(row.getName(), row.getValue()).ifPresent(parts::add));
            return;
        }
        endCollection();
        var key = Key.of(event);
        if (event.getKind() == Event.Kind.KIND_SET) {
            receiver.accept(key, new Row(key.name, event.getValue(), OptionalLong.empty()));
        } else {
            collection = event;
            codec = new ElementCodec(event.getType());
            parts = new RowSplitter(
                    key.name, event.getType(), OptionalLong.empty(), part -> receiver.accept(key, part));
        }
    }

    private void endCollection() {
        if (collection != null) {
            codec.decodeMetadata(collection.getValue()).ifPresent(parts::add);
            parts.flush();
            collection = null;
        }
    }
}
