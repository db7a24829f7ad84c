package io.aitta.raft;

import static io.aitta.raft.Bench.B;
import static io.aitta.raft.Bench.C;
import static io.aitta.raft.Bench.term;
import static org.assertj.core.api.Assertions.assertThat;

import java.util.ArrayDeque;
import java.util.List;
import java.util.stream.LongStream;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** B is next to the primary, and C is 80 ms away. */
class DistantPeerTest {
    private static final long MILLI = 1_000_000;
    private static final long ROUND_TRIP_NANOS = 80 * MILLI;
    private static final byte[] SMALL = new byte[100];
    private static final byte[] FULL = new byte[880_000];

    private record Response(long dueNanos, PeerMessage.AppendReply reply) {}

    private final Bench primary = Bench.primary();
    private final ArrayDeque<Response> responses = new ArrayDeque<>();

    /** What the entries of the log contain. */
    private byte[] batch = SMALL;

    private long bytesPerMilli = Long.MAX_VALUE;
    private long linkFreeAtNanos;
    private long entriesSent;
    private long longestLatencyNanos;

    @BeforeEach
    void connect() {
        primary.tell(new Input.PeerReachable(C));
        pass(500);
        entriesSent = 0;
    }

    @Test
    void aPacketThatTcpRetransmitsDoesNotMakeThePrimarySendEntriesTwice() {
        writeEveryMilli(300);
        linkFreeAtNanos = primary.now() + 300 * MILLI;
        writeEveryMilli(10);
        pass(1_000);
        assertThat(entriesSent).isEqualTo(310);
    }

    @Test
    void thePeerCountsAsCaughtUpUnderLoadUntilItStalls() {
        writeEveryMilli(500);
        for (int i = 0; i < 200; i++) {
            writeEveryMilli(1);
            assertThat(isCaughtUp()).isTrue();
        }
        linkFreeAtNanos = primary.now() + 10_000 * MILLI;
        writeEveryMilli(500);
        assertThat(isCaughtUp()).isFalse();
    }

    @Test
    void catchingUpFillsALinkOfOneGigabit() {
        bytesPerMilli = 125_000;
        returnAfterMissing(1_000);
        pass(2_000);
        long before = entriesSent;
        pass(2_000);
        assertThat((entriesSent - before) * FULL.length).isGreaterThan(2_000 * bytesPerMilli * 9 / 10);
    }

    @Test
    void catchingUpKeepsTheQueueOfASlowLinkShort() {
        bytesPerMilli = 12_500;
        returnAfterMissing(200);
        pass(20_000);
        assertThat(entriesSent).isEqualTo(200);
        assertThat(longestLatencyNanos).isLessThan(500 * MILLI);
    }

    @Test
    void aPeerThatStallsIsSentManySmallMessagesButFewFullOnes() {
        for (int i = 0; i < 100; i++) {
            primary.tell(new Input.Propose(i < 40 ? SMALL : FULL));
            primary.acknowledge(B, primary.status().lastIndex().value());
        }
        transmit();
        assertThat(entriesSent).isEqualTo(40 + 17);
    }

    private boolean isCaughtUp() {
        return primary.raft.group().orElseThrow().peers().get(C).caughtUp();
    }

    private void returnAfterMissing(int fullEntries) {
        batch = FULL;
        primary.tell(new Input.PeerUnreachable(C));
        for (int i = 0; i < fullEntries; i++) {
            write();
        }
        primary.tell(new Input.PeerReachable(C));
    }

    private void write() {
        primary.tell(new Input.Propose(batch));
        primary.acknowledge(B, primary.status().lastIndex().value());
        primary.raft.evictApplied();
    }

    private void writeEveryMilli(int count) {
        for (int i = 0; i < count; i++) {
            write();
            pass(1);
        }
    }

    private void pass(int millis) {
        for (int i = 0; i < millis; i++) {
            while (!responses.isEmpty() && responses.peek().dueNanos() <= primary.now()) {
                primary.hear(C, responses.remove().reply());
            }
            if (primary.raft.wakeAtNanos() <= primary.now()) {
                primary.tell(new Input.WakeUp());
            }
            // Each read may cause the next one.
            while (!primary.effects.isEmpty()) {
                if (primary.effects.remove(0) instanceof Effect.ReadLog read) {
                    primary.tell(new Input.LogRead(read.peer(), entriesOf(read)));
                }
            }
            transmit();
            primary.pass(1);
        }
    }

    private List<Entry> entriesOf(Effect.ReadLog read) {
        long count = Math.min(read.to().value() - read.from().value() + 1, batch == FULL ? 1 : 1_000);
        return LongStream.range(0, count)
                .mapToObj(i -> new Entry(read.from().plus(i), term(1), new Command.Data(batch)))
                .toList();
    }

    /** C acknowledges each message one round trip after the link has carried it. */
    private void transmit() {
        for (var out : primary.sent) {
            if (out.to().equals(C) && out.message() instanceof PeerMessage.Append append) {
                long bytes = append.entries().stream().mapToLong(Entry::size).sum();
                linkFreeAtNanos = Math.max(linkFreeAtNanos, primary.now()) + bytes * MILLI / bytesPerMilli;
                var last = append.previousIndex().plus(append.entries().size());
                var reply = new PeerMessage.AppendReply(term(1), append.sentNanos(), true, last);
                responses.add(new Response(linkFreeAtNanos + ROUND_TRIP_NANOS, reply));
                entriesSent += append.entries().size();
                longestLatencyNanos = Math.max(longestLatencyNanos, linkFreeAtNanos + ROUND_TRIP_NANOS - primary.now());
            }
        }
        primary.sent.clear();
    }
}
