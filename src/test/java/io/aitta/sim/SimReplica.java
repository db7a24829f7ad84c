package io.aitta.sim;

import io.aitta.common.NodeId;
import io.aitta.raft.BinlogEvent;
import io.aitta.raft.Effect;
import io.aitta.raft.Entry;
import io.aitta.raft.Input;
import io.aitta.raft.LogIndex;
import io.aitta.raft.Membership;
import io.aitta.raft.PeerMessage;
import io.aitta.raft.PersistentState;
import io.aitta.raft.RaftNode;
import io.aitta.raft.Ready;
import io.aitta.raft.Status;
import io.aitta.raft.Term;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;

/**
 * A replica's process, which runs the replication core as the core requires. Its journal completes writes late, in order and
 * several at a time, or fails. The binlog and the part of the store that was synced survive a crash.
 *
 * <pre>
 *   DOWN --start--> RUNNING --pause--> PAUSED --resume--> RUNNING;  any --crash--> DOWN;  any --leave--> GONE;
 *   any --wipe--> DOWN
 * </pre>
 */
final class SimReplica {
    enum Life {
        DOWN,
        RUNNING,
        /** Frozen. Its clock continues, unless {@link Simulation#stopsClocks}. */
        PAUSED,
        /** Stopped for good, and its disk is lost. */
        GONE
    }

    private record Disk(Binlog binlog, SimStore store, Membership membership) {
        boolean isOfAnEmptyLog() {
            return binlog.replayAll().log().lastIndex().equals(LogIndex.ZERO);
        }
    }

    /** An input, and the client's write that waits for its result, or null. */
    private record Queued(Input input, Requests.Write write) {}

    private record Unwritten(List<BinlogEvent> events, Requests.Write write) {}

    /** @param term the term in which the entry got its index */
    private record Proposed(Term term, Requests.Write write) {}

    /** A snapshot of another replica's store that is being transferred. */
    private static final class Fetch {
        final NodeId from;
        int chunksLeft;
        int sourceIncarnation;
        SimStore snapshot;

        Fetch(NodeId from, int chunks) {
            this.from = from;
            this.chunksLeft = chunks;
        }
    }

    final NodeId id;
    /** The nodes that this process cannot reach, according to its failure detector. */
    final Set<NodeId> suspected = new HashSet<>();

    private final Simulation world;
    private Binlog binlog = new Binlog();
    private SimStore store = new SimStore();
    private SimStore flushed = new SimStore();
    /** A snapshot of the disk: an earlier state of the binlog and the store. */
    private Optional<Disk> snapshot = Optional.empty();

    private Life life = Life.DOWN;
    private int incarnation;
    private LocalClock clock;
    private PersistentState durable = new PersistentState();
    private RaftNode core;
    private final ArrayDeque<Queued> inbox = new ArrayDeque<>();
    /** Actions that became due while the process was paused. */
    private final ArrayDeque<Runnable> frozen = new ArrayDeque<>();
    /** The steps whose events are not on disk yet, the oldest first. */
    private final ArrayDeque<Unwritten> persisting = new ArrayDeque<>();

    private boolean isWriting;
    /** The state that the events on disk give, as far as the core has been told of them. */
    private PersistentState onDisk = new PersistentState();

    private long lastInputAt;
    private long wakeScheduledFor;
    private final TreeMap<LogIndex, Proposed> proposals = new TreeMap<>();
    private final List<Requests.Read> readsWaiting = new ArrayList<>();
    private Fetch fetch;
    /** Null unless {@link Simulation#stopsClocks}. */
    private SimConfirmer confirmer;

    private long pausedAtNanos;

    SimReplica(Simulation world, NodeId id) {
        this.world = world;
        this.id = id;
    }

    // ---- life ---------------------------------------------------------------------------------------------------

    Life life() {
        return life;
    }

    int incarnation() {
        return incarnation;
    }

    long now() {
        return clock.at(life == Life.PAUSED && world.stopsClocks ? pausedAtNanos : world.time.nanos());
    }

    SimConfirmer confirmer() {
        return confirmer;
    }

