package io.aitta.tools.backup;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.proto.v1.BackupRecord;
import io.aitta.proto.v1.Event;
import io.aitta.proto.v1.ReadPartitionRequest;
import io.aitta.tools.backup.restore.RowsAtCut;
import io.aitta.tools.transfer.BinlogCursor;
import io.aitta.tools.transfer.BinlogCursor.Position;
import io.aitta.tools.transfer.Checkpoint;
import io.aitta.tools.transfer.Pump;
import io.aitta.tools.transfer.TableFollower;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;

/**
 * A bank in a {@link BackupWorld}, whose transfers cross partitions, while the real backups, restores and exports run.
 * Write sets arrive late, and the table is written and split before any read of a partition. The rules: every restored or
 * exported state has the bank's total, and every write that was acknowledged before; a restore to a time has no later one.
 *
 * <p>The seed decides the writes. Their order among the reads also depends on the threads of the backup.
 */
final class CutSimulation implements AutoCloseable {
    /** Each is planted by changing what the node responds. */
    enum Bug {
        NONE,
        /** A restore from the log cannot tell that a turn is incomplete. */
        TURNS_COUNT_ONE_PARTITION,
        /** A restore to a time judges a write set by its arrival, and loses transactions that were acknowledged. */
        TURNS_HAVE_NO_TIME,
        /** A full backup ends wherever its partitions were read. */
        SNAPSHOTS_NAME_NO_TURN,
        /** A read does not wait for the write set that is on its way. */
        READS_IGNORE_LOCKS,
        /** A follower takes turns for finished that have not begun. */
        HORIZON_IS_TOO_HIGH
    }

    private static final String TABLE = "a";
    private static final int ACCOUNTS = 16;
    private static final int BALANCE = 100;
    private static final int ACTIONS = 14;

    /** The committed content, also of the write sets that are on their way. */
    private record Moment(long millis, Map<String, String> content) {}

    private final Random random;
    private final Bug bug;
    private final BackupWorld world;
    private final SimulatedNode node;
    private final ContinuousBackup process;
    private final Follower copy = new Follower();
    private final TableFollower follower;
    private final Map<String, String> committed = new TreeMap<>();
    private final List<Moment> history = new ArrayList<>();
    private int writes;
    private int splitsLeft = 2;

    CutSimulation(long seed, Bug bug, Path temporary) {
        // Consecutive seeds give java.util.Random similar first numbers.
        this.random = new Random(seed * 0x9E3779B97F4A7C15L);
        this.bug = bug;
        world = new BackupWorld(temporary);
        node = world.node;
        node.clock = world::clockMillis;
        node.hidesLocks = bug == Bug.READS_IGNORE_LOCKS;
        int batchBytes = random.nextBoolean() ? 400 : 1 << 20;
        world.tuning = new ContinuousBackup.Tuning(4 * batchBytes, Duration.ofMinutes(10), 1 << 20, Duration.ZERO, 64);
        world.records = this::withBug;
        process = world.start();
        follower = new TableFollower(copy, batchBytes);
    }

    void run() throws IOException {
        for (int account = 0; account < ACCOUNTS; account++) {
            committed.put("account-" + account, BALANCE + "/0");
        }
        committed.forEach((key, value) -> node.write(TABLE, key, value, world.clockMillis()));
        node.split(TABLE, account(), world.clockMillis());
        ship();
        world.requests = request -> {
            act(random.nextInt(3));
            return request;
        };
        checkFullBackup();
        int restorableFrom = history.size();
        copy.begin();
        for (int i = 0; i < ACTIONS; i++) {
            act(random.nextInt(20));
            switch (random.nextInt(8)) {
                case 0, 1, 2 -> checkFollower();
                case 3, 4 -> checkOneBatch();
                case 5 -> checkShipment();
                case 6 -> checkFullBackup();
                default -> checkExport();
            }
        }
        checkShipment();
        int restorableTo = history.size();
        ship();
        ship();
        for (int i = 0; i < 4; i++) {
            Moment moment = history.get(restorableFrom + 1 + random.nextInt(restorableTo - restorableFrom - 1));
            assertThat(restore(Instant.ofEpochMilli(moment.millis).toString()))
                    .as("at a time")
                    .isEqualTo(moment.content);
        }
    }

