package io.aitta.backup.restore;

import io.aitta.backup.BackupCreator;
import io.aitta.backup.BackupException;
import io.aitta.backup.BackupProgress;
import io.aitta.backup.BackupRepository;
import io.aitta.backup.BackupSource;
import io.aitta.backup.Manifest;
import io.aitta.client.AittaClient;
import io.aitta.client.AittaException;
import io.aitta.proto.v1.AdminGrpc;
import io.aitta.proto.v1.AlterTableRequest;
import io.aitta.proto.v1.AlterTableResponse;
import io.aitta.proto.v1.CheckClusterRequest;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.ListNodesRequest;
import io.aitta.proto.v1.MergeStep;
import io.aitta.proto.v1.MergeStepKind;
import io.aitta.proto.v1.Node;
import io.aitta.proto.v1.NodeState;
import io.aitta.proto.v1.NodeVitals;
import io.aitta.proto.v1.Table;
import java.io.IOException;
import java.nio.file.Path;
import java.security.SecureRandom;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.OptionalLong;
import java.util.concurrent.TimeUnit;

/**
 * Returns a split table to one partition, under its own name: it pauses the table, backs it up, replaces it with an empty
 * table, restores the backup, and ends the pause. The topology records how far a merge has come, and which backup has the
 * keys. So a merge can be killed at any point, and repeated on any machine. {@code MergeRules} has the states.
 * For one use by one thread.
 */
public final class Merge {
    private static final Duration POLL = Duration.ofMillis(200);

    /**
     * @param grace how long a request that a node has accepted before the pause may still take effect
     * @param deadline the deadline of each call, and the time that the nodes get to learn of a step
     * @param temporary as in {@link Restore.Options}
     */
    public record Options(String table, Duration grace, Duration deadline, Path temporary) {}

    /** Receives the progress. */
    public interface Listener {
        default void paused() {}

        default void backingUp(BackupProgress.State state) {}

        default void restoring(Restore.State state) {}

        default void warn(String warning) {}
    }

    /** @param backup the number of the backup; 0 if the table had one partition already */
    public record Result(int partitions, int backup, long rows, long bytes, long expired) {}

    private final AittaClient client;
    private final BackupRepository repository;
    private final Options options;
    private final Listener listener;
    private long id = newId();

    public Merge(AittaClient client, BackupRepository repository, Options options, Listener listener) {
        this.client = client;
        this.repository = repository;
        this.options = options;
        this.listener = listener;
    }

    /**
     * Merges the table, or completes an interrupted merge. After a failure, a warning says whether the table is in service.
     *
     * @throws BackupException if a node does not respond, or the backup or the restore fails
     * @throws AittaException if the cluster does not accept a request
     */
    public Result run() throws IOException {
        // An unusable location or a silent node should not cost a pause.
        var backups = repository.catalog().manifests();
        if (needsBackup()) {
            repository.checkWritable(target().clusterId());
        }
        awaitNodes(0);
        try {
            var paused = send(step(MergeStepKind.MERGE_STEP_KIND_PAUSE).setNextId(id));
            Table table = paused.getTable();
            if (table.getPartitions() == 1 && !table.hasMerge()) {
                return new Result(1, 0, 0, 0, 0);
            }
            if (table.getMerge().getId() != id) {
                throw new BackupException("the pause was not confirmed; another merge of the table may be running");
            }
            String directory = table.getMerge().getBackup();
            var earlier = directory.isEmpty() ? null : find(backups, directory);
            listener.paused();
            // Each node enforces the pause at its ports, so the table is at rest only after all their requests have
            // ended.
            awaitNodes(paused.getEpoch());
            sleep(options.grace());
            var restore = restoreOf(earlier == null ? backUp() : earlier);
            var restored = earlier != null && restore.isResumable() ? restore.resume() : restore.run();
            int partitions =
                    send(step(MergeStepKind.MERGE_STEP_KIND_FINISH)).getTable().getPartitions();
            return new Result(partitions, restored.number(), restored.rows(), restored.bytes(), restored.expired());
        } catch (MustStartAgain failure) {
            cancelIfPossible();
            throw new BackupException(
                    failure.problem + ". Repeat the merge, which then writes all keys again", failure);
        } catch (IOException | RuntimeException failure) {
            cancelIfPossible();
            throw failure;
        }
    }

