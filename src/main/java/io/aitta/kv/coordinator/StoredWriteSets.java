package io.aitta.kv.coordinator;

import com.google.protobuf.ByteString;
import io.aitta.common.KeyHash;
import io.aitta.kv.rows.KeySpan;
import io.aitta.kv.rows.RowLayout;
import io.aitta.kv.rows.RowReader;
import io.aitta.proto.record.v1.Change;
import io.aitta.proto.record.v1.StoredValue;
import io.aitta.proto.record.v1.TurnWrites;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;

/**
 * The write sets in the coordinator's own store, at most one for each partition. They are ordinary keys there, so the
 * coordinator needs no log format, snapshot format or recovery of its own.
 *
 * <p>A write set is deleted with the first entry after its acknowledgement. Until then a new primary sends it again,
 * which the partition ignores (rule 2). Not thread-safe.
 */
public final class StoredWriteSets {

    /** The partition's number follows. The hash tag puts all these keys into one range of rows. */
    private static final String PREFIX = "{writes}";

    /** The partitions that have a write set in the store, once it has applied all entries. */
    private final Set<Integer> partitions;

    /** @param stored what {@link #read} has returned */
    StoredWriteSets(Map<Integer, TurnWrites> stored) {
        partitions = new TreeSet<>(stored.keySet());
    }

    /** Reads the write sets from the coordinator's store, by partition. */
    public static Map<Integer, TurnWrites> read(RowReader store) {
        var prefix = ByteString.copyFromUtf8(PREFIX);
        int bucket = KeyHash.bucketOf(prefix.toByteArray());
        var span = KeySpan.ofPrefix(prefix);
        var found = new TreeMap<Integer, TurnWrites>();
        store.visit(RowLayout.valuesStart(bucket, span), RowLayout.valuesEnd(bucket, span), (key, row) -> {
            var value = store.parse(StoredValue.parser(), row).getValue();
            found.put(
                    Integer.valueOf(
                            RowLayout.keyIn(key).substring(prefix.size()).toStringUtf8()),
                    store.parse(TurnWrites.parser(), value.toByteArray()));
            return true;
        });
        return found;
    }

    /** The changes that store a turn's write sets, and delete the acknowledged ones. */
    List<Change> update(Map<Integer, TurnWrites> writeSets, Participants participants) {
        var changes = new ArrayList<Change>();
        var obsolete = new TreeSet<>(partitions);
        obsolete.removeIf(participants::hasUnacknowledgedWrites);
        writeSets.forEach((partition, writes) -> {
            obsolete.remove(partition);
            partitions.add(partition);
            changes.add(change(Change.Kind.SET, partition)
                    .setValue(writes.toByteString())
                    .setVersion(writes.getRevision())
                    .build());
        });
        obsolete.forEach(
                partition -> changes.add(change(Change.Kind.DELETE, partition).build()));
        partitions.removeAll(obsolete);
        return changes;
    }

    /** Whether the next entry would delete a write set. */
    boolean hasObsolete(Participants participants) {
        return !partitions.stream().allMatch(participants::hasUnacknowledgedWrites);
    }

    private static Change.Builder change(Change.Kind kind, int partition) {
        return Change.newBuilder().setKind(kind).setKey(ByteString.copyFromUtf8(PREFIX + partition));
    }
}
