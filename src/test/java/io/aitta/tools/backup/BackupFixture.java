package io.aitta.tools.backup;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.common.reflect.Reflection;
import com.google.protobuf.ByteString;
import io.aitta.SingleNodeFixture;
import io.aitta.client.KeyRange;
import io.aitta.client.ScanOptions;
import io.aitta.client.WriteOutcome;
import io.aitta.proto.v1.BackupRecord;
import io.aitta.proto.v1.Partition;
import io.aitta.proto.v1.ReadPartitionRequest;
import io.aitta.proto.v1.Table;
import io.aitta.proto.v1.TableLoad;
import io.aitta.proto.v1.Topology;
import io.aitta.tools.backup.restore.RestoreTarget;
import io.aitta.tools.transfer.PartitionStream;
import io.aitta.tools.transfer.load.LoadTarget;
import java.io.IOException;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Method;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.function.Consumer;
import java.util.function.UnaryOperator;
import java.util.stream.Collectors;
import java.util.stream.IntStream;

/** Base class of tests that back up the shared node, and restore to it. Backups leave out the table "default". */
public abstract class BackupFixture extends SingleNodeFixture {
    public static final Duration TIMEOUT = Duration.ofSeconds(30);

    /** @param hoursToLive rounded up, so that it does not change during a test; 0: the key never expires */
    public record Row(ByteString value, long hoursToLive) {}

    protected final Source source = new Source();
    protected final RestoreTarget target = new RestoreTarget.ClientTarget(aitta.client(), TIMEOUT);

    /** The node, with faults. */
    public static final class Source implements BackupSource {
        /** Called before each record is returned. May throw. */
        interface Fault {
            void beforeRecord(int partition, int number);
        }

        static final Fault NO_FAULT = (partition, number) -> {};

        private final BackupSource node = BackupSource.of(aitta.client(), TIMEOUT);
        /** The partitions that were read, as TABLE/NUMBER. */
        final List<String> readings = new CopyOnWriteArrayList<>();

        volatile Fault fault = NO_FAULT;
        /** Called before a request is sent to the node. */
        volatile Consumer<ReadPartitionRequest> beforeRead = request -> {};

        volatile Runnable beforeTopology = () -> {};
        /** Whether all data is sent instead of changes, as by a node that no longer keeps these. */
        volatile boolean hasTrimmedChanges;
        /** The same for one table; empty for none. */
        volatile String trimmedTable = "";
        /** The replicas that tables seem to have, as in a larger cluster. */
        volatile int replicas = 1;
        /** Whether the sizes and the live state of the partitions are known. */
        volatile boolean listsPartitions;
        /** How far the cluster's clock seems to be ahead of this machine's. */
        volatile Duration clockAhead = Duration.ZERO;

        @Override
        public List<List<String>> indexes(Table table) {
            return node.indexes(table);
        }

        /** The binlogs lose their changes, and keep those after the next read of rows. */
        void trimOnce() {
            hasTrimmedChanges = true;
            beforeRead = request -> hasTrimmedChanges &= request.hasAfter();
        }

        @Override
        public Instant now() {
            return node.now().plus(clockAhead);
        }

        /** The time that {@link #clockAhead} adds has really passed. */
        @Override
        public long nanoTime() {
            return System.nanoTime() + clockAhead.toNanos();
        }

        /** Other tests leave scripts in the shared node. */
        volatile ClusterData clusterData = ClusterData.NONE;

        @Override
        public ClusterData clusterData() {
            return clusterData;
        }

        @Override
        public List<Partition> partitionsWithLoad(Optional<String> table) {
            return listsPartitions ? node.partitionsWithLoad(table) : List.of();
        }

        @Override
        public Topology topology() {
            beforeTopology.run();
            var topology = node.topology();
            var tables = topology.getTablesList().stream()
                    .filter(table -> !table.getName().equals("default"))
                    .map(table -> table.toBuilder().setReplicas(replicas).build())
                    .toList();
            return topology.toBuilder().clearTables().addAllTables(tables).build();
        }

