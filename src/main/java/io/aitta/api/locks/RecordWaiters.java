package io.aitta.api.locks;

import static java.util.concurrent.TimeUnit.MILLISECONDS;
import static java.util.concurrent.TimeUnit.SECONDS;

import com.google.protobuf.ByteString;
import io.aitta.api.ApiException;
import io.aitta.api.leases.AcquireListener;
import io.aitta.proto.v1.AcquireResponse;
import io.aitta.proto.v1.Claim;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.ResponseHeader;
import io.aitta.proto.v1.TransactionOperation;
import io.aitta.proto.v1.TransactionRequest;
import io.aitta.proto.v1.TransactionResponse;
import java.util.ArrayDeque;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Queue;
import java.util.function.Consumer;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/**
 * The calls that wait for one lock on one node. They share one transaction at a time, and one wait for the next change of the
 * lock's key. Each step ends by reading all keys of the lock, and the next step follows from that {@link LockView} alone. So a
 * missed change only delays a step, and only the node of the first waiter writes when the lock becomes free.
 *
 * <p>Nothing is retried here. If a transaction fails, all calls fail, and their clients repeat them with the same claims. The waiters
 * stay in the queue meanwhile. If the first waiter does not take a free lock, the others remove all waiters of its owner.
 *
 * <p>The same mechanism removes the waiters of a frozen client, each of which would otherwise block the lock for a lease. When a
 * holder is overdue, the other calls of its client fail. A client that is alive repeats them, and so keeps their places.
 *
 * <p>Deterministic, and not thread-safe: all methods and callbacks must run one after the other.
 */
public final class RecordWaiters {
    /** How often a free lock is read while another node's waiter is first. */
    static final long POLL_NANOS = MILLISECONDS.toNanos(100);

    /**
     * After this many such reads, that node counts as failed. Reads are counted instead of time, because nobody can take the lock
     * while the partition elects a primary.
     */
    static final int GRACE_READS = 30;

    /** Like {@link #GRACE_READS}, for a waiter whose client or node has already been asked for a sign of life. */
    private static final int SILENT_GRACE_READS = 10;

    /**
     * A held lock is read at least this often. A change request can be seconds late, as when its replica moves away, and the first
     * waiter must still learn of a release well within the grace period.
     */
    static final long RECHECK_NANOS = SECONDS.toNanos(1);

    /** The beginning of a claim's id that names its client: see lock.proto. */
    private static final Pattern CLIENT = Pattern.compile("[0-9a-f]{16}_");

    /** The table, the clock and the timer. Callbacks must not run before their method has returned. */
    public interface Environment {
        /** A monotonic clock. */
        long nanos();

        /** A short random word, without spaces. */
        String newOwner();

        /** How often {@code _meta} has been recovered by force. */
        int recoveries();

        void run(TransactionRequest request, Consumer<TransactionResponse> then, Consumer<ApiException> onFailure);

        /**
         * Calls back once: when the lock's key may have changed since a response, or else after the delay.
         *
         * @return cancels the wait. The callback may still come
         */
        Runnable awaitChange(ResponseHeader since, long delayNanos, Runnable then);
    }

    /** One call. */
    public static final class Waiter {
        private final Claim claim;
        private final String client;
        private final long waitNanos;
        private final AcquireListener listener;
        private long begunNanos;
        /** Whether a read of the lock has been sent since the call began. */
        private boolean hasRead;
        /** Whether the changes of the queue have been sent since the call began. */
        private boolean isAnnounced;

        private boolean isTold;
        /** The version of a lease record that no other call of the same client can rely on; 0 if there is none. */
        private long ownLease;
        /** The same for the claim in the lock's key. */
        private long ownGrant;

        /**
         * @param connection stands for the client, unless the claim names one
         * @param waitNanos {@link Long#MAX_VALUE} for no limit
         */
        public Waiter(Claim claim, String connection, long waitNanos, AcquireListener listener) {
            this.claim = claim;
            client = clientOf(claim).orElse(connection);
            this.waitNanos = waitNanos;
            this.listener = listener;
        }
    }