    // ---- the table

    private String account() {
        return "account-" + random.nextInt(ACCOUNTS);
    }

    /** A value is a balance, and the number of the write. */
    private static int part(String value, int part) {
        return Integer.parseInt(value.split("/")[part]);
    }

    private void act(int count) {
        synchronized (node) {
            for (int i = 0; i < count; i++) {
                world.pass(3);
                int choice = random.nextInt(60);
                if (choice == 0 && splitsLeft > 0) {
                    splitsLeft -= node.split(TABLE, account(), world.clockMillis()) ? 1 : 0;
                } else if (choice < 10) {
                    node.deliver(TABLE, account(), world.clockMillis());
                } else if (choice < 35) {
                    rewrite(account());
                } else {
                    transfer();
                }
                history.add(new Moment(world.clockMillis(), new TreeMap<>(committed)));
                world.pass(3);
            }
        }
    }

    /** A write within one partition, which depends on the transfers before it. */
    private void rewrite(String key) {
        String value = part(node.read(TABLE, key, world.clockMillis()), 0) + "/" + ++writes;
        node.write(TABLE, key, value, world.clockMillis());
        committed.put(key, value);
    }

    private void transfer() {
        var amounts = new TreeMap<String, Integer>();
        for (int i = 1 + random.nextInt(2); i > 0; i--) {
            int amount = 1 + random.nextInt(1_000);
            amounts.merge(account(), amount, Integer::sum);
            amounts.merge(account(), -amount, Integer::sum);
        }
        var values = new TreeMap<String, String>();
        writes++;
        amounts.forEach((key, amount) -> values.put(key, part(committed.get(key), 0) + amount + "/" + writes));
        node.commit(TABLE, values, world.clockMillis());
        committed.putAll(values);
    }

    private BackupRecord withBug(BackupRecord record) {
        var changed = record.toBuilder();
        if (record.hasEvents()) {
            changed.getEventsBuilder().getEventsBuilderList().stream()
                    .filter(Event.Builder::hasTurn)
                    .forEach(event -> {
                        if (bug == Bug.TURNS_COUNT_ONE_PARTITION) {
                            event.getTurnBuilder()
                                    .setPartitions(1)
                                    .getNumberBuilder()
                                    .setTerm(event.getPartition());
                        } else if (bug == Bug.TURNS_HAVE_NO_TIME) {
                            event.getTurnBuilder().setTimestampMillis(event.getTimestampMillis());
                        }
                    });
        } else if (record.hasEnd() && bug == Bug.SNAPSHOTS_NAME_NO_TURN) {
            changed.getEndBuilder().clearNewestTurn();
        } else if (record.hasEnd() && bug == Bug.HORIZON_IS_TOO_HIGH && copy.isFollowing) {
            changed.getEndBuilder().getNewestTurnBuilder().setTerm(2);
        }
        return changed.build();
    }

    // ---- the checks

    /** @param acknowledged the content before the tool began; empty if the tool does not promise those writes */
    private void check(String what, Map<String, String> found, Map<String, String> acknowledged) {
        assertThat(found.values().stream().mapToInt(value -> part(value, 0)).sum())
                .as("the total of %s: %s", what, found)
                .isEqualTo(ACCOUNTS * BALANCE);
        acknowledged.forEach((key, value) -> assertThat(part(found.get(key), 1))
                .as("the newest write to %s in %s", key, what)
                .isGreaterThanOrEqualTo(part(value, 1)));
    }

    private Map<String, String> restore(String until) throws IOException {
        var restored = world.restore(until);
        assertThat(restored.warnings()).noneMatch(warning -> warning.contains("parts of transactions"));
        return restored.content().get(TABLE);
    }

