package io.aitta.partition.replica;

import static io.aitta.partition.replica.FakeStore.key;
import static org.assertj.core.api.Assertions.assertThat;

import com.typesafe.config.ConfigFactory;
import io.aitta.partition.replica.requests.Rejection;
import io.aitta.partition.replica.requests.WriteReply;
import io.aitta.platform.metrics.ReplicaMetrics;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.raft.LogIndex;
import io.aitta.raft.Term;
import io.aitta.redis.DataCommands;
import java.time.Duration;
import java.util.List;
import org.apache.pekko.actor.testkit.typed.javadsl.ActorTestKit;
import org.apache.pekko.actor.testkit.typed.javadsl.TestProbe;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.Test;

class InFlightWritesTest {
    private static final ActorTestKit KIT = ActorTestKit.create(ConfigFactory.defaultReference());
    private static final Term T1 = new Term(1);
    private static final Term T2 = new Term(2);

    private final TestProbe<Replica.Response> here = KIT.createTestProbe();
    private final TestProbe<Replica.Response> there = KIT.createTestProbe();
    private final InFlightWrites inFlight =
            new InFlightWrites(System::nanoTime, DataCommands.TABLE, ReplicaMetrics.none());

    @AfterAll
    static void stop() {
        KIT.shutdownTestKit();
    }

    @Test
    void eachWriteGetsItsOutcomesOnCommit() {
        accept(5, T1, write(here, 1, false, "a", "b"), write(there, 1, false, "c"));
        here.expectNoMessage(Duration.ZERO);
        inFlight.applied(at(5), T1);

        expectWritten(here, 5, 1, "a", "b");
        expectWritten(there, 5, 1, "c");
    }

    @Test
    void fastWritesAreAcknowledgedOnAppendAndNotAgainOnCommit() {
        accept(5, T1, write(here, 1, true, "a"), write(here, 2, false, "c"));
        expectWritten(here, 5, 1, "a");
        inFlight.applied(at(5), T1);
        expectWritten(here, 5, 2, "c");
        here.expectNoMessage(Duration.ZERO);
    }

    @Test
    void displacedWritesAreRejectedWithAllLaterOnes() {
        accept(5, T1, write(here, 1, false, "a"));
        accept(6, T1, write(here, 2, false, "a"), write(here, 9, true, "a"));
        expectWritten(here, 6, 9, "a");
        inFlight.applied(at(5), T2);
        assertThat(expectSettled(Rejection.class, 1).reason()).isEqualTo(ErrorReason.NO_PRIMARY);
        assertThat(expectSettled(Rejection.class, 2).reason()).isEqualTo(ErrorReason.NO_PRIMARY);
        inFlight.applied(at(6), T2);
        here.expectNoMessage(Duration.ZERO);
    }

    @Test
    void writesTruncatedByOurOwnEntryHaveAnUnknownOutcome() {
        accept(5, T1, write(here, 1, false, "a"));
        accept(6, T1, write(here, 2, false, "b"));
        accept(5, T2, write(here, 3, false, "c"));
        expectSettled(WriteReply.Unknown.class, 1);
        expectSettled(WriteReply.Unknown.class, 2);
        inFlight.applied(at(5), T2);
        expectWritten(here, 5, 3, "c");
    }

    @Test
    void whenTheLogFailsAllUnacknowledgedWritesHaveAnUnknownOutcome() {
        accept(5, T1, write(here, 1, true, "a"));
        expectWritten(here, 5, 1, "a");
        accept(6, T1, write(here, 2, false, "a"));
        inFlight.propose(new Proposer.Proposal(new byte[0], List.of(write(here, 3, true, "a")), List.of(), 0));
        inFlight.respondAllUnknown("failed");
        expectSettled(WriteReply.Unknown.class, 3);
        expectSettled(WriteReply.Unknown.class, 2);
        here.expectNoMessage(Duration.ZERO);
    }

    @Test
    void aFastWriteThatWasRejectedGetsItsOutcomeOnCommit() {
        var rejection = Outcome.newBuilder();
        rejection.getRejectedBuilder().setMessage("no");
        accept(
                5,
                T1,
                new Proposer.Evaluated(
                        write(here, 1, true, "a").write(),
                        0,
                        List.of(rejection.build().toByteArray())));
        here.expectNoMessage(Duration.ZERO);

        inFlight.applied(at(5), T1);

        here.expectMessageClass(Replica.Written.class);
    }

    private void accept(long index, Term term, Proposer.Evaluated... writes) {
        inFlight.propose(new Proposer.Proposal(new byte[0], List.of(writes), List.of(), 0));
        inFlight.accepted(at(index), term);
    }

    private static LogIndex at(long index) {
        return new LogIndex(index);
    }

    private static Proposer.Evaluated write(
            TestProbe<Replica.Response> requester, long correlation, boolean fast, String... outcomes) {
        var write = Requests.write(correlation, fast, 0, requester.getRef(), 0, outcomes(outcomes));
        return new Proposer.Evaluated(write, write.sinceNanos(), outcomes(outcomes));
    }

    private static List<byte[]> outcomes(String... outcomes) {
        return java.util.Arrays.stream(outcomes).map(outcome -> key(outcome)).toList();
    }

    private static void expectWritten(
            TestProbe<Replica.Response> probe, long index, long correlation, String... outcomes) {
        var written = probe.expectMessageClass(Replica.Written.class);
        assertThat(written.index()).isEqualTo(index);
        assertThat(written.correlation()).isEqualTo(correlation);
        assertThat(written.outcomes()).containsExactlyElementsOf(outcomes(outcomes));
    }

    private <A extends WriteReply> A expectSettled(Class<A> kind, long correlation) {
        var settled = here.expectMessageClass(Replica.Settled.class);
        assertThat(settled.correlation()).isEqualTo(correlation);
        return kind.cast(settled.response());
    }
}
