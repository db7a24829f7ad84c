package io.aitta.tools.backup;

import io.aitta.client.AittaException;
import io.aitta.proto.v1.BackupRecord;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.Partition;
import io.aitta.proto.v1.ReadPartitionRequest;
import io.aitta.proto.v1.Table;
import io.aitta.proto.v1.Topology;
import io.aitta.tools.backup.ContinuousBackup.Tuning;
import io.aitta.tools.backup.Manifest.Scope;
import io.aitta.tools.backup.restore.Restore;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.OptionalLong;
import java.util.function.Predicate;
import java.util.function.UnaryOperator;

/**
 * A simulated node with its clock, and a simulated bucket, between which the real continuous backup and the real restore
 * run. Time passes only when a test says so. The tasks of a backup are called one by one, without its threads.
 */
final class BackupWorld implements BackupSource, AutoCloseable {
    static final long HOUR = 3_600_000;
    static final long DAY = 24 * HOUR;

    /** The content of a new cluster after a restore, and the restore's warnings. */
    record Restored(Map<String, Map<String, String>> content, List<String> warnings) {}

    final SimulatedStorage storage = new SimulatedStorage();
    final BackupRepository repository;
    final ContinuousBackupTest.Events events = new ContinuousBackupTest.Events();
    final Path temporary;

    volatile SimulatedNode node = new SimulatedNode();
    volatile long trueMillis = Instant.parse("2027-01-01T00:00:00Z").toEpochMilli();
    volatile long clockErrorMillis;

    Tuning tuning = new Tuning(32 << 20, Duration.ofMinutes(10), 1 << 30, Duration.ofSeconds(10), 64);
    Optional<Duration> retention = Optional.empty();

    /** Is called before each request for the time or the topology. It may throw. */
    volatile Runnable step = () -> {};

    /** The reads of the shipper that time out after their first record. */
    volatile Predicate<ReadPartitionRequest> timesOut = request -> false;

    volatile UnaryOperator<ReadPartitionRequest> requests = UnaryOperator.identity();
    volatile UnaryOperator<BackupRecord> records = UnaryOperator.identity();

    /** Whether the backup's own clock jumps with that of the cluster, so that it cannot notice the jump. */
    volatile boolean lacksMonotonicClock;

    /** Whether the topology does not tell a loaded table from one that was created empty. */
    volatile boolean hidesLoads;

    volatile List<Partition> sizes = List.of();

    /** Whether 'backup create' runs. It waits in a loop of its own, so each of its passes takes time. */
    private volatile boolean isScheduled;

    private final List<ContinuousBackup> processes = new ArrayList<>();

    BackupWorld(Path temporary) {
        this(temporary, Optional.empty());
    }

    /** @param keys empty for backups that are not encrypted */
    BackupWorld(Path temporary, Optional<BackupKeys> keys) {
        this.repository = new BackupRepository(keys.isPresent() ? new EncryptedStorage(storage, keys.get()) : storage);
        this.temporary = temporary;
        node.create("a");
    }

    long clockMillis() {
        return trueMillis + clockErrorMillis;
    }

    void pass(long millis) {
        trueMillis += millis;
    }

    /** Starts a process that knows only what is stored. */
    ContinuousBackup start() {
        var options = new ContinuousBackup.Options(Scope.CLUSTER, Duration.ofSeconds(2), retention);
        var process = new ContinuousBackup(repository, this, options, events, tuning);
        processes.add(process);
        return process;
    }

    /** Lets an interval pass, and ships until no more changes wait. */
    void ship(ContinuousBackup process) throws IOException {
        pass(2_000);
        for (int pass = 0; process.ship(); pass++) {
            if (pass > 1_000) {
                throw new AssertionError("the shipper does not come to an end");
            }
            pass(10);
        }
        pass(10);
    }

    /** A run of 'backup create', in segments of a few rows. */
    Backup backUp(boolean full, boolean resume) throws IOException {
        return backUp(new ScheduledBackup.Options(Scope.CLUSTER, full, resume, Integer.MAX_VALUE, true));
    }

    Backup backUp(ScheduledBackup.Options options) throws IOException {
        return backUp(repository, options);
    }

