package io.aitta.sim;

import static io.aitta.sim.SimulationFailure.unless;

import io.aitta.common.NodeId;
import io.aitta.history.History;
import io.aitta.history.Linearizability;
import io.aitta.history.Operation;
import io.aitta.history.Response;
import io.aitta.raft.Input;
import io.aitta.raft.LogIndex;
import io.aitta.raft.Membership;
import io.aitta.raft.Term;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.SplittableRandom;

/**
 * Simulates the replicas of one group, clients and a network in virtual time. The seed determines everything. First
 * there are random faults. Then the faults end, and the group must recover and become silent.
 */
final class Simulation extends World<SplittableRandom> {
    /** Without faults, a group gets a primary, does a write and agrees within this time. */
    private static final long RECOVERY_NANOS = 20_000 * Plan.MS;
    /** A group without requests sends no messages after this time. */
    private static final long QUIET_NANOS = 2_000 * Plan.MS;

    private static final int MAX_REPLICAS = 16;

    final Links<NodeId> links = new Links<>(time);
    final Plan plan;
    final PlantedBug bug;
    /**
     * Whether the clock of a paused process stands still, as in a paused virtual machine. Reads are then confirmed by a
     * majority. Otherwise they trust the lease.
     */
    final boolean stopsClocks;

    final Network network;
    final Safety safety;
    final Operations operations = new Operations();
    final History history = new History(time::nanos);

    private final Trouble trouble;
    private final Map<NodeId, SimReplica> replicas = new LinkedHashMap<>();
    private final Membership initialVoters;
    private Membership lastCommitted;
    /** The newest term in which a change of membership was found to be committed. */
    private Term membershipTerm = Term.ZERO;
    /** Replicas that are about to become members. Their data is not removed. */
    private final Set<NodeId> wanted = new HashSet<>();
    /** Replicas whose data was removed at least once. */
    private final Set<NodeId> wiped = new HashSet<>();
    /** Replicas that are not started again. */
    private final Set<NodeId> lost = new HashSet<>();

    private boolean over;
    /** Replicas whose disks were restored to an earlier state, and that have not noticed it yet. */
    private final Set<SimReplica> putBack = new HashSet<>();

    private LogIndex committedBefore = LogIndex.ZERO;
    private Term termBefore = Term.ZERO;
    private long lastTermSeen;
    private long lastTermWithCommit;
    private int values;
    private boolean isHistoryJudged;

    private Simulation(long seed, PlantedBug bug, Trace trace) {
        super(new SplittableRandom(seed), trace);
        this.plan = bug.isInConfirmation() ? new Plan(random, Plan.Theme.COUPS) : new Plan(random);
        this.bug = bug;
        this.stopsClocks = bug == PlantedBug.NONE ? seed % 2 == 0 : bug.isInConfirmation();
        this.network = new Network(this);
        this.safety = new Safety(this::membershipCommitted);
        this.trouble = new Trouble(this);
        for (int i = 0; i < plan.voters; i++) {
            addReplica();
        }
        this.initialVoters = new Membership(List.copyOf(replicas.keySet()), List.of());
        this.lastCommitted = initialVoters;
    }

    /** @throws AssertionError or RuntimeException if a promise is broken */
    static Simulation run(long seed, PlantedBug bug, Trace trace) {
        var world = new Simulation(seed, bug, trace);
        world.run();
        return world;
    }

    private void run() {
        trace("%s", plan);
        everybody().forEach(replica -> within(20, () -> start(replica)));
        new FailureDetector(this).begin();
        trouble.begin();
        for (int i = 0; i < plan.clients; i++) {
            new SimClient(this, "c" + i, i > 0 && i % 3 != 0).begin();
        }
        time.passUntil(plan.troubleNanos);
        recover();
        everybody().stream()
                .filter(replica -> !lastCommitted.contains(replica.id))
                .forEach(SimReplica::leave);
        checkHistory();
        checkSilence();
    }

    // ---- recovery and final checks ------------------------------------------------------------------------------

    /** All faults end. Then there must be a primary, a write must be done, and all members must agree. */
    private void recover() {
        trace("trouble is over");
        over = true;
        network.becomeFaultless();
        everybody().forEach(SimReplica::resume);
        if (!hasLostMajority()) {
            // A group with a majority has not dropped its lost members, so they are started again.
            lastCommitted.all().forEach(lost::remove);
        }
        everybody().forEach(this::start);
        var last = new LastWrite();
        long limit = time.nanos() + RECOVERY_NANOS;
        while (!(last.doneAt != null && agree(last.doneAt))) {
            unless(time.nanos() < limit, "no agreement in time; last write at %s; %s", last.doneAt, describe());
            if (last.doneAt == null && !last.isInProgress) {
                primary().ifPresent(last::ask);
            }
            time.pass(50 * Plan.MS);
        }
    }

