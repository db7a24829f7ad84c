package io.aitta.kv;

import com.google.common.collect.Iterables;
import com.google.protobuf.ByteString;
import io.aitta.common.Invariant;
import io.aitta.common.SizeLimits;
import io.aitta.kv.rows.Expiry;
import io.aitta.kv.rows.ValueTypes;
import io.aitta.kv.space.Rejected;
import io.aitta.proto.record.v1.Deliveries;
import io.aitta.proto.record.v1.Locks;
import io.aitta.proto.record.v1.Operation;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.record.v1.RedisCommand;
import io.aitta.proto.record.v1.RememberedOutcome;
import io.aitta.proto.record.v1.Wait;
import io.aitta.proto.record.v1.Waiting;
import io.aitta.proto.record.v1.WakeUp;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.RedisReply;
import io.aitta.proto.v1.ValueType;
import java.util.Collection;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.Optional;
import java.util.function.Predicate;

/**
 * Runs the blocking commands of a partition. A command that finds nothing becomes one of the {@link Waiters}, which
 * decide who is served next. The operation that makes an element available serves the oldest waiter in the same entry,
 * unless the waiter's node must first show that it is alive. The result stays in the {@link Mailboxes} until the
 * waiter's lane has polled it.
 *
 * <p>A waiter that stands in for a command with keys in several partitions is woken instead of served: see {@link WakeUps}.
 *
 * <p>Guarantee: a waiter is served at most once, because its result is in the same entry as its pop, and a waiter whose
 * result is in the mailbox cannot register again. Not thread-safe.
 */
final class WaiterService {
    /**
     * The outcome that a waiter gets instead of a result while its lane's mailbox or the node's memory is full. For
     * example, one large stream entry can wake thousands of readers. The waiters register again, and get their results
     * batch by batch.
     */
    private static final byte[] TRY_AGAIN = Outcome.newBuilder()
            .setWaiting(Waiting.getDefaultInstance())
            .build()
            .toByteArray();

    private static final Outcome CANCELED =
            Outcome.newBuilder().setCanceled(true).build();

    private static final Outcome WOKEN = Outcome.newBuilder().setWoken(true).build();

    /** A lane that has not been heard from for this long is considered gone, and its waiters are forgotten. */
    private static final long LANE_TIMEOUT_MILLIS = 30_000;

    private final Waiters waiters;
    private final Mailboxes mailboxes;
    private final WakeUps wakeUps = new WakeUps();
    private final String ownNode;
    private final Predicate<Waiters.Lane> isStale = this::isStale;

    /** The primary's monotonic clock when it last evaluated or was polled. */
    private long monotonicMillis;

    /** @param ownNode the primary's own node, whose lanes are never asked whether they are alive */
    WaiterService(Waiters waiters, Mailboxes mailboxes, String ownNode) {
        this.waiters = waiters;
        this.mailboxes = mailboxes;
        this.ownNode = ownNode;
    }

    /** Sets the monotonic clock, and forgets the lanes that are gone. */
    void advanceTo(long nowMillis) {
        monotonicMillis = nowMillis;
        waiters.removeIf(lane -> nowMillis - lane.heardMillis > LANE_TIMEOUT_MILLIS);
    }

    // ---- registering --------------------------------------------------------------------------------------------

    /**
     * Runs a blocking command and registers it as a waiter if it finds nothing, or cancels a waiter. Registering the
     * same waiter again has no effect.
     */
    Verdict add(Operation operation, boolean mayDefer, EntryBuilder entry) {
        var wait = operation.hasWait() ? operation.getWait() : operation.getCancel();
        var verdict = registerOrCancel(operation, wait, mayDefer, entry);
        if (verdict instanceof Verdict.Answered) {
            mailboxes.acknowledge(wait.getLane(), wait.getDeliveredBelow(), entry.timestampMillis());
        }
        return verdict;
    }

    private Verdict registerOrCancel(Operation operation, Wait wait, boolean mayDefer, EntryBuilder entry) {
        var lane = waiters.heardFrom(wait, entry.position(), monotonicMillis);
        long since = wait.getSince() == 0 ? entry.position() : wait.getSince();
        var registered = lane.waiters.get(wait.getWaiter());
        if (registered != null && operation.hasWait() || hasResult(lane, wait)) {
            return entry.answer(waiting(lane, since));
        }
        if (operation.hasCancel()) {
            if (registered != null) {
                waiters.remove(registered);
            }
            return entry.answer(CANCELED);
        }
        if (operation.hasWakeUp()) {
            release(operation.getWakeUp());
        }
        // This operation shows that its lane is alive, which may release elements that were held for older waiters.
        // Serve those waiters first.
        return serve(entry) ? runOrBlock(operation, lane, since, mayDefer, entry) : Delayed.ENTRY_FULL;
    }

