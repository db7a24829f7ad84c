package io.aitta.raft;

import static io.aitta.raft.ReadConfirmations.REVIEW_NANOS;
import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.raft.ReadConfirmations.Outgoing;
import io.aitta.raft.ReadConfirmations.Witness;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;

class ReadConfirmationsTest {
    private static final NodeId N1 = new NodeId("n1");
    private static final NodeId N2 = new NodeId("n2");
    private static final NodeId N3 = new NodeId("n3");
    private static final NodeId N4 = new NodeId("n4");
    private static final NodeId N5 = new NodeId("n5");
    private static final Term TERM = new Term(7);
    private static final long FIRST_PROBE = 1_000;

    private final ReadConfirmations<String> reads = new ReadConfirmations<>(N1, FIRST_PROBE, SafetyRules.RAFT);
    private Membership members = Membership.ofVoters(N1, N2, N3);
    private long now;

    private static PartitionId partition(int number) {
        return new PartitionId("t", 1, number);
    }

    private boolean add(int partition, Witness witness, String read) {
        var index = new LogIndex(1);
        var status = new Status(
                Status.Role.PRIMARY, TERM, Optional.of(N1), true, 0, true, false, index, index, TERM, members);
        return reads.add(partition(partition), status, witness, read, now);
    }

    private Outgoing onlyProbe() {
        var probes = reads.takeProbes(now);
        assertThat(probes).hasSize(1);
        return probes.getFirst();
    }

    private List<String> answer(Outgoing sent, Term term) {
        var terms = new LinkedHashMap<PartitionId, Term>();
        sent.probe().partitions().forEach(partition -> terms.put(partition, term));
        return reads.onResponse(sent.to(), new ReadProbe.Response(sent.probe().id(), terms), now);
    }

    private List<Outgoing> reviewAfter(long nanos) {
        now += nanos;
        assertThat(reads.review(read -> false, now)).isEmpty();
        return reads.takeProbes(now);
    }

    @Test
    void oneExchangeWithOneVoterConfirmsTheReadsOfAllPartitions() {
        IntStream.range(0, 160).forEach(i -> add(i % 16, null, "read " + i));

        var probe = onlyProbe();

        assertThat(probe.probe().partitions()).hasSize(16);
        assertThat(answer(probe, TERM)).hasSize(160);
        assertThat(reads.isEmpty()).isTrue();
        assertThat(reads.takeProbes(now)).isEmpty();
    }

    @Test
    void readsThatArriveDuringAProbeShareTheNextOne() {
        add(0, null, "early");
        var first = onlyProbe();
        add(0, null, "late");
        add(1, null, "later");
        assertThat(reads.takeProbes(now)).isEmpty();

        assertThat(answer(first, TERM)).containsExactly("early");
        assertThat(answer(onlyProbe(), TERM)).containsExactly("late", "later");
    }

    @Test
    void theOnlyVoterNeedsNoProbe() {
        members = Membership.ofVoters(N1).withLearner(N2);

        assertThat(add(0, null, "read")).isFalse();
        assertThat(reads.takeProbes(now)).isEmpty();
    }

    @Test
    void aVoterThatForwardsAReadConfirmsItOnlyInThePrimarysTerm() {
        members = members.withLearner(N4);

        assertThat(add(0, new Witness(N3, TERM), "of a voter")).isFalse();
        assertThat(add(0, new Witness(N3, TERM.next()), "of a newer term")).isTrue();
        assertThat(add(0, new Witness(N3, new Term(6)), "of an older term")).isTrue();
        assertThat(add(0, new Witness(N4, TERM), "of a learner")).isTrue();
    }

    @Test
    void fiveVotersNeedTwoDifferentConfirmations() {
        members = Membership.ofVoters(N1, N2, N3, N4, N5);
        add(0, null, "read");
        var probes = reads.takeProbes(now);

        assertThat(probes).extracting(Outgoing::to).containsExactly(N2, N3);
        assertThat(answer(probes.get(0), TERM)).isEmpty();
        assertThat(answer(probes.get(0), TERM)).isEmpty();
        assertThat(answer(probes.get(1), TERM)).containsExactly("read");
    }

    @Test
    void ifAVoterCannotConfirmTheOthersAreAskedAtOnce() {
        add(0, null, "read");

        assertThat(answer(onlyProbe(), Term.ZERO)).isEmpty();

        var second = onlyProbe();
        assertThat(second.to()).isEqualTo(N3);
        assertThat(answer(second, TERM.next())).isEmpty();
        assertThat(reads.takeProbes(now)).as("no busy loop").isEmpty();
    }

    @Test
    void aSilentVoterDelaysOneReadAndIsThenPassedOver() {
        add(0, null, "first");
        assertThat(onlyProbe().to()).isEqualTo(N2);

        var hedged = reviewAfter(REVIEW_NANOS);
        assertThat(hedged).extracting(Outgoing::to).containsExactly(N3);
        assertThat(answer(hedged.getFirst(), TERM)).containsExactly("first");

        add(0, null, "second");
        assertThat(onlyProbe().to()).isEqualTo(N3);
    }

    @Test
    void aLostProbeIsRepeatedAndALateResponseStillCounts() {
        members = Membership.ofVoters(N1, N2);
        add(0, null, "read");
        var first = onlyProbe();

        assertThat(reviewAfter(5 * REVIEW_NANOS)).isEmpty();
        assertThat(reads.inDoubt(now)).isEmpty();
        assertThat(reviewAfter(5 * REVIEW_NANOS)).hasSize(1);
        assertThat(reads.inDoubt(now)).containsExactly(partition(0));

        assertThat(answer(first, TERM)).containsExactly("read");
    }

    @Test
    void aResponseToAnEarlierProcessConfirmsNothing() {
        add(0, null, "read");
        onlyProbe();

        for (long id : new long[] {FIRST_PROBE - 1, FIRST_PROBE + 1}) {
            assertThat(reads.onResponse(N2, new ReadProbe.Response(id, Map.of(partition(0), TERM)), now))
                    .isEmpty();
        }
    }

    @Test
    void thousandsOfPartitionsTakeSeveralProbes() {
        IntStream.range(0, 4_000).forEach(i -> add(i, null, "read " + i));

        for (int left = 4_000; left > 0; left -= ReadProbe.MAX_PARTITIONS) {
            assertThat(answer(onlyProbe(), TERM)).hasSize(Math.min(left, ReadProbe.MAX_PARTITIONS));
        }
        assertThat(reads.isEmpty()).isTrue();
    }

    @Test
    void anAbandonedReadIsForgotten() {
        add(0, null, "read");
        var probe = onlyProbe();

        assertThat(reads.review(read -> true, now)).containsExactly("read");

        assertThat(answer(probe, TERM)).isEmpty();
        assertThat(reads.isEmpty()).isTrue();
    }
}
