package io.aitta.partition.replica;

import static java.util.Objects.requireNonNull;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.aitta.common.HeapShare;
import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.common.round.Round;
import io.aitta.kv.space.WorkMemory;
import io.aitta.partition.replica.flow.StallDetector;
import io.aitta.partition.replica.requests.Rejection;
import io.aitta.platform.health.ClusterHealth;
import io.aitta.platform.time.NodeClock;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.raft.Input;
import io.aitta.raft.ReadConfirmations;
import io.aitta.raft.ReadConfirmations.Witness;
import io.aitta.raft.ReadProbe;
import io.aitta.raft.SafetyRules;
import io.aitta.raft.Status;
import io.aitta.raft.Term;
import java.time.Duration;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Set;
import java.util.concurrent.Executor;
import java.util.function.BiConsumer;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Holds back the responses of this node's primaries to strong reads until a majority has confirmed the primary, and answers
 * the probes of other nodes. {@link ReadConfirmations} has the rules. No replica's actor takes part: the thread that receives
 * a probe answers it from what the replicas have published. Thread-safe, and never blocks.
 */
public final class ReadConfirmer {
    private static final Logger LOG = LoggerFactory.getLogger(ReadConfirmer.class);

    private static final Duration REVIEW = Duration.ofNanos(ReadConfirmations.REVIEW_NANOS);

    /** A larger result is charged to {@link #heldResults}, and is not passed on by the thread that receives heartbeats. */
    private static final long SMALL_RESULT_BYTES = 32 << 10;

    /**
     * A read that waits for its confirmation. Exactly one of its three actions runs.
     *
     * @param primary the replica's status under which the read runs, which was taken after the read had arrived
     * @param witness null unless another node has forwarded the read
     * @param resultBytes the memory that the read holds while it waits
     * @param mayRunOnEventLoop whether {@code confirmed} only passes on a response
     * @param retry runs if the replica is no longer the primary, no longer reaches a majority, or has other voters
     */
    public record Read(
            LocalReplica replica,
            Status primary,
            @Nullable Witness witness,
            long deadlineNanos,
            long resultBytes,
            boolean mayRunOnEventLoop,
            Runnable confirmed,
            Runnable retry,
            Consumer<Rejection> rejected) {}

    /**
     * @param firstProbe see {@link ReadConfirmations#ReadConfirmations}
     * @param network sends a probe, best effort
     * @param timer runs a task on one of the {@code threads} after a delay
     */
    public record Environment(
            NodeId self,
            long firstProbe,
            ClusterHealth health,
            BiConsumer<NodeId, ReadProbe> network,
            Executor threads,
            BiConsumer<Duration, Runnable> timer) {}

    /** @param memory null for a small result */
    private record Held(Read read, WorkMemory.@Nullable Claim memory) {
        void release() {
            if (memory != null) {
                memory.close();
            }
        }
    }

    private record Started(Environment environment, ReadConfirmations<Held> reads) {}

    private final LocalReplicas replicas;
    private final Participation participation;
    private final StallDetector stalls;
    private final NodeClock clock;

    /**
     * Results wait for one round trip, or for seconds while the other voters are silent. Beyond this limit, their reads are
     * rejected, as are forwarded reads whose results find the send queue full.
     */
    private final WorkMemory heldResults = new WorkMemory(HeapShare.LARGE_READS.bytes() / 2);

    @SuppressWarnings("UnnecessaryLambda") // Round.atEnd recognizes a repeated action by its identity.
    private final Runnable sendProbes = () -> Round.run(this::sendProbes);

    /** Null until {@link #start}. This object's lock guards its {@link ReadConfirmations}. */
    private volatile @Nullable Started started;

    @GuardedBy("this")
    private boolean isReviewScheduled;

    ReadConfirmer(LocalReplicas replicas, Participation participation, StallDetector stalls, NodeClock clock) {
        this.replicas = replicas;
        this.participation = participation;
        this.stalls = stalls;
        this.clock = clock;
    }

    /** Call it once, before the node has replicas or connections. */
    void start(Environment environment) {
        started = new Started(
                environment, new ReadConfirmations<>(environment.self(), environment.firstProbe(), SafetyRules.RAFT));
    }

    private Started started() {
        return requireNonNull(started, "the transport has not been started");
    }

    /**
     * Whether a replica may send messages. It may not while this node's disk hangs or the replica is stuck, so that the
     * other replicas elect a new primary.
     */
    boolean maySend(PartitionId partition) {
        return !stalls.isStalled(partition) && !participation.isSuspended() && !participation.isFenced();
    }

    // ---- as a voter ---------------------------------------------------------------------------------------------

    /** The term with which this node's replica confirms a primary now; {@link Term#ZERO} if it confirms none. */
    public Term termOf(PartitionId partition) {
        var replica = replicas.get(partition);
        return replica == null || !maySend(partition)
                ? Term.ZERO
                : replica.progress().termAsMember(replica.node());
    }

