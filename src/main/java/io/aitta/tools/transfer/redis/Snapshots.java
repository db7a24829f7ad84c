package io.aitta.tools.transfer.redis;

import static java.util.Objects.requireNonNull;

import com.google.protobuf.ByteString;
import io.aitta.common.Invariant;
import io.aitta.common.KeyHash;
import io.aitta.kv.types.Element;
import io.aitta.redis.rdb.Rdb;
import io.aitta.redis.rdb.RdbFile;
import io.aitta.tools.transfer.Row;
import io.aitta.tools.transfer.RowSplitter;
import io.aitta.tools.transfer.redis.FollowedPrimary.Position;
import io.aitta.tools.transfer.redis.FollowedTable.Command;
import io.aitta.tools.transfer.redis.Shards.Shard;
import java.io.EOFException;
import java.io.IOException;
import java.util.BitSet;
import java.util.List;
import java.util.Map;
import java.util.OptionalLong;
import java.util.Set;
import java.util.function.LongConsumer;
import org.jspecify.annotations.Nullable;

/**
 * Loads from snapshots of Redis whatever no {@link Coverage} includes. At the start of an import, that is everything.
 * Later it is the keys of a change that was too large, and the slots that have moved to another shard. The streams alone
 * cannot move a slot, because they have no common order: a key's deletion on one shard could be applied after its
 * arrival on the other. Not thread-safe.
 */
final class Snapshots {
    /** Takes a string, or the next part of a collection. */
    @FunctionalInterface
    interface Sink {
        /** @param expiresAtMillis in Unix milliseconds, which may have passed; 0 for never */
        void add(Coverage.Key key, Row row, long expiresAtMillis);
    }

    private final ImportHost host;
    private final RedisAddress address;
    private final ImportState state;
    private final Sink sink;
    private final LongConsumer onPass;
    private long bytes;

    /** @param onPass gets the bytes that have been read so far. It may throw to stop the load */
    Snapshots(ImportHost host, RedisAddress address, ImportState state, Sink sink, LongConsumer onPass) {
        this.host = host;
        this.address = address;
        this.state = state;
        this.sink = sink;
        this.onPass = onPass;
    }

    /**
     * Loads all shards into empty tables, one after the other. Their links stay open, and keep the changes until all
     * shards are loaded.
     */
    void loadAll(List<Shard> shards) throws IOException {
        for (var shard : shards) {
            load(shard, null, Coverage.without(Coverage.allSlots(), state.coveredSlots()));
        }
    }

    /**
     * Makes the coverage of each primary the slots that its shard owns, without outdated keys.
     *
     * @param followed the primary of each shard that has one. Each must be connected, and must have applied all changes
     *     from before this process took over, and from before the slots last moved
     */
    void loadMissing(List<Shard> shards, Map<Shard, FollowedPrimary> followed) throws IOException {
        state.confirmAll();
        var missing = new BitSet();
        shards.forEach(shard -> missing.or(shard.slots()));
        missing.andNot(state.coveredSlots());
        followed.forEach((shard, primary) -> missing.or(Coverage.without(primary.coverage.slots(), shard.slots())));
        widenToPartitions(missing);
        if (!missing.isEmpty()) {
            state.primaries.forEach(primary -> primary.coverage.remove(missing));
            state.changePlan();
        }
        for (var table : state.tables()) {
            table.partitionsWith(missing).forEach(partition -> state.flush(table, partition));
        }
        for (var shard : shards) {
            var primary = followed.get(shard);
            if (primary == null
                    || primary.coverage.outdatedCount() > 0
                    || shard.slots().intersects(missing)) {
                load(shard, primary, missing);
                state.changePlan();
            }
        }
    }

    /**
     * A table can only be cleaned partition by partition. The previous owner of a slot may delete its keys late, or without
     * naming them. Deleting what a scan finds would leave the expired keys, and a later change would be applied to such a
     * key.
     */
    private void widenToPartitions(BitSet slots) {
        for (int before = -1; before != slots.cardinality(); ) {
            before = slots.cardinality();
            for (var table : state.tables()) {
                table.partitionsWith(slots).forEach(range -> slots.set(range.first(), range.last() + 1));
            }
        }
    }