    private final LockKeys keys;
    private final Environment environment;
    /** By the ids of their claims, in the order of arrival. */
    private final Map<String, Waiter> waiters = new LinkedHashMap<>();
    /** The calls that have ended with a lease record or a grant that they did not deliver. */
    private final Queue<Waiter> abandoned = new ArrayDeque<>();

    private String owner;
    /** Null before the first response, and after a failure. */
    private @Nullable LockView view;
    /** The last call that got the lock after waiting in the queue; null if there was none. */
    private @Nullable Waiter granted;
    /** The last holder that was overdue; null if there was none. */
    private @Nullable Claim overdue;

    private boolean isBusy;
    /** Cancels the current wait for a change; null if there is none. */
    private @Nullable Runnable sleep;
    /** Counts the waits, to ignore the callback of a cancelled one. */
    private int sleeps;
    /** How many views in a row have shown a free lock and the same first waiter, not counting those in quick succession. */
    private int idleReads;

    private long idleReadNanos;
    /** Only the node that has appended last shortens the queue, and only tries once. */
    private boolean hasAppended;

    public RecordWaiters(LockKeys keys, Environment environment) {
        this.keys = keys;
        this.environment = environment;
        owner = environment.newOwner();
    }

    public void add(Waiter waiter) {
        waiter.begunNanos = environment.nanos();
        Waiter earlier = waiters.put(waiter.claim.getId(), waiter);
        if (earlier != null) {
            earlier.listener.onFailure(
                    ApiException.of(ErrorReason.OVERLOADED, "a later call with the same claim has replaced this one"));
        }
        proceed();
    }

    /** Ends a call that has not delivered a grant to its client. The call gives up its place, or the grant. */
    public void cancel(Waiter waiter) {
        waiters.remove(waiter.claim.getId(), waiter);
        abandonGrantOf(waiter);
        proceed();
    }

    private void abandonGrantOf(Waiter waiter) {
        if (waiter.ownLease != 0 || waiter.ownGrant != 0) {
            abandoned.add(waiter);
        }
    }

    private static Optional<String> clientOf(Claim claim) {
        var client = CLIENT.matcher(claim.getId());
        return client.lookingAt() ? Optional.of(client.group()) : Optional.empty();
    }

    // ---- the next step ------------------------------------------------------------------------------------------

    private void proceed() {
        if (isBusy) {
            return;
        }
        wakeUp();
        Waiter ended = abandoned.poll();
        LockView known = view;
        if (ended != null) {
            giveBack(ended);
        } else if (known != null) {
            proceedFrom(known);
        } else if (!waiters.isEmpty()) {
            // A read takes no log entry, and a free lock needs no place in the queue.
            runAndRead(keys.transaction(), response -> {});
        }
    }

    /** By their versions, and not by the claim: another call of the client may have taken the claim over and delivered it. */
    private void giveBack(Waiter ended) {
        var removal = ended.ownGrant == 0 ? keys.transaction() : keys.removal(ended.ownGrant);
        long lease = ended.ownLease;
        ended.ownLease = 0;
        ended.ownGrant = 0;
        Runnable removeClaim = () -> send(removal, changes(null), response -> {});
        if (lease == 0) {
            removeClaim.run();
        } else {
            run(new LeaseRecord(keys).remove(lease, ended.claim), response -> removeClaim.run());
        }
    }

    private void proceedFrom(LockView known) {
        Waiter next = nextHolder(known);
        Optional<String> firstOwner = known.line().first().flatMap(known.line()::ownerOf);
        if (nanosUntilOverdue(known) <= 0) {
            challenge(known, known.holder().claim().orElseThrow());
        } else if (next != null) {
            take(known, next);
        } else if (idleReads
                >= (firstOwner.equals(Optional.of(WaitingLine.SILENT)) ? SILENT_GRACE_READS : GRACE_READS)) {
            skip(known, firstOwner.orElseThrow());
        } else if (!changes(null).isEmpty() || hasUnannounced()) {
            update();
        } else if (hasAppended && known.queue().getExisted() && known.line().isWorthShortening()) {
            shorten(known);
        } else if (!waiters.isEmpty()) {
            int number = sleeps;
            sleep = environment.awaitChange(known.header(), delayNanos(known), () -> {
                if (number == sleeps) {
                    wakeUp();
                    update();
                }
            });
        }
    }

