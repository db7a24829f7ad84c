package io.aitta.partition.routing;

import com.google.protobuf.ByteString;
import io.aitta.common.KeyHash;
import io.aitta.common.NodeId;
import io.aitta.kv.KeySpan;
import io.aitta.node.config.CborMessage;
import io.aitta.partition.replica.LocalReplica;
import io.aitta.partition.replica.LocalReplicas;
import io.aitta.partition.replica.PartitionAccess.ChangesReply;
import io.aitta.partition.replica.PartitionAccess.CountReply;
import io.aitta.partition.replica.PartitionAccess.Rejection;
import io.aitta.partition.replica.PartitionAccess.ScanReply;
import io.aitta.partition.replica.ReplicaContext;
import io.aitta.partition.routing.OpenScans.Snapshot;
import io.aitta.partition.routing.OpenScans.Taken;
import io.aitta.partition.routing.ScanServer.SnapshotId;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.storage.rocksdb.ReplicaStore;
import java.util.Arrays;
import java.util.concurrent.Executor;
import java.util.concurrent.RejectedExecutionException;
import java.util.function.Consumer;
import java.util.function.Predicate;
import org.apache.pekko.actor.typed.ActorSystem;
import org.apache.pekko.actor.typed.DispatcherSelector;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Scans and counts the replicas of this node, for this node and for others. Each request uses one snapshot while it reads, so
 * the limit on open snapshots also limits concurrent reads. Thread-safe. Reads run on the executor's threads.
 */
public final class LocalScans {
    /**
     * The maximum number of rows in one response, whatever was requested. With one more row of the largest size, and
     * about 30 bytes of overhead for each row, the response must fit into one message between nodes (2 MiB).
     */
    static final int MAX_ROWS = 8192;

    static final int MAX_BYTES = 768 << 10;

    private static final Logger log = LoggerFactory.getLogger(LocalScans.class);

    private final NodeId self;
    private final LocalReplicas replicas;
    private final OpenScans openScans;
    private final Executor executor;

    /** Reads on the threads for bulk work. */
    public static LocalScans create(NodeId self, LocalReplicas replicas, ScanSettings settings, ActorSystem<?> system) {
        var openScans = new OpenScans(settings.snapshots(), settings.keep(), System::nanoTime);
        replicas.onRemoved(openScans::endAllOf);
        var bulk = DispatcherSelector.fromConfig(ReplicaContext.BULK_DISPATCHER);
        return new LocalScans(self, replicas, openScans, system.dispatchers().lookup(bulk));
    }

    LocalScans(NodeId self, LocalReplicas replicas, OpenScans openScans, Executor executor) {
        this.self = self;
        this.replicas = replicas;
        this.openScans = openScans;
        this.executor = executor;
    }

    OpenScans openScans() {
        return openScans;
    }

    /** Calls {@code reply} once, on this thread or another. */
    void respond(ScanServer.Request request, Consumer<CborMessage> reply) {
        var id = request.partition();
        long number = request.snapshot();
        var replica = replicas.get(id);
        if (replica == null) {
            // The snapshots of a replica are closed when it is removed.
            reply.accept(new ScanServer.NoSnapshot());
            return;
        }
        var taken = number == 0 ? openScans.open(id) : openScans.take(number, id);
        if (taken instanceof Taken.Yours yours) {
            execute(request, replica, yours.snapshot(), reply);
        } else if (taken == Taken.Gone.INSTANCE) {
            reply.accept(new ScanServer.NoSnapshot());
        } else {
            reply.accept(new Rejection(
                    ErrorReason.OVERLOADED,
                    number == 0
                            ? "node " + self + " has too many open scans (aitta.scan.snapshots)"
                            : "another request is using the same scan"));
        }
    }

    private void execute(
            ScanServer.Request request, LocalReplica replica, Snapshot snapshot, Consumer<CborMessage> reply) {
        try {
            executor.execute(() -> reply.accept(work(request, replica, snapshot)));
        } catch (RejectedExecutionException stopped) {
            openScans.end(snapshot);
            reply.accept(new Rejection(ErrorReason.STOPPING, "node " + self + " is stopping"));
        }
    }

