package io.aitta.partition.routing;

import static io.aitta.partition.routing.LaneWorld.FIRST;
import static io.aitta.sim.World.MILLI;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import com.google.protobuf.InvalidProtocolBufferException;
import io.aitta.common.Invariant;
import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.kv.Commands;
import io.aitta.partition.replica.requests.Acknowledgement;
import io.aitta.partition.replica.requests.Rejection;
import io.aitta.partition.replica.requests.Write;
import io.aitta.partition.replica.requests.WritePolicy;
import io.aitta.partition.replica.requests.WriteReply;
import io.aitta.partition.replica.resources.ReplicaCounters;
import io.aitta.platform.time.NodeClock;
import io.aitta.proto.record.v1.Operation;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.record.v1.Waiting;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.redis.DataCommands;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;
import org.junit.jupiter.api.Test;

/** A lane notices a broken invariant, tells its callers the truth, and is replaced. The test plays the primary. */
class LaneInvariantsTest {
    private static final WriteReply DONE = new WriteReply.Done(new byte[0], 1);
    private static final byte[] OPERATION = Commands.write("set", "k", "v");

    private record Sent(Lanes.Attempt attempt, Consumer<List<WriteReply>> then) {
        void respond(WriteReply... replies) {
            then.accept(List.of(replies));
        }

        Operation operation() throws InvalidProtocolBufferException {
            return Operation.parseFrom(attempt.operations().get(0));
        }
    }

    private long nowNanos;
    private long roundTripNanos;
    private final ReplicaCounters counters = new ReplicaCounters();
    private final NodeClock clock = new NodeClock(() -> 1_000, () -> nowNanos);
    private final ArrayDeque<Sent> sent = new ArrayDeque<>();
    private final List<RuntimeException> bugs = new ArrayList<>();
    private final Lanes lanes = new Lanes(
            new NodeId("n1"),
            DataCommands.TABLE,
            clock,
            new LaneNode(new LaneWorld(1, LaneBug.NONE, false), "only-for-its-topology"),
            (attempt, then) -> sent.add(new Sent(attempt, then)),
            partition -> roundTripNanos,
            counters,
            () -> {},
            bugs::add);

    @Test
    void aSentWriteHasAnUnknownOutcomeAndAQueuedOneIsRejected() {
        var inFlight = write(FIRST);
        var queued = write(FIRST);

        sent.remove().respond(DONE, DONE);

        assertBroken("2 outcomes for a batch of 1 writes");
        assertThat(inFlight.getNow(null)).isInstanceOf(WriteReply.Unknown.class);
        assertThat(queued.getNow(null))
                .isInstanceOfSatisfying(
                        Rejection.class,
                        rejection -> assertThat(rejection.reason()).isEqualTo(ErrorReason.INTERNAL));
        assertThat(sent).isEmpty();
    }

    @Test
    void theFreshLaneTakesWritesAndFencesTheBatchesOfTheBrokenOne() {
        write(FIRST);
        var broken = sent.remove();
        broken.respond(DONE, DONE);

        var later = write(FIRST);
        var fresh = sent.remove();
        broken.respond(DONE);
        assertThat(later).isNotDone();
        fresh.respond(DONE);

        assertThat(later).isCompletedWithValue(DONE);
        var before = broken.attempt().stamp();
        assertThat(fresh.attempt().stamp().getClientId()).isEqualTo(before.getClientId());
        assertThat(fresh.attempt().stamp().getAcknowledgedBelow()).isGreaterThan(before.getSequence());
    }

    @Test
    void theLanesOfOtherPartitionsAreNotAffected() {
        var other = write(FIRST.sibling(1));
        write(FIRST);

        sent.removeLast().respond(DONE, DONE);
        sent.remove().respond(DONE);

        assertThat(other).isCompletedWithValue(DONE);
    }

    @Test
    void anyOtherExceptionReplacesTheLaneToo() {
        var write = write(FIRST);

        sent.remove().respond();

        assertThat(bugs).singleElement().isInstanceOf(IndexOutOfBoundsException.class);
        assertThat(write.getNow(null)).isInstanceOf(WriteReply.Unknown.class);
    }

