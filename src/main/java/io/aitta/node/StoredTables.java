package io.aitta.node;

import com.google.protobuf.ByteString;
import io.aitta.api.watch.RowEvents;
import io.aitta.common.PartitionId;
import io.aitta.common.SlotMap;
import io.aitta.common.SlotRange;
import io.aitta.kv.rows.SlotRanges;
import io.aitta.orchestrator.ClusterFile;
import io.aitta.platform.config.ResourceUnavailableException;
import io.aitta.proto.v1.BackupBegin;
import io.aitta.proto.v1.BackupEnd;
import io.aitta.proto.v1.BackupPosition;
import io.aitta.proto.v1.BackupRecord;
import io.aitta.proto.v1.Partition;
import io.aitta.proto.v1.ReadPartitionRequest;
import io.aitta.proto.v1.Table;
import io.aitta.proto.v1.Topology;
import io.aitta.proto.v1.User;
import io.aitta.redis.search.schema.IndexCommands;
import io.aitta.storage.rocksdb.OfflineStore;
import io.aitta.storage.rocksdb.ReplicaStore;
import io.aitta.storage.rocksdb.RocksStore;
import io.aitta.storage.rocksdb.StoreException;
import io.aitta.topology.TableInfo;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * Reads the tables in the store of a stopped node as backup records, without its journal. This is the way out for a
 * node that has lost its journal and has no peers. The data goes into a new cluster, so no vote or log index of the old
 * one is ever used again. The caller ensures that no node uses the directory.
 *
 * <p>Thread-safe. All methods throw {@link ResourceUnavailableException} if the data cannot be read.
 */
public final class StoredTables implements AutoCloseable {
    private static final long MEMORY_BYTES = 16 << 20;
    private static final int RECORD_ROWS = 8_192;
    private static final int RECORD_BYTES = 256 << 10;

    private final RocksStore store;
    private final Topology.Builder topology = Topology.newBuilder();
    private final List<String> incomplete = new ArrayList<>();
    private final List<User> users;
    private final Map<String, String> settings;
    private long newestMillis;

    private StoredTables(RocksStore store, io.aitta.topology.Topology known) {
        this.store = store;
        this.users = known.users();
        this.settings = known.settings();
        topology.setClusterId(known.clusterId()).setClusterVersion(known.knownClusterVersion());
        known.tables().stream().filter(table -> !table.name().startsWith("_")).forEach(this::add);
    }

    public static StoredTables open(Path dataDir) {
        Path storeDir = dataDir.resolve("store");
        var known = reading(new ClusterFile(dataDir)::cachedTopology)
                .filter(topology -> OfflineStore.isIn(storeDir))
                .orElseThrow(() -> new ResourceUnavailableException(
                        dataDir + " is not the data directory of a node: it lacks the store or topology.bin"));
        return new StoredTables(reading(() -> RocksStore.open(storeDir, MEMORY_BYTES, MEMORY_BYTES)), known);
    }

    /**
     * Adds a table, if the store has all of its slots. The partitions are taken from the store, which may not have
     * applied a split that the topology already shows.
     */
    private void add(TableInfo table) {
        Map<Integer, SlotRange> slots = new TreeMap<>();
        long millis = 0;
        for (var id : store.partitions()) {
            var state = store.replica(id).applyState();
            if (id.equals(table.partition(0).sibling(id.partition()))
                    && !id.isCoordinator()
                    && state.getAppliedIndex() > 0
                    && (!table.beginsWithLoad() || state.getLoad().getProgress().getIsComplete())
                    && !state.getLeaving()) {
                slots.put(id.partition(), SlotRanges.of(state));
                millis = Math.max(millis, state.getTimestampMillis());
            }
        }
        if (!new SlotMap(slots).isComplete()) {
            incomplete.add(table.name());
            return;
        }
        newestMillis = Math.max(newestMillis, millis);
        topology.addTables(table.message().toBuilder().setPartitions(slots.size()));
        slots.forEach((partition, range) -> topology.addPartitions(Partition.newBuilder()
                .setTable(table.name())
                .setPartition(partition)
                .setFirstSlot(range.first())
                .setLastSlot(range.last())));
    }

