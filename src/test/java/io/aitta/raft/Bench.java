package io.aitta.raft;

import io.aitta.common.NodeId;
import io.aitta.common.SizeLimits;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/** Runs one replica through a scenario in steps. Its disk writes take no time by default. Times are in milliseconds. */
final class Bench {
    static final NodeId A = new NodeId("a");
    static final NodeId B = new NodeId("b");
    static final NodeId C = new NodeId("c");
    static final NodeId D = new NodeId("d");
    static final Membership ABC = Membership.ofVoters(A, B, C);
    private static final long MS = 1_000_000;
    static final long LEASE_NANOS = defaults().leaseNanos();

    final List<Ready.Outgoing> sent = new ArrayList<>();
    final List<Effect> effects = new ArrayList<>();
    final List<RoleChange> roleChanges = new ArrayList<>();
    final List<BinlogEvent> persisted = new ArrayList<>();
    /** The commands of the applied entries. */
    final List<Command> applied = new ArrayList<>();

    /** How long each write to the disk takes. */
    long fsyncMillis;
    /** Whether the test itself says when events are durable. */
    boolean isDiskHeld;

    RaftNode raft;
    PersistentState state = new PersistentState();
    private final NodeId self;
    private final RaftConfig config;
    private long nowMillis;

    private Bench(NodeId self, RaftConfig config) {
        this.self = self;
        this.config = config;
    }

    static RaftConfig defaults() {
        long ms = 1_000_000;
        return new RaftConfig(
                1000 * ms, 100 * ms, 100 * ms, 300 * ms, 200 * ms, 20 * ms, 1000 * ms, SizeLimits.APPEND, 64, 64);
    }

    /** A replica that was just started with an empty disk. Leases of 1000 ms and 100 ms of drift. */
    static Bench blank(NodeId self) {
        return blank(self, defaults());
    }

    static Bench blank(NodeId self, RaftConfig config) {
        var bench = new Bench(self, config);
        bench.restart(LogIndex.ZERO, Term.ZERO, Membership.NONE);
        return bench;
    }

    /** Primary of term 1 among {@link #ABC}, with its first entry committed by B. */
    static Bench primary() {
        return primary(defaults());
    }

    static Bench primary(RaftConfig config) {
        var bench = blank(A, config);
        bench.tell(new Input.Bootstrap(ABC));
        bench.tell(new Input.WakeUp());
        bench.hear(B, new PeerMessage.PreVoteReply(Term.ZERO, true, Term.ZERO, LogIndex.ZERO));
        bench.hear(B, new PeerMessage.VoteReply(term(1), true));
        bench.acknowledge(B, 1);
        bench.sent.clear();
        return bench;
    }

    /** A secondary of A in term 1 among {@link #ABC}, its log empty. */
    static Bench secondary(NodeId self) {
        var bench = blank(self);
        bench.tell(new Input.Bootstrap(ABC));
        bench.hear(A, append(1, 0, 0, 0));
        bench.sent.clear();
        return bench;
    }

    /**
     * A learner that started without data and has installed A's snapshot of term 1, in which {@link #ABC} are the
     * voters.
     */
    static Bench joined(NodeId self) {
        var bench = blank(self);
        bench.hear(A, offer(term(1), 1));
        bench.tell(new Input.SnapshotReady(index(1), term(1), ABC));
        return bench;
    }

    static Term term(long value) {
        return new Term(value);
    }

    static LogIndex index(long value) {
        return new LogIndex(value);
    }

    /**
     * A message from the primary of {@code term} with {@code entries} entries of that term, which follow
     * {@code previous}.
     */
    static PeerMessage.Append append(long term, long previous, long previousTerm, int entries) {
        var list = new ArrayList<Entry>();
        for (int i = 1; i <= entries; i++) {
            list.add(new Entry(index(previous + i), term(term), Command.NOOP));
        }
        return append(term(term), 0, index(previous), term(previousTerm), List.copyOf(list), LogIndex.ZERO);
    }