    private void wakeUp() {
        sleeps++;
        if (sleep != null) {
            sleep.run();
            sleep = null;
        }
    }

    /** The local waiter that may write its claim; null if there is none. */
    private @Nullable Waiter nextHolder(LockView known) {
        // A claim that holds the lock already has lost a response. Writing it again gives it a new lease and a new
        // token.
        Waiter next =
                known.holder().claim().map(claim -> waiters.get(claim.getId())).orElse(null);
        if (next == null || !known.isHeldBy(next.claim)) {
            // An empty queue proves nothing if it was read before the call began.
            Optional<String> first = known.line().first();
            next = first.isPresent()
                    ? waiters.get(first.get())
                    : waiters.values().stream()
                            .findFirst()
                            .filter(waiter -> waiter.hasRead)
                            .orElse(null);
        }
        return next != null && isFreeFor(known, next) ? next : null;
    }

    private boolean isFreeFor(LockView known, Waiter waiter) {
        return known.isFreeFor(waiter.claim, environment.nanos());
    }

    private boolean isFree(LockView known) {
        return !waiters.isEmpty() && waiters.values().stream().allMatch(waiter -> isFreeFor(known, waiter));
    }

    private boolean hasUnannounced() {
        return waiters.values().stream().anyMatch(waiter -> !waiter.isAnnounced);
    }

    /** {@link Long#MAX_VALUE} if there is no holder, or no need to {@link #challenge} its client. */
    private long nanosUntilOverdue(LockView known) {
        var holder = known.holder();
        return waiters.isEmpty() || holder.blocksMillis() == 0 || overdue != null && holder.has(overdue)
                ? Long.MAX_VALUE
                : holder.nanosUntilOverdue(environment.nanos());
    }

    private long delayNanos(LockView known) {
        // No change of the lock's key announces the end of a lease whose claim has been deleted.
        if (isFree(known) || !known.key().claim().equals(known.holder().claim())) {
            return POLL_NANOS;
        }
        long now = environment.nanos();
        long untilFree = Math.max(known.key().nanosUntilFree(now), known.lease().nanosUntilFree(now));
        long delay =
                Math.min(nanosUntilOverdue(known), untilFree > 0 ? Math.min(untilFree, RECHECK_NANOS) : POLL_NANOS);
        for (Waiter waiter : waiters.values()) {
            if (!isFreeFor(known, waiter)) {
                delay = Math.min(delay, waiter.waitNanos - (now - waiter.begunNanos));
            }
        }
        return Math.max(0, delay);
    }

    // ---- transactions -------------------------------------------------------------------------------------------

    /**
     * The lines that make the queue agree with this node's waiters.
     *
     * @param holder a waiter that gets the lock in the same transaction; null if there is none
     */
    private String changes(@Nullable Waiter holder) {
        WaitingLine line = view == null ? new WaitingLine("") : view.line();
        var lines = new StringBuilder();
        line.idsOf(owner::equals).stream()
                .filter(id -> !waiters.containsKey(id))
                .forEach(id -> lines.append(WaitingLine.leave(id, owner)));
        waiters.forEach((id, waiter) -> {
            Optional<String> place = line.ownerOf(id);
            boolean isOwned = place.isPresent() && !place.get().equals(WaitingLine.SILENT);
            if (waiter == holder) {
                lines.append(place.isPresent() ? WaitingLine.leave(id, WaitingLine.ANY) : "");
            } else if (waiter.waitNanos > 0 && !(isOwned && waiter.isAnnounced)) {
                lines.append(WaitingLine.join(id, owner));
            }
        });
        return lines.toString();
    }

    private void update() {
        send(keys.transaction(), changes(null), response -> {});
    }