        @Override
        public PartitionRead read(Table table, ReadPartitionRequest request) {
            int partition = request.getPartition();
            // A request for a single row only looks for the end of the log.
            if (request.hasAfter() || request.getMaxBytes() != 1) {
                readings.add(table.getName() + "/" + partition);
            }
            beforeRead.accept(request);
            boolean isTrimmed = hasTrimmedChanges || table.getName().equals(trimmedTable);
            var reading = node.read(
                    table, isTrimmed ? request.toBuilder().clearAfter().build() : request);
            return new PartitionRead() {
                private int number;

                @Override
                public BackupRecord next(Duration timeout) {
                    fault.beforeRecord(partition, number++);
                    return reading.next(timeout);
                }

                @Override
                public void close() {
                    reading.close();
                }
            };
        }
    }

    /** The node as a target whose clock seems to be ahead of this machine's. */
    RestoreTarget targetAhead(Duration ahead) {
        return intercepted(
                request -> {},
                response -> response instanceof TableLoad load
                        ? load.toBuilder()
                                .setStartedMillis(load.getStartedMillis() + ahead.toMillis())
                                .build()
                        : response);
    }

    /** The node as a target, with an action before each request of a load, and a function that may replace each response. */
    protected RestoreTarget intercepted(Consumer<Object> beforeRequest, UnaryOperator<Object> respond) {
        var loads = Reflection.newProxy(LoadTarget.class, (proxy, method, arguments) -> {
            beforeRequest.accept(arguments[0]);
            return respond.apply(invoke(target.loads(), method, arguments));
        });
        return Reflection.newProxy(
                RestoreTarget.class,
                (proxy, method, arguments) ->
                        method.getName().equals("loads") ? loads : invoke(target, method, arguments));
    }

    private static Object invoke(Object receiver, Method method, Object[] arguments) throws Throwable {
        try {
            return method.invoke(receiver, arguments);
        } catch (InvocationTargetException failure) {
            throw failure.getCause();
        }
    }

    /** One run of 'backup create'. */
    protected Backup schedule(Path root) throws IOException {
        var options = ScheduledBackup.Options.of(Manifest.Scope.CLUSTER);
        return new ScheduledBackup(BackupRepository.in(root), source, options, now -> {}, warning -> {}).run();
    }

    /** The directory of the run that has made, or is making, this backup. */
    static Path directoryOf(Path root, int number) throws IOException {
        return BackupRepository.in(root).catalog().directories().stream()
                .filter(name -> BackupRepository.numberOf(name) == number)
                .map(root::resolve)
                .findAny()
                .orElseThrow();
    }

    public static void put(String table, String key, String value) {
        aitta.client().table(table).set(key, value).await();
    }

    /** Creates a table with the keys key-0, key-1 and so on. */
    public static void createFilled(String table, int partitions, int keys) {
        var entries = IntStream.range(0, keys).boxed().collect(Collectors.toMap(i -> "key-" + i, i -> "value-" + i));
        assertThat(createTable(table, partitions).multiSet(entries).await())
                .allMatch(WriteOutcome.Written.class::isInstance);
    }

    public static Map<ByteString, Row> content(String table) {
        var rows = new HashMap<ByteString, Row>();
        try (var scan = aitta.client().table(table).scan(KeyRange.all(), ScanOptions.DEFAULT)) {
            scan.forEachRemaining(entry -> {
                long hours = entry.value()
                        .timeToLive()
                        .map(left -> left.minusMillis(1).toHours() + 1)
                        .orElse(0L);
                rows.put(entry.key(), new Row(entry.value().bytes(), hours));
            });
        }
        return rows;
    }

    /** Returns all records of a full backup of a partition. */
    public static List<BackupRecord> records(String table, int partition) {
        var records = new ArrayList<BackupRecord>();
        try (var stream = new PartitionStream(
                aitta.client(),
                ReadPartitionRequest.newBuilder()
                        .setTable(table)
                        .setPartition(partition)
                        .build())) {
            do {
                records.add(stream.next(TIMEOUT).orElseThrow());
            } while (!records.get(records.size() - 1).hasEnd());
        }
        return records;
    }
}
