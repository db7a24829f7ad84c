package io.aitta.sim;

import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.raft.Input;
import io.aitta.raft.ReadConfirmations;
import io.aitta.raft.ReadConfirmations.Witness;
import io.aitta.raft.ReadProbe;
import io.aitta.raft.Status;
import io.aitta.raft.Term;
import java.util.Map;

/** The strong reads of one process in a simulation whose reads are confirmed, as {@code ReadConfirmer} runs them. */
final class SimConfirmer {
    private static final PartitionId GROUP = new PartitionId("simulated", 1, 0);

    private record Held(Requests.Read read, Status primary, Runnable respond) {}

    private final Simulation world;
    private final SimReplica replica;
    private final ReadConfirmations<Held> reads;

    /** The newest term that the replica had when it was about to send messages. */
    private Term publishedTerm = Term.ZERO;

    private boolean isReviewScheduled;

    SimConfirmer(Simulation world, SimReplica replica) {
        this.world = world;
        this.replica = replica;
        this.reads = new ReadConfirmations<>(replica.id, world.random.nextLong(1L << 62), world.bug.rules());
    }

    void beforeSending() {
        publishedTerm = replica.durable().term();
    }

    private Term termAsMember() {
        return replica.membership().contains(replica.id) ? publishedTerm : Term.ZERO;
    }

    /** @param witness null unless another replica has forwarded the read */
    void read(Requests.Read read, Witness witness) {
        var status = replica.status();
        var primary = status.primary().filter(node -> !node.equals(replica.id));
        if (primary.isPresent() && witness == null) {
            var own = new Witness(replica.id, termAsMember());
            world.network.send(
                    replica.id,
                    primary.get(),
                    "a read",
                    to -> to.whenAwake(() -> to.confirmer().read(read, own)));
            return;
        }
        if (!isConfirmable(status)) {
            read.rejected();
            return;
        }
        var value = replica.store().get(read.key());
        var applied = replica.store().applied();
        var held = new Held(read, status, () -> read.done(value, replica.id, applied));
        boolean skips = world.bug == PlantedBug.READ_WITHOUT_CONFIRMATION && status.mayRead(replica.now());
        if (skips || !reads.add(GROUP, status, witness, held, replica.now())) {
            held.respond().run();
        }
        proceed();
    }

    private static boolean isConfirmable(Status status) {
        return status.role() == Status.Role.PRIMARY && status.serving() && status.quorumReachable();
    }

    private void receive(NodeId from, ReadProbe probe) {
        switch (probe) {
            case ReadProbe.Request request ->
                send(from, new ReadProbe.Response(request.id(), Map.of(GROUP, termAsMember())));
            case ReadProbe.Response response -> {
                reads.onResponse(from, response, replica.now())
                        .forEach(held -> held.respond().run());
                proceed();
            }
        }
    }

    private void review() {
        isReviewScheduled = false;
        var status = replica.status();
        reads.review(
                        held -> !isConfirmable(status) || !ReadConfirmations.isSameOffice(held.primary(), status),
                        replica.now())
                .forEach(held -> held.read().rejected());
        if (!reads.inDoubt(replica.now()).isEmpty()) {
            replica.tell(new Input.ConfirmLease());
        }
        proceed();
    }

    private void proceed() {
        reads.takeProbes(replica.now()).forEach(next -> send(next.to(), next.probe()));
        if (!reads.isEmpty() && !isReviewScheduled) {
            isReviewScheduled = true;
            replica.later(ReadConfirmations.REVIEW_NANOS, this::review);
        }
    }

    private void send(NodeId node, ReadProbe probe) {
        world.network.send(
                replica.id, node, probe, to -> to.whenAwake(() -> to.confirmer().receive(replica.id, probe)));
    }
}