    Backup backUp(BackupRepository to, ScheduledBackup.Options options) throws IOException {
        var progress = new BackupProgress(now -> {}, events::note);
        var timeout = new PartitionBackup.Timeout(Duration.ofSeconds(10), Duration.ofMinutes(2), Duration.ZERO);
        boolean isNested = isScheduled;
        isScheduled = true;
        try {
            return new ScheduledBackup(to, this, options, progress, timeout, 60, tuning).run();
        } finally {
            isScheduled = isNested;
        }
    }

    /** A full backup beside the log, as 'backup create' makes it while another process has the log's lock. */
    Manifest backUpBeside(boolean resume) throws IOException {
        var progress = new BackupProgress(now -> {}, events::note);
        return new BackupCreator(repository, this, Scope.CLUSTER, progress, PartitionBackup.Timeout.NORMAL, 60)
                .run(resume);
    }

    List<String> verify() throws IOException {
        return new BackupVerifier(repository, now -> {}).run().problems();
    }

    /** @param until a value of --until; empty for none */
    Restored restore(String until) throws IOException {
        return restore(until, new SimulatedTarget(), temporary);
    }

    Restored restore(String until, SimulatedTarget target, Path temporaryDirectory) throws IOException {
        return restore(Scope.CLUSTER, until, target, temporaryDirectory);
    }

    Map<String, String> restoreTable(String table, String until) throws IOException {
        return restore(Scope.of(table), until, new SimulatedTarget(), temporary)
                .content()
                .get(table);
    }

    private Restored restore(Scope scope, String until, SimulatedTarget target, Path temporaryDirectory)
            throws IOException {
        boolean isNumber = until.matches("\\d+");
        String[] timeAndBatch = until.replace("batch:", "@").split("@");
        var options = new Restore.Options(
                scope,
                Optional.empty(),
                isNumber ? OptionalInt.of(Integer.parseInt(until)) : OptionalInt.empty(),
                isNumber || timeAndBatch[0].isEmpty()
                        ? OptionalLong.empty()
                        : OptionalLong.of(Instant.parse(timeAndBatch[0]).toEpochMilli()),
                timeAndBatch.length > 1 ? OptionalLong.of(Long.parseLong(timeAndBatch[1])) : OptionalLong.empty(),
                OptionalInt.empty(),
                true,
                temporaryDirectory,
                false);
        var result = new Restore(repository, target, options, now -> {}).run();
        return new Restored(target.content, result.warnings());
    }

    @Override
    public Topology topology() {
        step.run();
        var topology = node.topology().toBuilder();
        if (hidesLoads) {
            topology.getTablesBuilderList().forEach(Table.Builder::clearLoadSource);
        }
        return topology.build();
    }

    @Override
    public Instant now() {
        step.run();
        pass(isScheduled ? 1_000 : 0);
        return Instant.ofEpochMilli(clockMillis());
    }

    @Override
    public long nanoTime() {
        return (lacksMonotonicClock ? clockMillis() : trueMillis) * 1_000_000;
    }

    @Override
    public ClusterData clusterData() {
        return ClusterData.NONE;
    }

    @Override
    public PartitionRead read(Table table, ReadPartitionRequest request) {
        var response = node.read(requests.apply(request)).iterator();
        // A full backup would retry in real time.
        boolean breaks = Thread.currentThread().getName().startsWith("aitta-backup-poll") && timesOut.test(request);
        return new PartitionRead() {
            private boolean hasBegun;

            @Override
            public BackupRecord next(Duration timeout) {
                if (breaks && hasBegun) {
                    throw new AittaException.Unavailable(ErrorReason.DEADLINE_EXCEEDED, "the node is silent");
                }
                hasBegun = true;
                return records.apply(response.next());
            }

            @Override
            public void close() {}
        };
    }

    @Override
    public void close() {
        processes.forEach(ContinuousBackup::close);
    }

    @Override
    public List<List<String>> indexes(Table table) {
        return List.of();
    }

    @Override
    public List<Partition> partitionsWithLoad(Optional<String> table) {
        return sizes;
    }

    /** Creates a key file with a new name. */
    static BackupKeys newKeys(Path directory) throws IOException {
        Path file = Files.createTempDirectory(directory, "keys").resolve("backup.key");
        BackupKeys.create(file);
        return new BackupKeys(file);
    }
}