    /** A message from a primary that has no acknowledgement from the receiver yet. */
    static PeerMessage.Append append(
            Term term, long sentNanos, LogIndex previous, Term previousTerm, List<Entry> entries, LogIndex commit) {
        return new PeerMessage.Append(
                term, sentNanos, LEASE_NANOS, LogIndex.ZERO, previous, previousTerm, entries, commit);
    }

    /**
     * A message without entries: it only says that the receiver has acknowledged everything up to {@code acknowledged}.
     */
    static PeerMessage.Append reminder(long term, long acknowledged) {
        return new PeerMessage.Append(
                term(term),
                0,
                LEASE_NANOS,
                index(acknowledged),
                index(acknowledged),
                term(term),
                List.of(),
                LogIndex.ZERO);
    }

    static PeerMessage.SnapshotOffer offer(Term term, long index) {
        return new PeerMessage.SnapshotOffer(term, 0, LEASE_NANOS, index(index), 0);
    }

    void restart(LogIndex appliedIndex, Term appliedTerm, Membership membership) {
        var again = new PersistentState();
        persisted.forEach(again::evolve);
        state = again;
        raft = new RaftNode(config, self, state, bound -> 0, SafetyRules.RAFT);
        carryOut(raft.start(now(), appliedIndex, appliedTerm, membership));
    }

    void pass(long millis) {
        nowMillis += millis;
    }

    long now() {
        return nowMillis * MS;
    }

    /** Milliseconds from now until the replica wants to be woken. */
    long wakesIn() {
        return (raft.wakeAtNanos() - now()) / MS;
    }

    Status status() {
        return raft.status(now());
    }

    void hear(NodeId from, PeerMessage message) {
        tell(new Input.Receive(from, message));
    }

    /** A voter acknowledges everything up to {@code upTo}, in reply to a message that was sent just now. */
    void acknowledge(NodeId from, long upTo) {
        hear(from, new PeerMessage.AppendReply(state.term(), now(), true, index(upTo)));
    }

    void tell(Input input) {
        carryOut(raft.decide(input, now()));
    }

    private void carryOut(Ready ready) {
        effects.addAll(ready.before());
        roleChanges.addAll(ready.roleChanges());
        sent.addAll(ready.messages());
        ready.events().forEach(state::evolve);
        persisted.addAll(ready.events());
        for (var effect : ready.effects()) {
            effects.add(effect);
            if (effect instanceof Effect.Apply apply) {
                for (var i = apply.from(); !i.isAfter(apply.to()); i = i.next()) {
                    applied.add(state.log().entry(i).command());
                }
            }
        }
        if (!ready.events().isEmpty() && !isDiskHeld) {
            pass(fsyncMillis);
            tell(new Input.Durable());
        }
    }

    /**
     * Delivers the messages between these replicas, in no time, until there are no more.
     *
     * @return number of delivered messages
     */
    static int talk(Map<NodeId, Bench> nodes, int most) {
        int delivered = 0;
        boolean anything = true;
        while (anything) {
            anything = false;
            for (var from : nodes.entrySet()) {
                var said = List.copyOf(from.getValue().sent);
                from.getValue().sent.clear();
                for (var out : said) {
                    var to = nodes.get(out.to());
                    if (to != null) {
                        to.hear(from.getKey(), out.message());
                        anything = true;
                        if (++delivered > most) {
                            throw new AssertionError("they never stop; last of all " + out);
                        }
                    }
                }
            }
        }
        return delivered;
    }

    /** The last message of a kind sent to a node. */
    <M extends PeerMessage> Optional<M> last(Class<M> kind, NodeId to) {
        return sent.stream()
                .filter(out -> out.to().equals(to) && kind.isInstance(out.message()))
                .map(out -> kind.cast(out.message()))
                .reduce((before, after) -> after);
    }
}