    /** The user tables of which the store has all slots, with their partitions. */
    public Topology topology() {
        return topology.build();
    }

    /** The users as the node last knew them, with the hashes of their tokens. */
    public List<User> users() {
        return users;
    }

    /** The values of {@code aitta config set}, by key. */
    public Map<String, String> settings() {
        return settings;
    }

    /** The names of the user tables that cannot be read, because the store lacks some of their slots. */
    public List<String> incomplete() {
        return List.copyOf(incomplete);
    }

    /** The time of the newest write that the store has; the Unix epoch if there is none. */
    public Instant newestWrite() {
        return Instant.ofEpochMilli(newestMillis);
    }

    /** Starts to read a partition of {@link #topology}, with the request's {@code cursor} and {@code max_bytes}. */
    public Records read(Table table, ReadPartitionRequest request) {
        var id = new PartitionId(table.getName(), table.getCreatedEpoch(), request.getPartition());
        return new Records(id, request, reading(() -> store.replica(id).view()));
    }

    /** The commands that create the search indexes of a table with one partition. Each character is one byte. */
    public List<List<String>> indexes(Table table) {
        var id = new PartitionId(table.getName(), table.getCreatedEpoch(), 0);
        return reading(() -> {
            var commands = new ArrayList<List<String>>();
            IndexCommands.forEachDefinition(
                    store.replica(id).rows(),
                    command -> commands.add(command.stream()
                            .map(word -> word.toString(StandardCharsets.ISO_8859_1))
                            .toList()));
            return commands;
        });
    }

    /** The records of a full backup of one partition. Not thread-safe. */
    public static final class Records implements AutoCloseable {
        private final PartitionId id;
        private final ReplicaStore.View view;
        private long bytesLeft;
        private boolean hasBegun;
        private boolean hasMoreRows = true;
        private @Nullable ByteString after;
        private long events;

        private Records(PartitionId id, ReadPartitionRequest request, ReplicaStore.View view) {
            this.id = id;
            this.view = view;
            this.bytesLeft = request.getMaxBytes() > 0 ? request.getMaxBytes() : Long.MAX_VALUE;
            this.after = request.getCursor().isEmpty() ? null : request.getCursor();
        }

        /**
         * Returns the next record: first a {@code begin}, then any number of {@code events}, and finally an
         * {@code end}.
         */
        public BackupRecord next() {
            var record = BackupRecord.newBuilder();
            if (!hasBegun) {
                hasBegun = true;
                record.setBegin(BackupBegin.newBuilder()
                        .setWhole(true)
                        .setContinued(after != null)
                        .setTableEpoch(id.tableEpoch())
                        .setPartition(id.partition()));
            } else if (hasMoreRows && bytesLeft > 0) {
                var page = reading(() -> view.everything(after, RECORD_ROWS, RECORD_BYTES));
                after = page.next();
                hasMoreRows = after != null;
                record.setEvents(RowEvents.of(page.rows()).decode());
                events += record.getEvents().getEventsCount();
                bytesLeft -= record.getEvents().getSerializedSize();
            } else {
                record.setEnd(end());
            }
            return record.build();
        }

        private BackupEnd.Builder end() {
            var state = view.applyState();
            var slots = SlotRanges.of(state);
            return BackupEnd.newBuilder()
                    .setPosition(BackupPosition.newBuilder()
                            .setTableEpoch(id.tableEpoch())
                            .setIndex(state.getAppliedIndex())
                            .setTerm(state.getAppliedTerm()))
                    .setTimestampMillis(state.getTimestampMillis())
                    .setFirstSlot(slots.first())
                    .setLastSlot(slots.last())
                    .setCursor(hasMoreRows ? after : ByteString.EMPTY)
                    .setEvents(events);
        }

        @Override
        public void close() {
            view.close();
        }
    }

    private static <T> T reading(Supplier<T> step) {
        try {
            return step.get();
        } catch (StoreException | IllegalStateException | UncheckedIOException e) {
            throw new ResourceUnavailableException(e.getMessage(), e);
        }
    }

    @Override
    public void close() {
        store.close();
    }
}