    /** Writes the lease record, and then the claim. */
    private void take(LockView known, Waiter next) {
        var ifUnchanged = keys.transaction()
                .addCompares(LockKeys.hasVersion(keys.key(), known.key().version()));
        boolean isTakeover = known.isHeldBy(next.claim)
                && (next.ownLease == 0 || next.ownLease != known.lease().version());
        var lease = known.lease();
        if (lease.claim().isEmpty() && known.tableBytes() >= LeaseRecord.MAX_TABLE_BYTES) {
            fail(ApiException.of(
                    ErrorReason.QUOTA_EXCEEDED,
                    "too many locks of table '" + keys.table() + "' are held; release some, or use another table"));
            return;
        }
        run(new LeaseRecord(keys).replace(lease.version(), lease.claim(), Optional.of(next.claim)), written -> {
            next.ownLease = isTakeover ? 0 : written.getVersion();
            if (waiters.get(next.claim.getId()) != next) {
                abandonGrantOf(next);
                update();
            } else if (written.getSucceeded()) {
                writeClaim(ifUnchanged, next, isTakeover);
            } else {
                update();
            }
        });
    }

    private TransactionRequest.Builder ifQueueIsUnchanged(LockView known) {
        return keys.transaction()
                .addCompares(LockKeys.hasVersion(keys.queueKey(), known.queue().getVersion()));
    }

    /**
     * @param isTakeover whether the claim had the lock before. Another call may then have delivered that grant to the client, so
     *     this call must not release the lock if it is cancelled
     */
    private void writeClaim(TransactionRequest.Builder request, Waiter holder, boolean isTakeover) {
        send(request.addThenOperations(keys.write(holder.claim)), changes(holder), response -> {
            if (response.getSucceeded()) {
                holder.ownGrant = isTakeover ? 0 : response.getVersion();
                grant(holder, response.getVersion());
            }
        });
    }

    /**
     * Removes the waiters of an owner that has failed. More owners may have failed, and each would cost a grace period. So the
     * other waiters become silent, until their nodes take them back.
     */
    private void skip(LockView known, String failed) {
        idleReads = 0;
        var lines = new StringBuilder(WaitingLine.leave(WaitingLine.ANY, failed));
        if (!failed.equals(WaitingLine.SILENT)) {
            known.line()
                    .idsOf(other -> !other.equals(failed) && !other.equals(owner))
                    .forEach(id -> lines.append(WaitingLine.join(id, WaitingLine.SILENT)));
        }
        // The first waiter may just have taken the lock, and then the others of its node must stay.
        send(ifQueueIsUnchanged(known), lines + changes(null), response -> {});
    }

    /**
     * Fails the calls that may be as silent as the holder. A client whose claims do not name it can have many connections, so
     * after a second overdue holder, all calls fail.
     */
    private void challenge(LockView known, Claim holder) {
        Optional<String> client =
                granted != null && granted.claim.equals(holder) ? Optional.of(granted.client) : clientOf(holder);
        List<Waiter> suspects = waiters.values().stream()
                .filter(waiter -> known.line().ownerOf(waiter.claim.getId()).equals(Optional.of(owner)))
                .filter(waiter -> overdue != null || client.equals(Optional.of(waiter.client)))
                .toList();
        overdue = holder;
        String lines = suspects.stream()
                .map(waiter -> WaitingLine.join(waiter.claim.getId(), WaitingLine.SILENT))
                .collect(Collectors.joining());
        send(keys.transaction(), changes(null) + lines, response -> {
            for (Waiter waiter : suspects) {
                if (waiters.remove(waiter.claim.getId(), waiter)) {
                    waiter.listener.onFailure(
                            ApiException.of(
                                    ErrorReason.OVERLOADED,
                                    "the lock's holder has fallen silent; repeat the call with the same claim to keep its place"));
                }
            }
        });
    }

    /**
     * Sends a transaction that also updates the queue, whether or not its compares hold.
     *
     * @param lines the changes of the queue if the compares hold
     */
    private void send(TransactionRequest.Builder request, String lines, Consumer<TransactionResponse> then) {
        String otherwise = changes(null);
        request.addAllThenOperations(append(lines));
        if (request.getComparesCount() > 0) {
            request.addAllElseOperations(append(otherwise));
        }
        waiters.values().forEach(waiter -> waiter.isAnnounced = true);
        runAndRead(request, response -> {
            hasAppended = !(response.getSucceeded() ? lines : otherwise).isEmpty();
            then.accept(response);
        });
    }

