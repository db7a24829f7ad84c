package io.aitta.sim;

import io.aitta.raft.Input;
import io.aitta.raft.Term;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Optional;
import java.util.Random;
import java.util.function.Consumer;

/** Causes faults according to the {@link Plan}. At every tick, each kind of fault may begin. */
final class Trouble {
    private static final long TICK_NANOS = 20 * Plan.MS;

    private final Simulation world;
    private final Plan plan;
    private boolean struck;

    Trouble(Simulation world) {
        this.world = world;
        this.plan = world.plan;
    }

    void begin() {
        world.repeat(() -> TICK_NANOS, () -> !world.isOver(), () -> {
            if (world.troubled()) {
                tick();
            }
        });
    }

    private void tick() {
        if (happens(plan.crash)) {
            crash();
        }
        if (happens(plan.pause)) {
            pause(victim());
        }
        if (happens(plan.split)) {
            split();
        }
        if (happens(plan.coup)) {
            world.primary().ifPresent(this::coup);
        }
        if (happens(plan.flush)) {
            any().flush();
        }
        if (happens(plan.move)) {
            world.primary()
                    .filter(primary -> world.random.nextInt(8) == 0)
                    .ifPresent(primary -> isolate(primary, awhile()));
            for (int i = world.random.nextInt(4); i >= 0; i--) {
                soon(() -> world.primary().filter(SimReplica::isFree).ifPresent(this::move));
            }
        }
        if (!struck && happens(plan.disaster)) {
            world.primary().ifPresent(this::disaster);
        }
        if (happens(plan.transfer)) {
            world.primary().ifPresent(this::transfer);
        }
        if (happens(plan.putBack)) {
            any().photograph();
        }
        if (happens(plan.putBack)) {
            putBack();
        }
    }

    /**
     * Restores some disks to an earlier state, perhaps also the primary's. One voter that has every committed entry
     * keeps running, and no other fault happens until all restored replicas have heard of what they lack. If no running
     * replica had the lost entries, nobody could notice the loss. Nor may a deposed primary still hold its role: a
     * replica that has forgotten the later term would follow it. Nor may a replica with an outdated membership be able
     * to get a restored replica's vote without asking the voter that keeps running. docs/concepts/consistency.md lists these exceptions.
     */
    private void putBack() {
        var members = new ArrayList<>(world.lastCommitted().all().stream()
                .map(world::replica)
                .filter(member -> member.life() != SimReplica.Life.GONE)
                .toList());
        Collections.shuffle(members, new Random(world.random.nextLong()));
        var witness = members.stream().filter(this::remembersAll).findFirst();
        if (witness.isEmpty()) {
            return;
        }
        var term = witness.get().termOnDisk();
        if (world.everybody().stream().anyMatch(other -> other.isPrimary() && term.isNewerThan(other.termOnDisk()))) {
            return;
        }
        members.remove(witness.get());
        members.removeIf(member -> !member.hasDiskSnapshotWith(witness.get().id));
        if (members.isEmpty()) {
            return;
        }
        var victims = members.subList(0, world.random.nextInt(1, members.size() + 1));
        if (world.everybody().stream().noneMatch(other -> bypassesWitness(other, victims, witness.get()))) {
            world.putBack(victims);
        }
    }

    /** Whether a replica that keeps its disk would request the vote of a victim, but not that of the witness. */
    private static boolean bypassesWitness(SimReplica candidate, List<SimReplica> victims, SimReplica witness) {
        var membership = candidate.membership();
        return !victims.contains(candidate)
                && membership.isVoter(candidate.id)
                && !membership.isVoter(witness.id)
                && victims.stream().anyMatch(victim -> membership.isVoter(victim.id));
    }

    private boolean remembersAll(SimReplica replica) {
        return replica.isFree()
                && world.lastCommitted().isVoter(replica.id)
                && world.lastCommitted().equals(replica.membership())
                && replica.durable().voteLost().isEmpty()
                && world.safety.isAllIn(replica.durable().log())
                && world.safety.isAll(replica.store().applied())
                && world.everybody().stream()
                        .noneMatch(other -> other.termOnDisk().isNewerThan(replica.termOnDisk())
                                || other.suspected.contains(replica.id));
    }

    /** With churn, a new primary often crashes soon after its election. */
    void onNewPrimary(SimReplica primary) {
        if (happens(plan.churn)) {
            long most = world.random.nextBoolean() ? plan.churnNanos : plan.churnNanos / 10;
            crashAfter(world.random.nextLong(most), primary, world::restartSoon);
        }
    }