    SimStore store() {
        return store;
    }

    PersistentState durable() {
        return durable;
    }

    Status status() {
        return core.status(now());
    }

    long wakeAtNanos() {
        return core.wakeAtNanos();
    }

    boolean isPrimary() {
        return life != Life.DOWN && life != Life.GONE && core.isPrimary();
    }

    void start() {
        if (life != Life.DOWN) {
            return;
        }
        life = Life.RUNNING;
        wakeScheduledFor = Long.MIN_VALUE;
        clock = new LocalClock(
                world.random.nextLong(-1L << 40, 1L << 40),
                world.random.nextLong(-Plan.MAX_DRIFT_PPM, Plan.MAX_DRIFT_PPM + 1));
        durable = recovered();
        onDisk = binlog.replayAll();
        core = new RaftNode(world.plan.configOf(world.random), id, durable, world.random::nextLong, world.bug.rules());
        confirmer = world.stopsClocks ? new SimConfirmer(world, this) : null;
        long startAt = now();
        if (world.bug == PlantedBug.FORGET_THE_PROMISE_AT_RESTART) {
            startAt -= world.plan.config().leaseNanos() + world.plan.config().driftNanos();
        }
        world.trace("%s starts: %s, applied %s", id, durable.term(), store.applied());
        carryOut(core.start(startAt, store.applied(), store.term(), store.membership()), null);
        settle();
    }

    private PersistentState recovered() {
        var replayed = binlog.replayAll();
        var restored = binlog.replayFromCheckpoint();
        if (world.bug == PlantedBug.NONE) {
            world.safety.restarted(id, replayed, restored);
        }
        var chosen = world.random.nextBoolean() ? replayed : restored;
        if (world.bug == PlantedBug.FORGET_THE_VOTE_AT_RESTART) {
            chosen = withBallot(chosen, chosen.term());
        } else if (world.bug == PlantedBug.FORGET_THE_TERM_AT_RESTART) {
            chosen = withBallot(chosen, chosen.log().lastTerm());
        }
        var log = chosen.log();
        log.fill(binlog.entries(LogIndex.max(store.applied(), log.base()).next(), log.evictedTo()));
        return chosen;
    }

    private static PersistentState withBallot(PersistentState durable, Term term) {
        var log = durable.log();
        return PersistentState.restored(
                new BinlogEvent.BallotCast(
                        term, Optional.empty(), durable.ballot().leaseNanos()),
                durable.voteLost(),
                durable.checkpoint(),
                log.base(),
                log.baseTerm(),
                log.baseMembership(),
                log.runs(),
                log.memberships());
    }

    /** Kills the process. Of the steps that were being persisted, any prefix is on disk. */
    void crash(boolean loseUnforced) {
        if (life != Life.RUNNING && life != Life.PAUSED) {
            return;
        }
        world.trace("%s crashes", id);
        life = Life.DOWN;
        incarnation++;
        while (!persisting.isEmpty() && world.random.nextBoolean()) {
            binlog.append(persisting.poll().events());
        }
        persisting.clear();
        isWriting = false;
        durable = binlog.replayAll();
        inbox.clear();
        frozen.clear();
        proposals.clear();
        readsWaiting.clear();
        suspected.clear();
        fetch = null;
        if (!loseUnforced) {
            flushed = store.copy();
        } else if (world.bug == PlantedBug.APPLY_TWICE_AFTER_RESTART) {
            store = store.withApplyStateOf(flushed);
        } else {
            store = flushed.copy();
        }
    }

    /** Stops the process. A primary first tells the other members that it resigns. */
    void resign() {
        if (life == Life.RUNNING && isPrimary() && !core.isBlocked()) {
            var resigned = new PeerMessage.Resigned(durable.term());
            durable.membership().all().stream().filter(node -> !node.equals(id)).forEach(node -> send(node, resigned));
        }
        crash(world.random.nextBoolean());
    }

    void leave() {
        crash(true);
        world.trace("%s is gone", id);
        life = Life.GONE;
    }