    /** A merge that has replaced its table only reads the location. */
    private boolean needsBackup() {
        return target().table(options.table())
                .filter(table -> table.getPartitions() > 1)
                .isPresent();
    }

    private Manifest find(List<Manifest> backups, String directory) {
        return backups.stream()
                .filter(backup -> backup.directory().equals(directory))
                .findAny()
                .orElseThrow(() -> new BackupException("the keys of table '" + options.table() + "' are in the backup '"
                        + directory + "', which is not in '" + repository.location()
                        + "'; use the location of the interrupted merge"));
    }

    private Manifest backUp() throws IOException {
        var source = BackupSource.of(client, options.deadline());
        return new BackupCreator(
                        repository, source, Manifest.Scope.of(options.table()), listener::backingUp, listener::warn)
                .run();
    }

    /** The restore replaces the table only after it has verified the backup and made its dry run. */
    private Restore restoreOf(Manifest backup) {
        var target = new MergeTarget(target(), () -> {
            long next = newId();
            send(step(MergeStepKind.MERGE_STEP_KIND_REPLACE).setNextId(next).setBackup(backup.directory()));
            id = next;
            return target();
        });
        var overwrite = new Restore.Options(
                backup.scope(),
                Optional.empty(),
                OptionalInt.of(backup.number()),
                OptionalLong.empty(),
                OptionalLong.empty(),
                OptionalInt.empty(),
                true,
                options.temporary());
        return new Restore(repository, target, overwrite, listener::restoring);
    }

    private RestoreTarget target() {
        return new RestoreTarget.ClientTarget(client, options.deadline(), id);
    }

    private void cancelIfPossible() {
        try {
            send(step(MergeStepKind.MERGE_STEP_KIND_CANCEL));
            listener.warn("table '" + options.table() + "' is in service, with all its keys");
        } catch (AittaException failure) {
            if (!(failure instanceof AittaException.Rejected) || failure.reason() == ErrorReason.MERGE_CONFLICT) {
                listener.warn(
                        "table '" + options.table() + "' may still be paused. Keep the backup, and repeat the merge");
            }
        }
    }

    /** Waits until all nodes respond, and know a topology epoch. */
    private void awaitNodes(long epoch) {
        long startNanos = System.nanoTime();
        for (var behind = nodesBehind(epoch); !behind.isEmpty(); behind = nodesBehind(epoch)) {
            if (System.nanoTime() - startNanos > options.deadline().toNanos()) {
                throw new BackupException(
                        "these nodes do not respond or have an outdated topology, so they might accept writes"
                                + " during the merge: " + String.join(", ", behind)
                                + ". Start them, or remove them with 'aitta node remove'");
            }
            sleep(POLL);
        }
    }

    private List<String> nodesBehind(long epoch) {
        var current = admin().checkCluster(CheckClusterRequest.getDefaultInstance()).getNodesList().stream()
                .filter(node -> node.getResponded() && node.getEpoch() >= epoch)
                .map(NodeVitals::getNode)
                .toList();
        return admin().listNodes(ListNodesRequest.getDefaultInstance()).getNodesList().stream()
                .filter(node -> !node.getLost() && node.getState() != NodeState.NODE_STATE_REMOVED)
                .map(Node::getId)
                .filter(node -> !current.contains(node))
                .toList();
    }

    private static void sleep(Duration time) {
        try {
            Thread.sleep(time.toMillis());
        } catch (InterruptedException interrupted) {
            Thread.currentThread().interrupt();
            throw new BackupException("the merge was interrupted");
        }
    }

    private static long newId() {
        return new SecureRandom().nextLong(1, Long.MAX_VALUE);
    }

    private MergeStep.Builder step(MergeStepKind kind) {
        return MergeStep.newBuilder().setKind(kind).setId(id);
    }

    private AlterTableResponse send(MergeStep.Builder step) {
        return admin().alterTable(AlterTableRequest.newBuilder()
                .setName(options.table())
                .setMerge(step)
                .build());
    }

    private AdminGrpc.AdminBlockingStub admin() {
        return client.admin().withDeadlineAfter(options.deadline().toNanos(), TimeUnit.NANOSECONDS);
    }
}