    /** The primary stays down for a while, so that a replica with other entries can replace it. */
    void onFirstCommit(SimReplica primary) {
        if (happens(plan.crashAtFirstCommit)) {
            crashAfter(0, primary, world::restartLater);
        }
    }

    /** Crashes the victim after the delay, unless the victim has restarted or the faults have ended by then. */
    private void crashAfter(long delayNanos, SimReplica victim, Consumer<SimReplica> restart) {
        int incarnation = victim.incarnation();
        world.time.after(delayNanos, () -> {
            if (world.troubled() && victim.incarnation() == incarnation) {
                victim.crash(true);
                restart.accept(victim);
            }
        });
    }

    private void crash() {
        int dice = world.random.nextInt(12);
        if (dice < 2) {
            var spared = dice == 0 ? Optional.<SimReplica>empty() : world.primary();
            spared.filter(primary -> world.random.nextBoolean()).ifPresent(primary -> isolate(primary, awhile()));
            world.everybody().stream()
                    .filter(replica -> !spared.equals(Optional.of(replica)))
                    .forEach(replica -> {
                        replica.crash(true);
                        world.restartLater(replica);
                    });
        } else {
            var victim = victim();
            if (dice < 4) {
                victim.resign();
            } else {
                victim.crash(world.random.nextInt(3) > 0);
            }
            world.restartLater(victim);
        }
    }

    private void pause(SimReplica victim) {
        victim.pause();
        long most =
                world.random.nextBoolean() ? 30 * Plan.MS : 4 * plan.config().leaseNanos();
        world.time.after(world.random.nextLong(most), victim::resume);
    }

    /** Separates some nodes from the others, or cuts some links in one direction only. */
    private void split() {
        var nodes = new ArrayList<>(
                world.everybody().stream().map(replica -> replica.id).toList());
        Collections.shuffle(nodes, new Random(world.random.nextLong()));
        if (world.random.nextInt(3) == 0) {
            for (int i = world.random.nextInt(1, 4); i > 0; i--) {
                world.links.cut(world.pick(nodes), world.pick(nodes), awhile());
            }
        } else {
            world.primary().filter(primary -> world.random.nextBoolean()).ifPresent(primary -> {
                nodes.remove(primary.id);
                nodes.add(0, primary.id);
            });
            int at = world.random.nextInt(nodes.size() / 2 + 1);
            world.links.split(nodes.subList(0, at), nodes.subList(at, nodes.size()), awhile());
        }
    }

    private long awhile() {
        return world.random.nextLong(5 * plan.config().leaseNanos());
    }

    /**
     * Changes the membership as the orchestrator does, one step at a time: adds a learner, promotes one, or removes a
     * member.
     */
    private void move(SimReplica primary) {
        var membership = primary.membership();
        int dice = world.random.nextInt(3);
        Optional<Input.Change> change;
        if (dice == 0 && !membership.learners().isEmpty()) {
            change = Optional.of(new Input.Change.Promote(world.pick(membership.learners())));
        } else if (dice == 1 && membership.all().size() < 6) {
            change = world.spare().map(spare -> new Input.Change.AddLearner(spare.id));
        } else {
            change = Optional.of(new Input.Change.Remove(world.pick(membership.all())));
        }
        change.map(Input.ChangeMembership::new).ifPresent(primary::tell);
    }

    /**
     * The primary survives with too few other voters for a majority. It has every committed entry, so nothing is lost,
     * and all other promises must be kept. Some of the lost replicas come back before they hear that they were dropped.
     */
    private void disaster(SimReplica primary) {
        var voters = new ArrayList<>(world.lastCommitted().voters());
        boolean isSettled =
                primary.isFree() && voters.equals(primary.membership().voters());
        if (!isSettled
                || voters.size() < 2
                || !world.safety.isAllIn(primary.durable().log())) {
            return;
        }
        struck = true;
        voters.remove(primary.id);
        Collections.shuffle(voters, new Random(world.random.nextLong()));
        int tooFew = world.lastCommitted().majority() - 2;
        int spared = tooFew > 0 ? world.random.nextInt(tooFew + 1) : 0;
        var lost = List.copyOf(voters.subList(spared, voters.size()));
        world.trace("%s is the survivor, %s are lost", primary.id, lost);
        lost.forEach(node -> world.lose(world.replica(node)));
        if (world.random.nextBoolean()) {
            primary.crash(true);
            world.restartSoon(primary);
        }
        recoverByForce(primary);
        // The recovery drops the spared voters too. Together with the returning voters, they must remain a minority.
        int returning = Math.min(lost.size(), tooFew + 1 - spared);
        lost.subList(0, world.random.nextInt(returning + 1))
                .forEach(node -> world.time.after(
                        world.random.nextLong(2000 * Plan.MS), () -> returnFromTheDead(world.replica(node))));
    }