    /** Stops the process and removes its data, as a node does whose replica was moved away. */
    void wipe() {
        crash(true);
        world.trace("%s loses its data", id);
        incarnation++;
        binlog = new Binlog();
        store = new SimStore();
        flushed = new SimStore();
        durable = new PersistentState();
        snapshot = Optional.empty();
    }

    /** Takes a snapshot of the disk. */
    void photograph() {
        snapshot = Optional.of(new Disk(binlog.copy(), flushed.copy(), membership()));
    }

    /**
     * Whether there is a snapshot of the disk with which this replica would ask {@code voter} before an election: it
     * lists the voter, and its log is not empty.
     */
    boolean hasDiskSnapshotWith(NodeId voter) {
        return snapshot.filter(disk -> disk.membership().isVoter(voter) && !disk.isOfAnEmptyLog())
                .isPresent();
    }

    /** The current term according to the disk; an earlier one if the disk was restored. */
    Term termOnDisk() {
        return binlog.term();
    }

    /** Stops the process, and restores its disk from the snapshot. */
    void putBack() {
        crash(true);
        world.trace("%s has its disk restored", id);
        incarnation++;
        binlog = snapshot.orElseThrow().binlog().copy();
        store = snapshot.orElseThrow().store().copy();
        flushed = store.copy();
        durable = binlog.replayAll();
    }

    void pause() {
        if (life == Life.RUNNING) {
            world.trace("%s is paused", id);
            life = Life.PAUSED;
            pausedAtNanos = world.time.nanos();
        }
    }

    void resume() {
        if (life == Life.PAUSED) {
            world.trace("%s resumes", id);
            clock = clock.setTo(now(), world.time.nanos());
            life = Life.RUNNING;
            while (life == Life.RUNNING && !frozen.isEmpty()) {
                frozen.poll().run();
            }
            drain();
        }
    }

    /**
     * Runs an action in this process after a delay. If the process is paused then, the action waits; if it has exited,
     * the action never runs.
     */
    void later(long delayNanos, Runnable action) {
        int born = incarnation;
        world.time.after(delayNanos, () -> {
            if (born != incarnation) {
                return;
            }
            if (life == Life.PAUSED) {
                frozen.add(action);
            } else {
                action.run();
            }
        });
    }

    /** Runs an action on a thread of this process other than the replica's: at once, or when the process resumes. */
    void whenAwake(Runnable action) {
        if (life == Life.RUNNING) {
            action.run();
        } else if (life == Life.PAUSED && world.stopsClocks && world.random.nextBoolean()) {
            // Clients and peers have sockets of their own, so a read can overtake the response to a probe.
            frozen.addFirst(action);
        } else if (life == Life.PAUSED) {
            frozen.add(action);
        }
    }

    // ---- inputs, one at a time ----------------------------------------------------------------------------------

    void tell(Input input) {
        tell(new Queued(input, null));
    }

    void write(Requests.Write write) {
        tell(new Queued(new Input.Propose(write.batch()), write));
    }

    private void tell(Queued queued) {
        if (life == Life.RUNNING || life == Life.PAUSED) {
            inbox.add(queued);
            drain();
        }
    }

    private void drain() {
        while (life == Life.RUNNING && !inbox.isEmpty() && core.mayDecide(inbox.peek().input)) {
            var next = inbox.poll();
            if (next.input instanceof Input.SnapshotReady ready && !isStaged(ready)) {
                continue;
            }
            world.trace("%s decides %s", id, next.input);
            lastInputAt = now();
            carryOut(core.decide(next.input, now()), next.write);
            settle();
        }
    }

    private void carryOut(Ready step, Requests.Write write) {
        for (var effect : step.before()) {
            install((Effect.InstallSnapshot) effect);
        }
        if (confirmer != null) {
            confirmer.beforeSending();
        }
        step.messages().forEach(out -> send(out.to(), out.message()));
        for (var event : step.events()) {
            durable.evolve(event);
            world.safety.evolved(event, durable.log());
        }
        if (!step.events().isEmpty()) {
            persisting.add(new Unwritten(step.events(), write));
            writeToDisk();
        }
        step.effects().forEach(effect -> carryOut(effect, write));
    }