    private boolean hasResult(Waiters.Lane lane, Wait wait) {
        return Iterables.any(
                mailboxes.deliveries(lane.id, wait.getDeliveredBelow()),
                delivery -> delivery.getItem() == wait.getWaiter());
    }

    private Verdict runOrBlock(
            Operation operation, Waiters.Lane lane, long since, boolean mayDefer, EntryBuilder entry) {
        var execution = entry.execute(operation, mayDefer);
        if (!(execution instanceof Execution.Completed ran)) {
            return entry.answerUnsuccessful(execution);
        }
        boolean foundNothing = foundNothing(ran.outcome());
        if (operation.hasWakeUp()) {
            // A stand-in only tests whether an element is available, so undo its pop. The sending node has validated
            // the arguments, so blocking() can parse them.
            entry.rollBack();
            var standIn = entry.commands()
                    .blocking(operation.getRedis().getCommands(0))
                    .orElseThrow();
            if (foundNothing || isReserved(operation.getWakeUp().getKey(), operation, standIn, entry)) {
                return block(operation, lane, since, standIn, entry);
            }
            var verdict = entry.answer(WOKEN);
            if (verdict instanceof Verdict.Answered) {
                wakeUps.reserve(operation.getWakeUp(), standIn);
            }
            return verdict;
        }
        // Only a command that has replied nil or has written is known to have valid arguments, which blocking() parses.
        var blocking = foundNothing || entry.hasWritten()
                ? entry.commands().blocking(operation.getRedis().getCommands(0))
                : Optional.<Blocking>empty();
        if (blocking.isPresent() && waiters.overtakesWaiter(blocking.get(), since, entry.ownChanges())) {
            entry.rollBack();
        } else if (blocking.isEmpty() || !foundNothing) {
            return keep(ran.outcome(), entry);
        }
        return block(operation, lane, since, blocking.get(), entry);
    }

    private Verdict block(Operation operation, Waiters.Lane lane, long since, Blocking blocking, EntryBuilder entry) {
        if (waiters.isFull()) {
            entry.rollBack();
            return entry.answer(Rejected.outcome(
                    ErrorReason.OVERLOADED,
                    "blocked commands have used up their share of the primary's heap; block on fewer keys"));
        }
        // Keep the writes although the command blocks: XREADGROUP may have created its consumer.
        var verdict = keep(waiting(lane, since), entry);
        if (verdict instanceof Verdict.Answered) {
            waiters.add(lane, operation.getWait().getWaiter(), operation, blocking, since);
        }
        return verdict;
    }

    private static Verdict keep(Outcome outcome, EntryBuilder entry) {
        byte[] encoded = outcome.toByteArray();
        return entry.keep(encoded, 0) ? new Verdict.Answered(encoded, false) : Delayed.ENTRY_FULL;
    }

    private static Outcome waiting(Waiters.Lane lane, long since) {
        return Outcome.newBuilder()
                .setWaiting(Waiting.newBuilder().setEpoch(lane.epoch).setSince(since))
                .build();
    }

    private static boolean foundNothing(Outcome outcome) {
        return outcome.hasRedis() && Blocking.isNil(outcome.getRedis());
    }

    // ---- serving ------------------------------------------------------------------------------------------------

    /** Whether a waiter may have an element, and must be tried before any other operation can take that element. */
    boolean hasReadyWaiter() {
        return waiters.next() != null;
    }

    /** Makes the next {@link #serve} try every waiter, whether or not its key has changed. */
    void retryAll() {
        waiters.retryAll();
    }

    /** Whether a waiter is about to take an element of these keys, which must therefore not be locked yet. */
    boolean isAboutToPop(Locks wanted) {
        return hasReadyWaiter()
                || waiters.holdsElementsOf(
                        key -> wanted.getAll() || wanted.getKeysList().contains(key));
    }

    /**
     * Whether the current operation discards elements that are held for waiters. The caller must then roll the
     * operation back, and run it again after {@link #serve}. See {@link Waiters#preempt}.
     */
    boolean preempts(EntryBuilder entry) {
        return waiters.holdsElements() && waiters.preempt(entry.ownChanges());
    }