    private void recoverByForce(SimReplica survivor) {
        world.time.after(25 * Plan.MS, () -> {
            if (world.hasLostMajority()) {
                survivor.tell(new Input.Recover(Term.ZERO));
                recoverByForce(survivor);
            }
        });
    }

    /**
     * Starts a lost replica again, but only after the group was recovered: a group that regains its majority by itself
     * is not recovered by force.
     */
    private void returnFromTheDead(SimReplica replica) {
        if (world.hasLostMajority()) {
            world.time.after(25 * Plan.MS, () -> returnFromTheDead(replica));
        } else {
            world.found(replica);
        }
    }

    /**
     * Transfers the primary role. The old primary is often paused or isolated, so that it does not learn the result at
     * once.
     */
    private void transfer(SimReplica primary) {
        primary.tell(new Input.TransferPrimary(world.random.nextBoolean() ? Optional.empty() : Optional.of(any().id)));
        int dice = world.random.nextInt(4);
        if (dice == 0) {
            soon(() -> pause(primary));
        } else if (dice == 1) {
            soon(() -> isolate(primary, awhile()));
        }
    }

    /** Cuts the primary off from its peers but not from its clients, or pauses it, while it holds its lease. */
    private void coup(SimReplica primary) {
        long lease = plan.config().leaseNanos();
        if (world.stopsClocks && world.random.nextBoolean()) {
            // Long enough for a successor to acknowledge writes, of which the primary may not hear when it resumes.
            long pauseNanos = 2 * lease + world.random.nextLong(3 * lease);
            primary.pause();
            world.time.after(pauseNanos, primary::resume);
            world.within(10, () -> isolate(primary, pauseNanos - world.random.nextLong(20 * Plan.MS) + 5 * Plan.MS));
            return;
        }
        switch (world.random.nextInt(5)) {
            case 0 -> isolate(primary, awhile());
            case 1 -> {
                isolate(primary, 2 * lease);
                world.everybody().stream().filter(other -> other != primary).forEach(other -> {
                    other.crash(true);
                    world.restartSoon(other);
                });
            }
            case 2, 3 -> {
                // One replica has not heard from the primary for long, so its promise not to vote for others has ended.
                world.links.cut(primary.id, any().id, 6 * lease);
                world.time.after(lease + lease / 4, () -> isolateOnceLeased(primary, world.time.nanos() + 3 * lease));
            }
            default -> {
                primary.pause();
                world.time.after(lease + world.random.nextLong(2 * lease), primary::resume);
            }
        }
    }

    /** Isolates the primary as soon as most of its lease is left. */
    private void isolateOnceLeased(SimReplica primary, long limitNanos) {
        long lease = plan.config().leaseNanos();
        if (world.time.nanos() > limitNanos || !primary.isPrimary()) {
            return;
        }
        if (primary.status().leaseUntilNanos() - primary.now() > lease - lease / 4) {
            isolate(primary, 2 * lease);
        } else {
            world.time.after(2 * Plan.MS, () -> isolateOnceLeased(primary, limitNanos));
        }
    }

    /** Cuts the links from all other replicas to this one, and perhaps those from it. Clients still reach it. */
    private void isolate(SimReplica victim, long nanos) {
        boolean isMuteToo = world.random.nextBoolean();
        world.trace("%s is isolated for %s ms", victim.id, nanos / Plan.MS);
        for (var other : world.everybody()) {
            world.links.cut(other.id, victim.id, nanos);
            if (isMuteToo) {
                world.links.cut(victim.id, other.id, nanos);
            }
        }
    }

    private void soon(Runnable action) {
        world.within(4, () -> {
            if (world.troubled()) {
                action.run();
            }
        });
    }

    private boolean happens(double chance) {
        return chance > 0 && world.chance(chance);
    }

    /** Often the primary, since it matters most. */
    private SimReplica victim() {
        return world.random.nextBoolean() ? world.primary().orElseGet(this::any) : any();
    }

    private SimReplica any() {
        return world.pick(world.everybody());
    }
}