    /** Writes all steps that wait, unless a write is in progress. */
    private void writeToDisk() {
        if (isWriting || persisting.isEmpty()) {
            return;
        }
        isWriting = true;
        int steps = persisting.size();
        boolean fails = world.troubled() && world.random.nextDouble() < world.plan.persistFailure;
        boolean isSlow = !world.isCalm() && world.random.nextInt(8) == 0;
        long most = isSlow ? world.plan.maxPersistNanos : Plan.MS;
        later(world.random.nextLong(most), () -> {
            if (fails) {
                world.trace("%s cannot persist", id);
                crash(false);
                world.restartLater(this);
                return;
            }
            for (int i = 0; i < steps && life == Life.RUNNING; i++) {
                persisted(persisting.poll());
            }
            isWriting = false;
            writeToDisk();
            settle();
            drain();
        });
    }

    private void persisted(Unwritten step) {
        binlog.append(step.events());
        for (var event : step.events()) {
            world.trace("%s persisted %s", id, event);
            onDisk.evolve(event);
            if (event instanceof BinlogEvent.Appended appended && world.bug == PlantedBug.APPLY_BEFORE_COMMIT) {
                appended.entries().stream()
                        .filter(entry -> entry.index().equals(store.applied().next()))
                        .forEach(this::apply);
            }
        }
        boolean checkpoint = step.events().stream().anyMatch(event -> event instanceof BinlogEvent.CheckpointTaken);
        if (checkpoint && world.random.nextBoolean()) {
            binlog.keep(onDisk);
        }
        carryOut(core.decide(new Input.Durable(), now()), step.write());
        boolean ballot = step.events().stream().anyMatch(event -> event instanceof BinlogEvent.BallotCast);
        if (ballot && world.troubled() && world.random.nextDouble() < world.plan.crashAfterBallot) {
            crash(true);
            world.restartSoon(this);
        }
    }

    /** Whether the disk has what a message promises. A crash right after the message would otherwise break the promise. */
    private boolean isOnDisk(NodeId to, PeerMessage message) {
        if (message instanceof PeerMessage.AppendReply reply && reply.accepted()) {
            return !reply.index().isAfter(onDisk.log().lastIndex());
        }
        if (message instanceof PeerMessage.VoteReply reply && reply.granted()) {
            return onDisk.term().equals(reply.term()) && onDisk.votedFor().equals(Optional.of(to));
        }
        return !(message instanceof PeerMessage.RequestVote) || onDisk.term().equals(message.term());
    }

    private void send(NodeId to, PeerMessage message) {
        if (message instanceof PeerMessage.Append append && append.commitIndex().isAfter(store.applied())) {
            // The receiver could show a watcher a change that a later strong read here does not see.
            throw new AssertionError(
                    id + " announces the commit of " + append.commitIndex() + " before it has applied it");
        }
        // A planted bug in the shell must be found by its consequences.
        if (!world.bug.isInShell() && !isOnDisk(to, message)) {
            throw new AssertionError(id + " sends " + message + " before that is durable");
        }
        world.safety.sent(id, to, message);
        world.network.send(id, to, message);
    }

    /**
     * Called after each step. Checks the rules for a primary, schedules the next wake-up, and continues waiting reads.
     */
    private void settle() {
        if (life != Life.RUNNING || core.isBlocked()) {
            return;
        }
        core.evictApplied();
        var status = status();
        if (status.role() == Status.Role.PRIMARY) {
            world.isPrimary(this);
            if (!world.stopsClocks && status.mayRead(now())) {
                world.safety.serves(this, world.everybody());
            }
        }
        scheduleWake();
        if (!readsWaiting.isEmpty()) {
            var reads = List.copyOf(readsWaiting);
            readsWaiting.clear();
            reads.forEach(this::read);
        }
    }