    private boolean agree(LogIndex index) {
        return lastCommitted.all().stream()
                .map(this::replica)
                .allMatch(replica -> replica.life() == SimReplica.Life.RUNNING
                        && !index.isAfter(replica.store().applied()));
    }

    private void checkHistory() {
        var verdict = Linearizability.check(history);
        unless(!(verdict instanceof Linearizability.Result.NotLinearizable), "%s", verdict);
        isHistoryJudged = verdict.isLinearizable();
    }

    private void checkSilence() {
        time.pass(QUIET_NANOS);
        long before = network.sent();
        time.pass(QUIET_NANOS);
        unless(network.sent() == before, "%s messages in an idle group; %s", network.sent() - before, describe());
        for (var node : lastCommitted.all()) {
            unless(replica(node).isIdle(), "%s wants to be woken in an idle group; %s", node, describe());
        }
    }

    private String describe() {
        var text = new StringBuilder("members " + lastCommitted);
        for (var replica : everybody()) {
            text.append("\n  ").append(replica.id).append(' ').append(replica.life());
            if (replica.life() == SimReplica.Life.RUNNING) {
                text.append(" applied ")
                        .append(replica.store().applied())
                        .append(' ')
                        .append(replica.status())
                        .append(" wakes in ")
                        .append(replica.wakeAtNanos() - replica.now());
            }
        }
        return text.toString();
    }

    /** The write that shows that the group has recovered. */
    private final class LastWrite implements Requests.Write {
        private final byte[] batch = operations.add(Operation.set("last", freshValue()), 0);
        private boolean isInProgress;
        private LogIndex doneAt;

        void ask(SimReplica primary) {
            isInProgress = true;
            primary.write(this);
            // The write may be lost if its primary has been replaced.
            time.after(1000 * Plan.MS, () -> isInProgress = false);
        }

        @Override
        public byte[] batch() {
            return batch;
        }

        @Override
        public void done(Response response, LogIndex index) {
            doneAt = index;
        }

        @Override
        public void rejected() {
            isInProgress = false;
        }
    }

    // ---- the nodes ----------------------------------------------------------------------------------------------

    /** Nodes that have not left. */
    List<SimReplica> everybody() {
        return replicas.values().stream()
                .filter(replica -> replica.life() != SimReplica.Life.GONE)
                .toList();
    }

    Iterable<SimReplica> everyNode() {
        return replicas.values();
    }

    SimReplica replica(NodeId id) {
        return replicas.get(id);
    }

    /** The replica that claims to be primary in the newest term. */
    Optional<SimReplica> primary() {
        return everybody().stream()
                .filter(SimReplica::isPrimary)
                .max((a, b) -> a.durable().term().compareTo(b.durable().term()));
    }

    /** The replica that a client asks if it does not know the primary. */
    SimReplica guessPrimary() {
        var present = everybody();
        var claimants = present.stream().filter(SimReplica::isPrimary).toList();
        var pool = claimants.isEmpty() || random.nextInt(5) == 0 ? present : claimants;
        return pick(pool);
    }

    private SimReplica addReplica() {
        var replica = new SimReplica(this, new NodeId("n" + (replicas.size() + 1)));
        replicas.put(replica.id, replica);
        return replica;
    }

    /**
     * A running replica that is not a member of the group: a new one, or a former member that still has its old data.
     * Its data will not be removed now. Empty if there is none and the maximum number of replicas is reached.
     */
    Optional<SimReplica> spare() {
        var spares = everybody().stream()
                .filter(replica -> replica.life() == SimReplica.Life.RUNNING && !lastCommitted.contains(replica.id))
                .toList();
        if (spares.isEmpty() && replicas.size() >= MAX_REPLICAS) {
            return Optional.empty();
        }
        var spare = spares.isEmpty() ? addReplica() : pick(spares);
        start(spare);
        wanted.add(spare.id);
        return Optional.of(spare);
    }

    private void start(SimReplica replica) {
        if (replica.life() != SimReplica.Life.DOWN || lost.contains(replica.id)) {
            return;
        }
        replica.start();
        boolean bootstraps = initialVoters.contains(replica.id)
                && (!wiped.contains(replica.id) || bug == PlantedBug.FOUND_AGAIN_WITHOUT_DATA);
        if (bootstraps) {
            int life = replica.incarnation();
            within(20, () -> {
                if (replica.incarnation() == life) {
                    replica.tell(new Input.Bootstrap(initialVoters));
                }
            });
        } else {
            replica.tell(new Input.Join(membershipTerm));
        }
    }