    /**
     * Reads a page. The snapshot is released before the response is sent, because the next request may come
     * immediately.
     */
    private CborMessage work(ScanServer.Request request, LocalReplica replica, Snapshot snapshot) {
        CborMessage reply = null;
        try {
            if (request instanceof ScanServer.Scan scan) {
                reply = scan(scan, replica, snapshot);
            } else if (request instanceof ScanServer.ReadChanges changes) {
                reply = changes(changes, replica, snapshot);
            } else {
                reply = count((ScanServer.Count) request, replica);
            }
            return reply;
        } catch (RuntimeException failure) {
            log.warn("Reading {} for a scan failed", request.partition(), failure);
            return replica.leavesReadsToPeers() ? new ScanServer.NoSnapshot() : replica.unreadable(failure);
        } finally {
            release(snapshot, request, reply);
        }
    }

    /**
     * Releases or closes a snapshot. The snapshot of a scan with only one page is closed, because a retry can take a
     * new one.
     */
    private void release(Snapshot snapshot, ScanServer.Request request, CborMessage reply) {
        boolean hasMore =
                reply instanceof ScanReply.Page rows && !rows.snapshot().isEmpty()
                        || reply instanceof ChangesReply.Page changed
                                && !changed.snapshot().isEmpty();
        if (hasMore) {
            openScans.giveBack(snapshot);
        } else if (reply != null && request.snapshot() != 0) {
            openScans.finish(snapshot);
        } else {
            openScans.end(snapshot);
        }
    }

    private CborMessage scan(ScanServer.Scan request, LocalReplica replica, Snapshot snapshot) {
        if (!open(request, replica, snapshot)) {
            return new ScanServer.NoSnapshot();
        }
        var query = request.query();
        int maxRows = Math.min(query.maxRows(), MAX_ROWS);
        int maxBytes = Math.min(query.maxBytes(), MAX_BYTES);
        var view = snapshot.view();
        var page = query.everything()
                ? view.everything(query.after(), maxRows, maxBytes)
                : view.scan(
                        query.span(),
                        query.after(),
                        wanted(query.tag()),
                        maxRows,
                        maxBytes,
                        query.keysOnly(),
                        replica.nowMillis());
        var applyState = view.applyState();
        return new ScanReply.Page(
                page,
                nameOf(snapshot, page.next() != null),
                applyState.getAppliedIndex(),
                applyState.getAppliedTerm(),
                applyState.getTimestampMillis());
    }

    /** The name under which the next page is requested; empty if none follows. */
    private String nameOf(Snapshot snapshot, boolean hasMore) {
        return hasMore ? new SnapshotId(self, snapshot.number()).toString() : "";
    }

    /**
     * Takes the snapshot if there is none yet and the replica may serve the read. Returns whether there is a snapshot.
     */
    private static boolean open(ScanServer.Request request, LocalReplica replica, Snapshot snapshot) {
        if (snapshot.view() == null) {
            replica.read(
                            replica.asChosen(request.level()),
                            leased -> replica.store().view(),
                            ReplicaStore.View::close)
                    .ifPresent(snapshot::opened);
        }
        return snapshot.view() != null;
    }

    private CborMessage changes(ScanServer.ReadChanges request, LocalReplica replica, Snapshot snapshot) {
        if (!open(request, replica, snapshot)) {
            return new ScanServer.NoSnapshot();
        }
        var applyState = snapshot.view().applyState();
        var found = replica.changes()
                .changes(request.after(), applyState, KeySpan.ALL, Math.min(request.maxBytes(), MAX_BYTES));
        return found.<ChangesReply>map(changes -> new ChangesReply.Page(
                        changes,
                        nameOf(snapshot, changes.lookedAtTo() < applyState.getAppliedIndex()),
                        applyState.getAppliedIndex(),
                        applyState.getAppliedTerm(),
                        applyState.getTimestampMillis()))
                .orElseGet(ChangesReply.Forgotten::new);
    }

    private CborMessage count(ScanServer.Count request, LocalReplica replica) {
        return replica.<CborMessage>read(
                        replica.asChosen(request.level()),
                        leased -> {
                            var estimate = replica.store().estimate(request.span(), replica.nowMillis());
                            return new CountReply.Counted(estimate, replica.newestIndex());
                        },
                        unused -> {})
                .orElseGet(ScanServer.NoSnapshot::new);
    }

    private static Predicate<ByteString> wanted(ByteString tag) {
        if (tag == null) {
            return key -> true;
        }
        byte[] wanted = tag.toByteArray();
        return key -> KeyHash.tagOf(key.toByteArray())
                .filter(own -> Arrays.equals(own, wanted))
                .isPresent();
    }
}