    /**
     * Serves the waiters whose elements are available. An entry serves at least one waiter even if it has reached its
     * target size. Waiters that do not fit are served at the start of the next entry.
     *
     * @return false if some waiter did not fit
     */
    boolean serve(EntryBuilder entry) {
        waiters.resumeQueues();
        for (Waiters.Waiter waiter; (waiter = waiters.next()) != null; ) {
            if (entry.hasDelivery() && entry.isFull() || !tryToServe(waiter, entry)) {
                return false;
            }
        }
        return true;
    }

    /** Returns false if the waiter's result does not fit into the entry. */
    private boolean tryToServe(Waiters.Waiter waiter, EntryBuilder entry) {
        if (mailboxes.isFull(waiter.lane().id)) {
            deliver(waiter, TRY_AGAIN, entry);
            return true;
        }
        if (isReserved(waiters.nextKey(), waiter.operation(), waiter.blocking(), entry)) {
            waiters.foundNothing();
            return true;
        }
        var execution = entry.execute(waiter.operation(), false);
        if (execution instanceof Execution.Failed failed) {
            return deliverIfItFits(waiter, failed.rejection(), entry);
        }
        if (!(execution instanceof Execution.Completed ran)) {
            Invariant.checkKind(execution, execution instanceof Delayed);
            deliver(waiter, TRY_AGAIN, entry);
            return true;
        }
        if (foundNothing(ran.outcome())) {
            entry.rollBack();
            waiters.foundNothing();
            return true;
        }
        if (ran.outcome().getRedis().getKind() == RedisReply.Kind.ERROR) {
            entry.rollBack();
            if (ignoresKey(waiter, entry)) {
                waiters.foundNothing();
                return true;
            } else if (!waiter.operation().hasWakeUp()) {
                return deliverIfItFits(waiter, ran.outcome(), entry);
            }
        }
        if (waiter.operation().hasWakeUp()) {
            entry.rollBack();
            wakeUps.reserve(waiter.operation().getWakeUp(), waiter.blocking());
            deliver(waiter, WOKEN.toByteArray(), entry);
            return true;
        }
        if (entry.hasWritten() && !expiresSoon(ran.outcome(), entry) && waiters.hold(isStale)) {
            entry.rollBack();
            return true;
        }
        boolean fits = deliverIfItFits(waiter, ran.outcome(), entry);
        if (fits) {
            entry.commit();
        } else {
            entry.rollBack();
        }
        return fits;
    }

    /**
     * Whether the key for which a waiter is tried had the right type only for a moment, within one transaction. Redis
     * would not have tried that waiter. XREADGROUP is the exception: it fails when its stream is gone.
     */
    private boolean ignoresKey(Waiters.Waiter waiter, EntryBuilder entry) {
        var blocking = waiter.blocking();
        if (blocking.type() == ValueType.VALUE_TYPE_STREAM && blocking.group().isPresent()) {
            return false;
        }
        return !inspect("type", waiters.nextKey(), waiter.operation(), entry)
                .map(type -> type.getText().toStringUtf8().equals(ValueTypes.name(blocking.type())))
                .orElse(true);
    }

    /** Runs a command that reads one key, in the table of a waiter. The result is empty if the command could not run. */
    private static Optional<RedisReply> inspect(String command, ByteString key, Operation waiting, EntryBuilder entry) {
        var read = RedisCommand.newBuilder()
                .addArguments(ByteString.copyFromUtf8(command))
                .addArguments(key);
        var operation =
                Operation.newBuilder().setRedis(waiting.getRedis().toBuilder().setCommands(0, read));
        var execution = entry.execute(operation.build(), false);
        entry.rollBack();
        return execution instanceof Execution.Completed ran
                ? Optional.of(ran.outcome().getRedis())
                : Optional.empty();
    }

    /** Whether an element must not be popped for a lane before it has shown that its node is alive. */
    private boolean isStale(Waiters.Lane lane) {
        return !lane.node.equals(ownNode) && monotonicMillis - lane.heardMillis > Waiters.FRESH_MILLIS;
    }

    /** Whether the key of the popped element could expire during a liveness check of the waiter's lane. */
    private static boolean expiresSoon(Outcome outcome, EntryBuilder entry) {
        return Expiry.hasPassed(
                outcome.getSourceExpiresAtMillis(), entry.timestampMillis() + Waiters.ASK_TIMEOUT_MILLIS);
    }