    void receive(NodeId from, ReadProbe probe) {
        switch (probe) {
            case ReadProbe.Request request -> {
                var terms = LinkedHashMap.<PartitionId, Term>newLinkedHashMap(
                        request.partitions().size());
                request.partitions().forEach(partition -> terms.put(partition, termOf(partition)));
                started().environment().network().accept(from, new ReadProbe.Response(request.id(), terms));
            }
            case ReadProbe.Response response -> onResponse(from, response);
        }
    }

    // ---- as a primary -------------------------------------------------------------------------------------------

    /** Runs one of the read's actions, on this thread if the read needs no probe. */
    public void confirm(Read read) {
        WorkMemory.Claim memory = read.resultBytes() > SMALL_RESULT_BYTES ? heldResults.claim() : null;
        try {
            if (memory != null) {
                memory.add(read.resultBytes());
            }
        } catch (WorkMemory.Exhausted full) {
            read.rejected().accept(new Rejection(ErrorReason.OVERLOADED, WorkMemory.Exhausted.MESSAGE));
            return;
        }
        var held = new Held(read, memory);
        if (add(held)) {
            Round.atEnd(sendProbes);
        } else {
            held.release();
            read.confirmed().run();
        }
    }

    private boolean add(Held held) {
        var read = held.read();
        var partition = read.replica().id();
        var now = started();
        // A fenced data directory can still forward requests, but is no voter.
        var witness = read.witness() != null
                        && now.environment().health().isConnected(read.witness().node(), partition)
                ? read.witness()
                : null;
        synchronized (this) {
            boolean waits = now.reads().add(partition, read.primary(), witness, held, clock.nanos());
            scheduleReview();
            return waits;
        }
    }

    private void sendProbes() {
        var now = started();
        List<ReadConfirmations.Outgoing> probes;
        synchronized (this) {
            probes = now.reads().takeProbes(clock.nanos());
        }
        probes.forEach(next -> now.environment().network().accept(next.to(), next.probe()));
    }

    private void onResponse(NodeId from, ReadProbe.Response response) {
        var now = started();
        List<Held> confirmed;
        synchronized (this) {
            confirmed = now.reads().onResponse(from, response, clock.nanos());
        }
        Round.atEnd(sendProbes);
        for (var held : confirmed) {
            // The result stays charged while it waits for a thread.
            Runnable respond = () -> {
                run(held.read().confirmed());
                held.release();
            };
            if (held.read().mayRunOnEventLoop() && held.memory() == null) {
                respond.run();
            } else {
                now.environment().threads().execute(respond);
            }
        }
    }

    @GuardedBy("this")
    private void scheduleReview() {
        var now = started();
        if (!isReviewScheduled && !now.reads().isEmpty()) {
            isReviewScheduled = true;
            now.environment().timer().accept(REVIEW, this::review);
        }
    }

    private void review() {
        var reads = started().reads();
        long now = clock.nanos();
        List<Held> abandoned;
        List<PartitionId> inDoubt;
        synchronized (this) {
            abandoned = reads.review(held -> isLate(held.read(), now) || !isInOffice(held.read()), now);
            inDoubt = reads.inDoubt(now);
            isReviewScheduled = false;
            scheduleReview();
        }
        Round.atEnd(sendProbes);
        for (var partition : inDoubt) {
            // The responses to its appends tell a primary of a newer term, and a lagging voter of the primary's.
            var replica = replicas.get(partition);
            if (replica != null) {
                replica.decide(new Input.ConfirmLease());
            }
        }
        for (var held : abandoned) {
            held.release();
            var read = held.read();
            run(isLate(read, now) ? () -> read.rejected().accept(unconfirmed(read.replica())) : read.retry());
        }
    }

    private static boolean isLate(Read read, long nowNanos) {
        return read.deadlineNanos() - nowNanos <= 0;
    }

    private static boolean isInOffice(Read read) {
        var now = read.replica().reads().permissions().confirmable();
        return now != null && ReadConfirmations.isSameOffice(read.primary(), now);
    }

    private static Rejection unconfirmed(LocalReplica replica) {
        return new Rejection(
                ErrorReason.NO_PRIMARY,
                "no majority has confirmed in time that " + replica.node() + " is the primary of " + replica.id());
    }

    /** One caller's bug must not leave the other reads of a probe without a response. */
    private static void run(Runnable action) {
        try {
            action.run();
        } catch (RuntimeException bug) {
            LOG.error("The response to a read has failed", bug);
        }
    }

    /** See {@link ReadConfirmations#retain}. */
    synchronized void retain(Set<NodeId> nodes) {
        started().reads().retain(nodes);
    }
}