    private void scheduleWake() {
        long wakeAt = core.wakeAtNanos();
        boolean isScheduled = wakeScheduledFor <= wakeAt && wakeScheduledFor > now();
        if (wakeAt != Long.MAX_VALUE && !isScheduled) {
            wakeScheduledFor = wakeAt;
            later(clock.trueNanosUntil(wakeAt, world.time.nanos()), () -> {
                if (core.wakeAtNanos() <= now()) {
                    tell(new Input.WakeUp());
                }
                wakeScheduledFor = Long.MIN_VALUE;
                settle();
            });
        }
    }

    // ---- effects ------------------------------------------------------------------------------------------------

    private void carryOut(Effect effect, Requests.Write write) {
        if (effect instanceof Effect.Apply apply) {
            world.onCommit(this);
            for (var i = apply.from(); !i.isAfter(apply.to()); i = i.next()) {
                var entry = durable.log().entry(i);
                if (i.isAfter(onDisk.log().lastIndex())) {
                    throw new AssertionError(id + " applies " + entry + " before that is durable");
                }
                world.safety.committed(id, entry, durable.term());
                if (world.bug != PlantedBug.APPLY_BEFORE_COMMIT || entry.index().isAfter(store.applied())) {
                    apply(entry);
                }
            }
        } else if (effect instanceof Effect.Accepted accepted) {
            if (write != null) {
                proposals.put(accepted.index(), new Proposed(accepted.term(), write));
            }
        } else if (effect instanceof Effect.Declined declined) {
            world.trace("%s declines: %s", id, declined);
            if (write != null) {
                write.rejected();
            }
        } else if (effect instanceof Effect.ReadLog read) {
            readLog(read);
        } else if (effect instanceof Effect.FetchSnapshot wanted) {
            fetch(wanted.from());
        } else if (effect instanceof Effect.DiscardSnapshot) {
            fetch = null;
        }
    }

    private void apply(Entry entry) {
        var response = store.apply(entry, durable.log().membershipAt(entry.index()), world.operations);
        world.safety.applied(id, store);
        var proposed = proposals.remove(entry.index());
        if (proposed != null) {
            if (proposed.term.equals(entry.term())) {
                proposed.write.done(response, entry.index());
            } else {
                proposed.write.rejected();
            }
        }
    }

    private void readLog(Effect.ReadLog read) {
        // As in the real reader, this throws unless the log has the last entry.
        durable.log().termAt(read.to());
        later(world.random.nextLong(5 * Plan.MS), () -> {
            var entries = world.troubled() && world.random.nextInt(5) == 0
                    ? binlog.cutEntries(read.from(), read.to())
                    : retainedEntries(read);
            int count = 0;
            for (int bytes = 0; count < entries.size() && (count == 0 || bytes <= read.maxBytes()); count++) {
                bytes += entries.get(count).command().size();
            }
            count = count > 0 && world.troubled() && world.random.nextInt(4) == 0 ? world.random.nextInt(count) : count;
            tell(new Input.LogRead(read.peer(), List.copyOf(entries.subList(0, count))));
        });
    }

    /** As from the real reader, the entries begin later if the first ones were removed during the read. */
    private List<Entry> retainedEntries(Effect.ReadLog read) {
        var entries = new ArrayList<>(
                binlog.entries(LogIndex.max(read.from(), durable.log().base().next()), read.to()));
        if (world.bug == PlantedBug.GAP_AFTER_RETAINED_HISTORY && !read.from().isAfter(durable.checkpoint())) {
            entries.removeIf(entry -> entry.index().equals(durable.checkpoint().next()));
        }
        return entries;
    }

    private void fetch(NodeId from) {
        if (fetch == null || !fetch.from.equals(from)) {
            fetch = new Fetch(from, world.random.nextInt(1, 6));
            fetchChunk(fetch);
        }
    }

    private void fetchChunk(Fetch current) {
        later(world.network.delay() + world.network.delay(), () -> {
            if (fetch != current) {
                return;
            }
            var source = world.replica(current.from);
            boolean broken = source.life != Life.RUNNING
                    || !world.network.isConnected(id, source.id)
                    || current.snapshot != null && current.sourceIncarnation != source.incarnation
                    || world.network.losesClientMessage();
            if (broken) {
                fetch = null;
                tell(new Input.SnapshotFailed());
                return;
            }
            if (current.snapshot == null) {
                current.snapshot = source.store.copy();
                current.sourceIncarnation = source.incarnation;
            }
            if (--current.chunksLeft > 0) {
                fetchChunk(current);
            } else {
                tell(new Input.SnapshotReady(
                        current.snapshot.applied(), current.snapshot.term(), current.snapshot.membership()));
            }
        });
    }