    @Test
    void theFreshLaneCancelsABlockedCommandButOnlyOnce() throws InvalidProtocolBufferException {
        var blocked = new CompletableFuture<WriteReply>();
        lanes.await(
                Write.toKeys(FIRST, 0, Commands.write("blpop", "k", 0)),
                deadline(),
                LaneNode.NO_PRECHECK,
                blocked::complete);
        var registration = sent.remove();
        var waiting =
                Outcome.newBuilder().setWaiting(Waiting.newBuilder().setEpoch(1).setSince(1));
        registration.respond(new WriteReply.Done(waiting.build().toByteArray(), 1));
        assertThat(sent.remove().operation().hasPoll()).isTrue();

        write(FIRST);
        sent.remove().respond(DONE, DONE);

        assertThat(blocked.getNow(null)).isInstanceOf(WriteReply.Unknown.class);
        var cancellation = sent.remove();
        assertThat(cancellation.operation().getCancel())
                .isEqualTo(registration.operation().getWait());

        cancellation.respond(DONE, DONE);
        assertThat(sent).isEmpty();
    }

    @Test
    void aConditionalBatchThatOvertakesAWriteIsNotAppliedAgain() {
        makePrimaryDistant();
        var deferred = write(FIRST);
        var overtaking = write(FIRST);

        sent.removeLast().respond(DONE);
        sent.remove()
                .respond(new WriteReply.Done(
                        Outcome.newBuilder().setDeferred(true).build().toByteArray(), 1));

        assertBroken("a conditional batch has taken effect before an earlier write");
        assertThat(List.of(deferred, overtaking)).allMatch(write -> write.getNow(null) instanceof WriteReply.Unknown);
        assertThat(sent).isEmpty();
    }

    @Test
    void overlappingAndVoidedBatchesAreCounted() {
        makePrimaryDistant();
        write(FIRST);
        write(FIRST);
        write(FIRST);
        sent.remove().respond(DONE);
        assertThat(counters.batchesVoided().sum()).isZero();

        sent.remove().respond(new Rejection(ErrorReason.OVERLOADED, "the queue is full"));

        assertThat(counters.batchesOverlapped().sum()).isEqualTo(2);
        assertThat(counters.batchesVoided().sum()).isEqualTo(2);
    }

    @Test
    void aSecondResponseToOneAttemptIsNoticed() {
        makePrimaryDistant();
        write(FIRST);
        write(FIRST);

        sent.getLast().respond(DONE);
        sent.getLast().respond(DONE);

        assertBroken("a batch that is not in flight gets a response");
    }

    @Test
    void aSweepFindsALostWrite() {
        var reply = new CompletableFuture<WriteReply>();
        var table = new TableLanes(lanes, FIRST);
        table.change(() -> table.lane(0).open.add(queued(reply)));

        table.sweep();

        assertBroken("a write has left its lane without a response");
        assertThat(reply).isDone();
    }

    @Test
    void aWriteThatIsQueuedTwiceFailsInsteadOfBeingAppliedTwice() {
        var reply = new CompletableFuture<WriteReply>();
        var write = queued(reply);
        var table = new TableLanes(lanes, FIRST);

        table.change(() -> List.of(write, write).forEach(table::add));

        assertBroken("a write is queued twice");
        assertThat(reply.getNow(null)).isInstanceOf(Rejection.class);
        assertThat(sent).isEmpty();
    }

    @Test
    void theSequenceNumbersOfAWindowHaveNoGapAndOneSession() {
        var window = new LaneWindow(clock, lanes.pipeliningFor(FIRST), ByteString.copyFromUtf8("id"));
        var batch = new LaneBatch.Builder(false);
        batch.add(queued(new CompletableFuture<>()));
        window.append(batch, false);
        window.append(batch, false);
        window.dissolveLast();

        assertThatThrownBy(() -> window.append(batch, false)).hasMessageContaining("batch 3 is sent instead of 2");
        assertThatThrownBy(() -> window.beginSession(ByteString.EMPTY, 0)).isInstanceOf(Invariant.Broken.class);
    }

    private void assertBroken(String what) {
        assertThat(bugs).hasSize(1);
        assertThat(bugs.get(0)).isInstanceOf(Invariant.Broken.class).hasMessageContaining(what);
    }

    /** Makes the lane send conditional batches. */
    private void makePrimaryDistant() {
        roundTripNanos = 50 * MILLI;
    }

    private CompletableFuture<WriteReply> write(PartitionId partition) {
        var reply = new CompletableFuture<WriteReply>();
        lanes.write(
                List.of(Write.toPartition(partition, OPERATION)),
                Acknowledgement.QUORUM,
                deadline(),
                WritePolicy.FAIL_FAST,
                response -> reply.complete(response.reply()));
        return reply;
    }

    private QueuedWrite queued(CompletableFuture<WriteReply> reply) {
        var call = new QueuedWrite.Call(
                DataCommands.TABLE, false, WritePolicy.FAIL_FAST, 0, response -> reply.complete(response.reply()));
        return new QueuedWrite(call, 0, Write.toPartition(FIRST, OPERATION), deadline());
    }

    private long deadline() {
        return nowNanos + 5_000 * MILLI;
    }
}
