package io.aitta.partition.replica.retention;

import io.aitta.common.PartitionId;
import io.aitta.partition.replica.LocalReplica;
import io.aitta.partition.replica.LocalReplicas;
import io.aitta.partition.replica.retention.CatchUpPolicy.Decision;
import io.aitta.partition.replica.retention.CatchUpPolicy.Id;
import io.aitta.partition.replica.retention.CatchUpPolicy.Receiver;
import io.aitta.partition.replica.retention.CatchUpPolicy.State;
import io.aitta.platform.time.NodeClock;
import io.aitta.proto.record.v1.CatchUpReport;
import io.aitta.raft.Status;
import io.aitta.storage.journal.History;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Applies the {@link CatchUpPolicy} to the primaries of a node. Used only by {@link BinlogRetention}. */
final class CatchUps {
    private static final Logger LOG = LoggerFactory.getLogger(CatchUps.class);

    private record Retained(History history, long lastIndex) implements CatchUpPolicy.Binlog {
        @Override
        public long keptAfter() {
            return Math.min(history.keptAfter(), lastIndex);
        }

        @Override
        public long bytesBetween(long after, long last) {
            return history.journalBytesBetween(after, last);
        }
    }

    private record Event(Id id, long transfer, State state) {}

    private final LocalReplicas replicas;
    private final NodeClock clock;
    private final CatchUpPolicy policy = new CatchUpPolicy();

    /** Each state is logged once for a transfer. */
    private final Set<Event> logged = new HashSet<>();

    private List<Decision> decisions = List.of();

    CatchUps(LocalReplicas replicas, NodeClock clock) {
        this.replicas = replicas;
        this.clock = clock;
    }

    /** Decides again, and sets the write limits. Returns false if there were no receivers, and still are none. */
    boolean review(long budgetBytes) {
        if (!replicas.takeSnapshotActivity() && decisions.isEmpty()) {
            return false;
        }
        var receivers = new ArrayList<Receiver>();
        replicas.all().forEach(replica -> addReceivers(replica, receivers));
        long now = clock.nanos();
        var limits = new HashMap<PartitionId, Long>();
        decisions.forEach(before -> limits.put(before.receiver().id().partition(), 0L));
        decisions = policy.decide(receivers, budgetBytes, now);
        for (var decision : decisions) {
            var id = decision.receiver().id();
            var replica = replicas.get(id.partition());
            if (decision.writeLimit() > 0) {
                limits.merge(id.partition(), decision.writeLimit(), (a, b) -> a == 0 ? b : Math.min(a, b));
            } else if (decision.state() == State.DONE && replica != null) {
                replica.snapshotReceivers().forget(id.node()::equals);
            }
        }
        setLimits(limits, now);
        log(budgetBytes);
        return true;
    }

    /** Writes to {@code _meta} are never slowed down, and its binlog has a budget of its own. */
    private static void addReceivers(LocalReplica replica, List<Receiver> receivers) {
        var peers = replica.snapshotReceivers();
        if (peers.isEmpty()) {
            return;
        }
        var status = replica.status().orElse(null);
        if (status == null
                || status.role() != Status.Role.PRIMARY
                || replica.id().equals(PartitionId.META)) {
            peers.forget(any -> true);
            return;
        }
        var members = status.membership();
        peers.forget(node -> !members.contains(node));
        var binlog = new Retained(replica.history(), status.lastIndex().value());
        peers.all()
                .forEach((node, peer) -> receivers.add(new Receiver(
                        new Id(replica.id(), node), members.isLearner(node), peer.snapshot(), peer.match(), binlog)));
    }

    private void setLimits(Map<PartitionId, Long> limits, long nowNanos) {
        limits.forEach((partition, limit) -> {
            var replica = replicas.get(partition);
            if (replica != null) {
                replica.writeLimit().set(limit, nowNanos);
            }
        });
    }

    /** The index after which the partition's entries must be kept; {@link Long#MAX_VALUE} if none are pinned. */
    long pinnedAfter(PartitionId partition) {
        return decisions.stream()
                .filter(Decision::isPinned)
                .map(Decision::receiver)
                .filter(receiver -> receiver.id().partition().equals(partition))
                .mapToLong(Receiver::neededAfter)
                .min()
                .orElse(Long.MAX_VALUE);
    }

    /** The receivers that an operator should know about. */
    List<CatchUpReport> reports() {
        return decisions.stream()
                .filter(CatchUps::isNotable)
                .map(CatchUps::reportOf)
                .toList();
    }

    static CatchUpReport reportOf(Decision decision) {
        return CatchUpReport.newBuilder()
                .setPartition(decision.receiver().id().partition().encoded())
                .setNode(decision.receiver().id().node().value())
                .setWriteLimit(decision.writeLimit())
                .setDemand(decision.demand())
                .setReceiveRate(decision.receiveRate())
                .setTransferBytes(decision.transferBytes())
                .build();
    }

    private static boolean isNotable(Decision decision) {
        return decision.state() == State.SLOWING_WRITES || decision.state() == State.TOO_SLOW;
    }

    private void log(long budgetBytes) {
        var transfers = new HashMap<Id, Long>();
        for (var decision : decisions) {
            var id = decision.receiver().id();
            long transfer = decision.receiver().snapshot().transfer();
            transfers.put(id, transfer);
            if (isNotable(decision) && logged.add(new Event(id, transfer, decision.state()))) {
                LOG.warn(
                        "The replica of {} on node {} {}. It receives {} KiB/s, clients write {} KiB/s, and the binlogs may"
                                + " take {} MiB. 'aitta check' says what to do",
                        id.partition(),
                        id.node(),
                        decision.state() == State.TOO_SLOW
                                ? "is too slow to catch up after its snapshot"
                                : "needs slower writes to catch up, so they are limited to "
                                        + (decision.writeLimit() >> 10) + " KiB/s",
                        decision.receiveRate() >> 10,
                        decision.demand() >> 10,
                        budgetBytes >> 20);
            }
        }
        logged.removeIf(event -> !Long.valueOf(event.transfer()).equals(transfers.get(event.id())));
    }
}