    private boolean isStaged(Input.SnapshotReady ready) {
        return fetch != null
                && fetch.chunksLeft == 0
                && fetch.snapshot.applied().equals(ready.index());
    }

    private void install(Effect.InstallSnapshot wanted) {
        var snapshot = fetch.snapshot;
        fetch = null;
        store = world.bug == PlantedBug.SNAPSHOT_WITHOUT_ITS_APPLY_STATE
                ? snapshot.withApplyStateOf(store)
                : snapshot.copy();
        flushed = store.copy();
        proposals.headMap(wanted.index(), true).clear();
        world.trace("%s installs the snapshot of %s", id, wanted.index());
        world.safety.applied(id, store);
    }

    /** Flushes what is applied, and tells the core a little later. */
    void flush() {
        if (life == Life.RUNNING) {
            flushed = store.copy();
            long index = flushed.applied().value();
            // Now and then all entries have expired, or a snapshot has become cheaper than all but the newest ones.
            var trimTo = index % 7 == 0 ? flushed.applied() : retainedAfter(index);
            var snapshotTo = new LogIndex(index % 5 == 0 ? Math.max(0, index - 3) : 0);
            var done = new Input.StoreFlushed(flushed.applied(), flushed.term(), trimTo, snapshotTo);
            later(world.random.nextLong(3 * Plan.MS), () -> tell(done));
        }
    }

    /** The entries that a reachable peer needs are retained, as by a node whose disk has space for them. */
    private LogIndex retainedAfter(long flushedIndex) {
        var needed = core.neededAfter();
        needed.keySet().removeAll(suspected);
        return needed.values().stream()
                .reduce(new LogIndex(Math.max(0, flushedIndex - world.plan.retainedEntries)), LogIndex::min);
    }

    // ---- strong reads -------------------------------------------------------------------------------------------

    void read(Requests.Read read) {
        whenAwake(world.stopsClocks ? () -> confirmer.read(read, null) : () -> readUnderLease(read));
    }

    /**
     * Serves a read from the store. It first reads the value and then checks the lease; in between, anything may happen
     * to the process. Reads do not wait for events that are being persisted.
     */
    private void readUnderLease(Requests.Read read) {
        var status = status();
        if (status.role() != Status.Role.PRIMARY || !status.serving()) {
            read.rejected();
        } else if (world.bug == PlantedBug.READ_WITHOUT_LEASE) {
            read.done(store.get(read.key()), id, store.applied());
        } else if (!status.mayRead(world.bug == PlantedBug.READ_BY_THE_TIME_OF_THE_LAST_INPUT ? lastInputAt : now())) {
            if (readsWaiting.isEmpty()) {
                tell(new Input.ConfirmLease());
            }
            readsWaiting.add(read);
        } else {
            var value = store.get(read.key());
            var applied = store.applied();
            later(world.random.nextBoolean() ? 0 : world.random.nextLong(world.plan.maxReadNanos), () -> {
                if (world.bug == PlantedBug.READ_BY_THE_TIME_OF_THE_LAST_INPUT) {
                    read.done(value, id, applied);
                } else if (status().term().equals(status.term()) && status().mayRead(now())) {
                    read.done(value, id, applied);
                } else {
                    read(read);
                }
            });
        }
    }

    /** Whether an input would be decided at once. */
    boolean isFree() {
        return life == Life.RUNNING && persisting.isEmpty() && inbox.isEmpty();
    }

    /** Whether this replica has nothing to do, now and later, unless something happens. */
    boolean isIdle() {
        return persisting.isEmpty() && inbox.isEmpty() && fetch == null && core.wakeAtNanos() == Long.MAX_VALUE;
    }

    Membership membership() {
        return durable.membership();
    }
}