    private List<TransactionOperation> append(String lines) {
        if (lines.isEmpty()) {
            return List.of();
        }
        var append = TransactionOperation.Append.newBuilder()
                .setKey(keys.queueKey())
                .setValue(ByteString.copyFromUtf8(lines));
        // A new key gets the table's default time to live.
        var persist = TransactionOperation.Persist.newBuilder().setKey(keys.queueKey());
        return List.of(
                TransactionOperation.newBuilder().setAppend(append).build(),
                TransactionOperation.newBuilder().setPersist(persist).build());
    }

    private void shorten(LockView known) {
        var history = ByteString.copyFromUtf8(known.line().shortest());
        var replace = history.isEmpty() ? LockKeys.delete(keys.queueKey()) : LockKeys.set(keys.queueKey(), history);
        runAndRead(ifQueueIsUnchanged(known).addThenOperations(replace), response -> hasAppended = false);
    }

    /** Runs the last transaction of a step, and reads the next view. */
    private void runAndRead(TransactionRequest.Builder request, Consumer<TransactionResponse> then) {
        var reads = List.of(LockKeys.get(keys.key()), LockKeys.get(keys.queueKey()));
        request.addAllThenOperations(reads);
        if (request.getComparesCount() > 0) {
            request.addAllElseOperations(reads);
        }
        waiters.values().forEach(waiter -> waiter.hasRead = true);
        run(request, response -> {
            then.accept(response);
            run(new LeaseRecord(keys).read(environment.recoveries()), meta -> onResponse(response, meta));
        });
    }

    private void run(TransactionRequest.Builder request, Consumer<TransactionResponse> then) {
        isBusy = true;
        environment.run(request.build(), then, this::fail);
    }

    // ---- responses ----------------------------------------------------------------------------------------------

    private void grant(Waiter waiter, long version) {
        if (waiters.remove(waiter.claim.getId(), waiter)) {
            granted = waiter.isTold ? waiter : null;
            waiter.listener.onAcquired(AcquireResponse.newBuilder()
                    .setAcquired(true)
                    .setToken(version)
                    .setIfHeld(keys.isHeldBy(waiter.claim))
                    .build());
        } else {
            abandonGrantOf(waiter);
        }
    }

    private void onResponse(TransactionResponse table, TransactionResponse meta) {
        long now = environment.nanos();
        LockView known;
        try {
            known = LockView.of(table, meta, view, now);
        } catch (ApiException notALock) {
            fail(notALock);
            return;
        }
        boolean isSameFirst =
                view != null && view.line().first().equals(known.line().first());
        view = known;
        if (!isSameFirst || known.line().first().isEmpty() || !isFree(known)) {
            idleReads = 0;
            idleReadNanos = now;
        } else if (now - idleReadNanos >= POLL_NANOS) {
            idleReads++;
            idleReadNanos = now;
        }
        for (Waiter waiter : List.copyOf(waiters.values())) {
            tell(waiter, known);
        }
        isBusy = false;
        proceed();
    }

    /**
     * A call does not time out while the lock is free. Otherwise clients that wait for less than the grace period would never
     * get past the waiter of a failed node.
     */
    private void tell(Waiter waiter, LockView known) {
        boolean isLate = environment.nanos() - waiter.begunNanos >= waiter.waitNanos;
        if (isLate && waiter.isAnnounced && !isFreeFor(known, waiter)) {
            waiters.remove(waiter.claim.getId());
            waiter.listener.onTimeout();
        } else if (!waiter.isTold && known.line().ownerOf(waiter.claim.getId()).isPresent()) {
            waiter.isTold = true;
            waiter.listener.onWaiting();
        }
    }

    /** The new owner leaves the places of the failed calls alone, so their clients can still take them over. */
    private void fail(ApiException error) {
        var failed = List.copyOf(waiters.values());
        waiters.clear();
        owner = environment.newOwner();
        view = null;
        idleReads = 0;
        for (Waiter waiter : failed) {
            // Its claim may have been written, and so have left the queue. The record keeps its turn.
            waiter.ownLease = 0;
            waiter.listener.onFailure(error);
        }
        isBusy = false;
        proceed();
    }
}