    /** Stops a replica. It stays down unless it is {@link #found} again. */
    void lose(SimReplica replica) {
        lost.add(replica.id);
        replica.crash(true);
    }

    void found(SimReplica replica) {
        lost.remove(replica.id);
        start(replica);
    }

    /** Whether so many voters are lost that the group cannot elect a primary. */
    boolean hasLostMajority() {
        return lastCommitted.voters().stream().filter(lost::contains).count()
                > lastCommitted.voters().size() - lastCommitted.majority();
    }

    Membership lastCommitted() {
        return lastCommitted;
    }

    void restartSoon(SimReplica replica) {
        within(30, () -> start(replica));
    }

    void restartLater(SimReplica replica) {
        if (random.nextInt(3) > 0) {
            restartSoon(replica);
        } else {
            within(1000, () -> start(replica));
        }
    }

    /** Retires former members some time later, unless they are about to become members again. */
    void membershipCommitted(Membership membership, Term term) {
        if (safety.committed().value() == 1 && membership.equals(initialVoters)) {
            // The first entry changes nothing, so the orchestrator learns no term from it.
            return;
        }
        membershipTerm = term.isNewerThan(membershipTerm) ? term : membershipTerm;
        for (var node : lastCommitted.all()) {
            if (!membership.contains(node)) {
                wanted.remove(node);
                within(500, () -> retire(replica(node)));
            }
        }
        lastCommitted = membership;
    }

    private void retire(SimReplica replica) {
        boolean stays = lastCommitted.contains(replica.id) || wanted.contains(replica.id);
        if (stays || replica.life() == SimReplica.Life.GONE) {
            return;
        }
        if (random.nextInt(3) == 0) {
            replica.leave();
        } else {
            replica.wipe();
            wiped.add(replica.id);
            safety.forgot(replica.id, membershipTerm);
            restartLater(replica);
        }
    }

    void isPrimary(SimReplica replica) {
        var term = replica.durable().term();
        safety.becamePrimary(
                replica.id, replica.incarnation(), term, replica.durable().log());
        if (term.value() > lastTermSeen) {
            lastTermSeen = term.value();
            trouble.onNewPrimary(replica);
        }
    }

    /** Called whenever a replica learns that further entries are committed. */
    void onCommit(SimReplica replica) {
        long term = replica.durable().term().value();
        if (term > lastTermWithCommit && replica.isPrimary()) {
            lastTermWithCommit = term;
            trouble.onFirstCommit(replica);
        }
    }

    // ---- the rest -----------------------------------------------------------------------------------------------

    /** Whether clients send no more operations, and there are no more faults. */
    boolean isOver() {
        return over;
    }

    /** Whether things may go wrong now. */
    boolean troubled() {
        return !over && !isCalm();
    }

    /** Whether faults are suspended, so that replicas with restored disks learn what they lack. */
    boolean isCalm() {
        putBack.removeIf(replica -> replica.life() == SimReplica.Life.GONE
                || replica.durable().voteLost().isPresent()
                || safety.holds(replica.durable().log(), committedBefore)
                        && !termBefore.isNewerThan(replica.durable().term()));
        return !putBack.isEmpty();
    }

    void putBack(List<SimReplica> victims) {
        committedBefore = safety.committed();
        termBefore = everybody().stream()
                .map(SimReplica::termOnDisk)
                .max(Term::compareTo)
                .orElse(Term.ZERO);
        putBack.addAll(victims);
        for (var victim : victims) {
            safety.putBack(victim.id);
            victim.putBack();
            // As in a real cluster, the old process is removed before the new one may join.
            everybody().stream()
                    .filter(other -> other != victim && other.suspected.add(victim.id))
                    .forEach(other -> other.tell(new Input.PeerUnreachable(victim.id)));
            within(30, () -> {
                start(victim);
                everybody().stream().filter(other -> other != victim).forEach(other -> {
                    other.suspected.remove(victim.id);
                    other.tell(new Input.PeerReachable(victim.id));
                });
            });
        }
    }

    String freshValue() {
        return "v" + ++values + ";";
    }

    /**
     * Whether a stale read fails at once. For one planted bug it does not, so that the linearizability check must find
     * it.
     */
    boolean checksReadsAtOnce() {
        return bug != PlantedBug.READ_WITHOUT_LEASE;
    }

    /** False if the clients' history was too complex for the linearizability check to finish. */
    boolean isHistoryJudged() {
        return isHistoryJudged;
    }
}