    private void ship() throws IOException {
        world.ship(process);
    }

    private void checkFullBackup() throws IOException {
        var acknowledged = new TreeMap<>(committed);
        check("a full backup", restore("" + world.backUpBeside(false).number()), acknowledged);
    }

    /** One batch, which may be cut off, or lack a partition. */
    private void checkOneBatch() throws IOException {
        int silent = random.nextInt(6);
        world.timesOut = request -> request.getPartition() == silent;
        world.pass(2_000);
        process.ship();
        world.timesOut = request -> false;
        check("the log", restore(""), Map.of());
    }

    private void checkShipment() throws IOException {
        var acknowledged = new TreeMap<>(committed);
        ship();
        check("the whole log", restore(""), acknowledged);
    }

    private void checkFollower() throws IOException {
        var acknowledged = new TreeMap<>(committed);
        copy.isFollowing = true;
        follower.catchUp();
        copy.isFollowing = false;
        copy.isAtCut = true;
        check("the follower", copy.rows, acknowledged);
    }

    private void checkExport() throws IOException {
        var acknowledged = new TreeMap<>(committed);
        var rows = new TreeMap<String, String>();
        Pump.Sink<Object> sink = (origin, row) -> {
            assertThat(rows.put(row.key().toStringUtf8(), row.value().toStringUtf8()))
                    .isNull();
            return CompletableFuture.completedStage(true);
        };
        Path directory = Files.createTempDirectory(world.temporary, "export");
        new Pump<>(sink, Checkpoint.none(), failure -> false, totals -> {})
                .run(new RowsAtCut(world, TABLE, directory, key -> true, warning -> {}));
        check("an export", rows, acknowledged);
    }

    /** A copy as the export to Redis keeps it. A reader may look at it after each batch. */
    private final class Follower implements TableFollower.Copy {
        private final Map<String, String> rows = new TreeMap<>();
        private final Map<Integer, Position> positions = new TreeMap<>();
        private boolean isFollowing;
        private boolean isAtCut;

        /** Copies the partitions one after the other, while the table is written but not split. */
        void begin() {
            int splits = splitsLeft;
            splitsLeft = 0;
            for (var partition : node.topology().getPartitionsList()) {
                act(5);
                var request = ReadPartitionRequest.newBuilder().setTable(TABLE).setPartition(partition.getPartition());
                for (BackupRecord record : node.read(request.build())) {
                    record.getEvents().getEventsList().forEach(this::put);
                    positions.put(partition.getPartition(), Position.of(record.getEnd()));
                }
            }
            splitsLeft = splits;
        }

        private void put(Event event) {
            rows.put(event.getKey().toStringUtf8(), event.getValue().toStringUtf8());
        }

        @Override
        public Map<Integer, Long> indexes() {
            var indexes = new TreeMap<Integer, Long>();
            positions.forEach((partition, position) -> indexes.put(partition, position.index()));
            return indexes;
        }

        @Override
        public TableFollower.Read read(int partition, long maxBytes, long untilIndex) throws IOException {
            var table = node.topology().getTables(0);
            var cursor = new BinlogCursor(TABLE, table.getCreatedEpoch(), partition, positions.get(partition));
            var changes = new ArrayList<Event>();
            try (var reading = world.read(
                    table, cursor.request(maxBytes).setUntilIndex(untilIndex).build())) {
                var read = cursor.read(() -> reading.next(Duration.ZERO), part -> changes.addAll(part.getEventsList()));
                return new TableFollower.Read(partition, (BinlogCursor.Advanced) read, changes);
            }
        }

        @Override
        public void apply(List<TableFollower.Read> reads) {
            for (var read : reads) {
                read.changes().forEach(this::put);
                var end = read.result().end();
                positions.put(read.partition(), end);
                read.result().splits().forEach((child, index) -> positions.put(child, end.ofChild(index)));
            }
            if (isAtCut) {
                check("the follower between two batches", rows, Map.of());
            }
        }
    }

    @Override
    public void close() {
        world.close();
    }
}