    private boolean deliverIfItFits(Waiters.Waiter waiter, Outcome outcome, EntryBuilder entry) {
        byte[] encoded = outcome.toByteArray();
        boolean fits =
                entry.isEmpty() || entry.bytes() + encoded.length <= 2L * Operations.maxBytes(waiter.operation());
        if (fits) {
            deliver(waiter, encoded, entry);
        }
        return fits;
    }

    private void deliver(Waiters.Waiter waiter, byte[] outcome, EntryBuilder entry) {
        waiters.served(waiter);
        waiters.resumeQueues();
        entry.countDelivery(outcome);
        var lane = waiter.lane();
        mailboxes.deliver(lane.id, lane.deliveredBelow, waiter.id(), outcome, entry.timestampMillis());
    }

    // ---- wake-ups -----------------------------------------------------------------------------------------------

    /** Whether all elements of a key for which a command competes are reserved for commands that were woken. */
    private boolean isReserved(ByteString key, Operation waiting, Blocking command, EntryBuilder entry) {
        long reserved = wakeUps.isEmpty() ? 0 : wakeUps.reserved(key, command);
        if (reserved == 0 || command.type() == ValueType.VALUE_TYPE_STREAM) {
            // One XREADGROUP may take all new entries, so a group has one wake-up at a time.
            return reserved > 0;
        }
        return inspect(command.type() == ValueType.VALUE_TYPE_LIST ? "llen" : "zcard", key, waiting, entry)
                .filter(count -> count.getInteger() <= reserved)
                .isPresent();
    }

    /** Handles a node's report that it has used a wake-up. The element, if it is still there, goes to the next waiter. */
    Verdict onUsed(WakeUp wakeUp, EntryBuilder entry) {
        var verdict = entry.answer(CANCELED);
        release(wakeUp);
        return verdict;
    }

    private void release(WakeUp wakeUp) {
        if (wakeUps.release(wakeUp)) {
            waiters.retry(wakeUp.getKey());
        }
    }

    /** See {@link Evaluator#hasAskedLane}. */
    boolean awaitsResponse() {
        return waiters.hasAskedLane() || !wakeUps.isEmpty();
    }

    /** See {@link Evaluator#countSilence}. */
    void countSilence(long millis) {
        waiters.countSilence(millis);
        wakeUps.age(millis).forEach(waiters::retry);
    }

    // ---- polls --------------------------------------------------------------------------------------------------

    /** @param epoch the waiter epoch to assign if this primary does not know the lane yet */
    void poll(Wait poll, long epoch) {
        waiters.heardFrom(poll, epoch, monotonicMillis).polledEpoch = poll.getEpoch();
        waiters.resumeQueues();
    }

    /** See {@link Evaluator#hasNews}. */
    boolean hasNews() {
        return hasReadyWaiter() || Iterables.any(waiters.lanes(), this::hasNewsFor);
    }

    private boolean hasNewsFor(Waiters.Lane lane) {
        return lane.polledEpoch >= 0
                && (lane.isAsked || !undelivered(lane).isEmpty() || lane.polledEpoch != lane.epoch);
    }

    private Collection<RememberedOutcome> undelivered(Waiters.Lane lane) {
        return mailboxes.deliveries(lane.id, lane.deliveredBelow);
    }

    /** Ends the polls of the lanes that have news, and returns the serialized responses by lane id. */
    Map<ByteString, byte[]> respondToPolls() {
        var responses = new LinkedHashMap<ByteString, byte[]>();
        for (var lane : waiters.lanes()) {
            if (hasNewsFor(lane)) {
                responses.put(lane.id, responseTo(lane));
                lane.polledEpoch = -1;
            }
        }
        return responses;
    }

    private byte[] responseTo(Waiters.Lane lane) {
        var deliveries = Deliveries.newBuilder().setEpoch(lane.epoch);
        long bytes = 0;
        for (var next = undelivered(lane).iterator(); next.hasNext() && bytes < SizeLimits.BATCH; ) {
            var delivery = mailboxes.withBytes(lane.id, next.next());
            deliveries.addOutcomes(delivery);
            bytes += delivery.getSerializedSize();
        }
        return Outcome.newBuilder().setDeliveries(deliveries).build().toByteArray();
    }
}