    /**
     * Loads the outdated keys of a shard and those of its slots that are empty, and continues with the snapshot's link.
     *
     * @param known null if the shard is not followed yet
     * @param empty slots that nobody covers, and of which the tables have no keys
     */
    private void load(Shard shard, @Nullable FollowedPrimary known, BitSet empty) throws IOException {
        var slots = shard.slots().get(0, KeyHash.SLOTS);
        slots.and(empty);
        Invariant.check(!slots.intersects(state.coveredSlots()), "two primaries would cover a slot");
        state.warnOfEffectsOn(shard.address(), RedisInfo.of(host, shard.address()));
        var link = ReplicationLink.withSnapshot(host, shard.address());
        try {
            var outdated = known == null ? List.<Coverage.Key>of() : catchUp(known, link);
            for (var key : outdated) {
                var delete = Element.of("DEL", key.name()).items();
                state.addOwn(key.database(), List.of(new Command(key.slot(), delete)));
            }
            int database = read(shard, link, new Loader(slots, Set.copyOf(outdated), known == null));
            var primary = known == null ? state.addPrimary(link.replicationId(), link.offset()) : known;
            primary.coverage.loaded(slots);
            primary.use(shard, link, new Position(link.offset(), database, primary.read.changes(), 0));
        } catch (IOException | RuntimeException e) {
            link.close();
            throw e;
        }
    }

    /** Applies a primary's changes up to the offset of a snapshot, and returns the keys that are outdated there. */
    private List<Coverage.Key> catchUp(FollowedPrimary primary, ReplicationLink snapshot) throws IOException {
        if (!snapshot.replicationId().equals(primary.replicationId()) || snapshot.offset() < primary.read.offset()) {
            // Redis gives a new replica the snapshot that it is already writing for another one.
            throw new IOException(primary.address() + " has sent a snapshot that is older than the tables, or that is"
                    + " from another replication history");
        }
        try {
            for (long passStart = primary.read.offset(); primary.read.offset() < snapshot.offset(); ) {
                state.readTransaction(primary);
                if (primary.read.offset() - passStart >= ImportState.PASS_BYTES) {
                    passStart = primary.read.offset();
                    state.nextPass();
                    onPass.accept(bytes);
                }
            }
        } catch (IOException e) {
            primary.close();
            throw e;
        }
        if (requireNonNull(primary.link()).offset() != snapshot.offset()) {
            throw new IOException(primary.address() + " has sent a snapshot from within a transaction");
        }
        state.confirmAll();
        return primary.coverage.outdated();
    }

    private int read(Shard shard, ReplicationLink link, Loader loader) throws IOException {
        try {
            int database = link.readSnapshot(loader);
            state.drain();
            return database;
        } catch (IllegalArgumentException e) {
            throw new TransferFailure("the snapshot of " + shard.address() + " cannot be read: " + e.getMessage());
        } catch (IOException e) {
            state.drain();
            throw e instanceof EOFException
                    ? new IOException(shard.address()
                            + " has closed the connection before its snapshot was complete, and its log says why. It may"
                            + " lack the memory to fork, have reached its client-output-buffer-limit for replicas, or hold"
                            + " a type that is newer than " + Rdb.NEWEST_SERVERS)
                    : e;
        }
    }

    /** Writes the keys of some slots, and some further keys. */
    private final class Loader implements RdbFile.Visitor {
        private final BitSet slots;
        private final Set<Coverage.Key> keys;
        private final boolean reportsFunctions;
        private long passStart = bytes;

        Loader(BitSet slots, Set<Coverage.Key> keys, boolean reportsFunctions) {
            this.slots = slots;
            this.keys = keys;
            this.reportsFunctions = reportsFunctions;
        }

        private boolean wants(Coverage.Key key) {
            return address.includes(key.database()) && (slots.get(key.slot()) || keys.contains(key));
        }

        @Override
        public void key(int database, ByteString name, long expiresAtMillis, Rdb.StreamedValue value) {
            var key = new Coverage.Key(database, name);
            if (!wants(key)) {
                value.elements().forEach(skipped -> count(skipped.bytes()));
                return;
            }
            var rows = new RowSplitter(name, value.type(), OptionalLong.empty(), row -> add(key, row, expiresAtMillis));
            value.elements().forEach(rows::add);
            rows.flush();
            state.countSnapshotKey();
        }

        private void add(Coverage.Key key, Row row, long expiresAtMillis) {
            sink.add(key, row, expiresAtMillis);
            state.target.copied(key.database(), row);
            count(row.bytes());
        }

        private void count(long more) {
            bytes += more;
            if (bytes - passStart >= ImportState.PASS_BYTES) {
                passStart = bytes;
                state.nextPass();
                onPass.accept(bytes);
            }
        }

        /** Search indexes are checked before the import begins. */
        @Override
        public void moduleData(String typeName) {
            if (!RdbFile.SEARCH_TYPES.contains(typeName)) {
                state.warnOnce("Redis has data of the module type " + typeName + ", which is not copied");
            }
        }

        @Override
        public void unsupported(int database, ByteString key, String problem) {
            if (key.isEmpty() ? reportsFunctions : wants(new Coverage.Key(database, key))) {
                state.countSnapshotKey();
                state.fail(database, key, problem);
            }
        }
    }
}
