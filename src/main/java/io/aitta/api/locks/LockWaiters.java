package io.aitta.api.locks;

import static java.util.concurrent.TimeUnit.MILLISECONDS;
import static java.util.concurrent.TimeUnit.SECONDS;

import com.google.protobuf.ByteString;
import io.aitta.api.ApiException;
import io.aitta.proto.v1.AcquireResponse;
import io.aitta.proto.v1.Claim;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.ResponseHeader;
import io.aitta.proto.v1.TransactionOperation;
import io.aitta.proto.v1.TransactionRequest;
import io.aitta.proto.v1.TransactionResponse;
import io.aitta.proto.v1.TransactionResult;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Queue;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * The calls that wait for one lock on one node. They share one transaction at a time, and one wait for the next change of the
 * lock's key. Each transaction ends by reading both keys of the lock, and the next step follows from that {@link View} alone. So a
 * missed change only delays a step, and only the node of the first waiter writes when the lock becomes free.
 *
 * <p>Nothing is retried here. If a transaction fails, all calls fail, and their clients repeat them with the same claims. The waiters
 * stay in the queue meanwhile. If the first waiter does not take a free lock, the others remove all waiters of its owner.
 *
 * <p>Deterministic, and not thread-safe: all methods and callbacks must run one after the other.
 */
public final class LockWaiters {
    /** How often a free lock is read while another node's waiter is first. */
    static final long POLL_NANOS = MILLISECONDS.toNanos(100);

    /**
     * After this many such reads, that node counts as failed. Reads are counted instead of time, because nobody can take the lock
     * while the partition elects a primary.
     */
    static final int GRACE_READS = 30;

    /** A held lock is read at least this often, so that a node that cannot reach the partition fails its calls. */
    static final long RECHECK_NANOS = SECONDS.toNanos(5);

    /** The lease of the waiters: the queue expires unless a node with waiters renews it. */
    private static final long QUEUE_MILLIS = 60_000;

    /** The table, the clock and the timer. Callbacks must not run before their method has returned. */
    public interface Environment {
        /** A monotonic clock. */
        long nanos();

        /** A short random word, without spaces. */
        String newOwner();

        void run(TransactionRequest request, Consumer<TransactionResponse> then, Consumer<ApiException> onFailure);

        /**
         * Calls back once: when the lock's key may have changed since a response, or else after the delay.
         *
         * @return cancels the wait. The callback may still come
         */
        Runnable awaitChange(ResponseHeader since, long delayNanos, Runnable then);
    }

    /** Gets the responses of one call. */
    public interface Listener {
        /** The call has its place in the queue. */
        void onWaiting();

        void onAcquired(AcquireResponse response);

        void onTimeout();

        void onFailure(ApiException error);
    }

    /** One call. */
    public static final class Waiter {
        private final Claim claim;
        private final long waitNanos;
        private final Listener listener;
        private long begunNanos;
        /** Whether a transaction has been sent since the call began. */
        private boolean isAnnounced;

        private boolean isTold;
        /** The version of a grant that no other call of the same client can know; 0 if there is none. */
        private long ownGrant;

        /** @param waitNanos {@link Long#MAX_VALUE} for no limit */
        public Waiter(Claim claim, long waitNanos, Listener listener) {
            this.claim = claim;
            this.waitNanos = waitNanos;
            this.listener = listener;
        }
    }

    /**
     * Both keys, as a transaction has left them.
     *
     * @param freeAtNanos when the holder's lease is over, if the key keeps this version
     */
    private record View(
            ResponseHeader header,
            TransactionResult holder,
            Optional<Claim> claim,
            long freeAtNanos,
            TransactionResult queue,
            WaitingLine line) {}

    private final LockKeys keys;
    private final Environment environment;
    /** By the ids of their claims, in the order of arrival. */
    private final Map<String, Waiter> waiters = new LinkedHashMap<>();
    /** The versions of the grants that their calls did not deliver. */
    private final Queue<Long> abandoned = new ArrayDeque<>();

    private String owner;
    /** Null before the first response, and after a failure. */
    private @Nullable View view;

    private boolean isBusy;
    /** Cancels the current wait for a change; null if there is none. */
    private @Nullable Runnable sleep;
    /** Counts the waits, to ignore the callback of a cancelled one. */
    private int sleeps;
    /** How many views in a row have shown a free lock and the same first waiter. */
    private int idleReads;
    /** Only the node that has appended last shortens the queue, and only tries once. */
    private boolean hasAppended;

    public LockWaiters(LockKeys keys, Environment environment) {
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
        if (waiter.ownGrant != 0) {
            abandoned.add(waiter.ownGrant);
            waiter.ownGrant = 0;
        }
    }

    // ---- the next step ------------------------------------------------------------------------------------------

    private void proceed() {
        if (isBusy) {
            return;
        }
        wakeUp();
        Long grant = abandoned.poll();
        View known = view;
        if (grant != null) {
            // By its version, and not by its claim: another call of the client may have taken the claim over and
            // delivered it.
            var release = keys.transaction()
                    .addCompares(LockKeys.hasVersion(keys.key(), grant))
                    .addThenOperations(LockKeys.delete(keys.key()));
            send(release, null, "");
        } else if (known != null) {
            proceedFrom(known);
        } else if (!waiters.isEmpty()) {
            var ifUncontended = keys.transaction()
                    .addCompares(LockKeys.hasVersion(keys.key(), 0))
                    .addCompares(LockKeys.hasVersion(keys.queueKey(), 0));
            send(ifUncontended, waiters.values().iterator().next(), "");
        }
    }

    private void proceedFrom(View known) {
        Waiter next = nextHolder(known);
        if (next != null) {
            var ifUnchanged =
                    keys.transaction().addCompares(LockKeys.hasVersion(keys.key(), known.holder.getVersion()));
            // The versions of a table that was dropped and created again repeat.
            known.claim.ifPresent(claim -> ifUnchanged.addCompares(keys.isHeldBy(claim)));
            send(ifUnchanged, next, "");
        } else if (idleReads >= GRACE_READS) {
            idleReads = 0;
            String failed = known.line.first().flatMap(known.line::ownerOf).orElseThrow();
            send(keys.transaction(), null, WaitingLine.leave(WaitingLine.ANY, failed));
        } else if (!changes(null).isEmpty() || needsRenewal(known) || hasUnannounced()) {
            send(keys.transaction(), null, "");
        } else if (hasAppended && known.queue.getExisted() && known.line.isWorthShortening()) {
            shorten(known);
        } else if (!waiters.isEmpty()) {
            int number = sleeps;
            sleep = environment.awaitChange(known.header, delayNanos(known), () -> {
                if (number == sleeps) {
                    wakeUp();
                    send(keys.transaction(), null, "");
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
    private @Nullable Waiter nextHolder(View known) {
        // A claim that holds the lock already has lost a response. Writing it again gives it a new lease and a new
        // token.
        Waiter holding = known.claim.map(claim -> waiters.get(claim.getId())).orElse(null);
        if (holding != null && isHeldBy(known, holding)) {
            return holding;
        } else if (!isFree(known) || waiters.isEmpty()) {
            return null;
        }
        Optional<String> first = known.line.first();
        return first.isPresent()
                ? waiters.get(first.get())
                : waiters.values().iterator().next();
    }

    private static boolean isHeldBy(@Nullable View known, Waiter waiter) {
        return known != null && known.claim.equals(Optional.of(waiter.claim));
    }

    private boolean isFree(View known) {
        return environment.nanos() - known.freeAtNanos >= 0;
    }

    private boolean hasUnannounced() {
        return waiters.values().stream().anyMatch(waiter -> !waiter.isAnnounced);
    }

    private boolean needsRenewal(View known) {
        return !waiters.isEmpty() && known.queue.getExisted() && known.queue.getRemainingMillis() < QUEUE_MILLIS / 2;
    }

    private long delayNanos(View known) {
        if (isFree(known)) {
            return POLL_NANOS;
        }
        long now = environment.nanos();
        long delay = Math.min(RECHECK_NANOS, known.freeAtNanos - now);
        for (Waiter waiter : waiters.values()) {
            delay = Math.min(delay, waiter.waitNanos - (now - waiter.begunNanos));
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
        WaitingLine line = view == null ? new WaitingLine("") : view.line;
        var lines = new StringBuilder();
        line.idsOf(owner).stream()
                .filter(id -> !waiters.containsKey(id))
                .forEach(id -> lines.append(WaitingLine.leave(id, owner)));
        waiters.forEach((id, waiter) -> {
            boolean isQueued = line.ownerOf(id).isPresent();
            if (waiter == holder) {
                lines.append(isQueued ? WaitingLine.leave(id, WaitingLine.ANY) : "");
            } else if (waiter.waitNanos > 0 && !(isQueued && waiter.isAnnounced)) {
                lines.append(WaitingLine.join(id, owner));
            }
        });
        return lines.toString();
    }

    /**
     * Sends a transaction that also updates the queue, whether or not its compares hold.
     *
     * @param holder gets the lock if the compares hold; null if nobody does
     * @param moreLines further changes of the queue
     */
    private void send(TransactionRequest.Builder request, @Nullable Waiter holder, String moreLines) {
        if (holder != null) {
            request.addThenOperations(keys.write(holder.claim));
        }
        String ifSucceeded = moreLines + changes(holder);
        String otherwise = moreLines + changes(null);
        request.addAllThenOperations(append(ifSucceeded));
        if (request.getComparesCount() > 0) {
            request.addAllElseOperations(append(otherwise));
        }
        waiters.values().forEach(waiter -> waiter.isAnnounced = true);
        boolean isTakeover = holder != null && isHeldBy(view, holder);
        run(request, response -> {
            hasAppended = !(response.getSucceeded() ? ifSucceeded : otherwise).isEmpty();
            if (holder != null && response.getSucceeded()) {
                grant(holder, response.getVersion(), isTakeover);
            }
        });
    }

    private List<TransactionOperation> append(String lines) {
        var operations = new ArrayList<TransactionOperation>();
        if (!lines.isEmpty()) {
            var append = TransactionOperation.Append.newBuilder()
                    .setKey(keys.queueKey())
                    .setValue(ByteString.copyFromUtf8(lines));
            operations.add(TransactionOperation.newBuilder().setAppend(append).build());
        }
        View known = view;
        if (known != null && known.queue.getExisted() ? needsRenewal(known) : !lines.isEmpty()) {
            var expire = TransactionOperation.Expire.newBuilder()
                    .setKey(keys.queueKey())
                    .setTimeToLiveMillis(QUEUE_MILLIS);
            operations.add(TransactionOperation.newBuilder().setExpire(expire).build());
        }
        return operations;
    }

    private void shorten(View known) {
        String history = known.line.shortest();
        var set = TransactionOperation.Set.newBuilder()
                .setKey(keys.queueKey())
                .setValue(ByteString.copyFromUtf8(history))
                .setTimeToLiveMillis(QUEUE_MILLIS);
        var ifUnchanged = keys.transaction()
                .addCompares(LockKeys.hasVersion(keys.queueKey(), known.queue.getVersion()))
                .addThenOperations(
                        history.isEmpty()
                                ? LockKeys.delete(keys.queueKey())
                                : TransactionOperation.newBuilder().setSet(set).build());
        run(ifUnchanged, response -> hasAppended = false);
    }

    private void run(TransactionRequest.Builder request, Consumer<TransactionResponse> then) {
        var reads = List.of(LockKeys.get(keys.key()), LockKeys.get(keys.queueKey()));
        request.addAllThenOperations(reads);
        if (request.getComparesCount() > 0) {
            request.addAllElseOperations(reads);
        }
        isBusy = true;
        environment.run(
                request.build(),
                response -> {
                    then.accept(response);
                    onResponse(response);
                },
                this::fail);
    }

    // ---- responses ----------------------------------------------------------------------------------------------

    /**
     * @param isTakeover whether the claim had the lock before. Another call may then have delivered that grant to the client, so
     *     this call must not release the lock if it is cancelled
     */
    private void grant(Waiter waiter, long version, boolean isTakeover) {
        waiter.ownGrant = isTakeover ? 0 : version;
        if (waiters.remove(waiter.claim.getId(), waiter)) {
            waiter.listener.onAcquired(AcquireResponse.newBuilder()
                    .setAcquired(true)
                    .setToken(version)
                    .setIfHeld(keys.isHeldBy(waiter.claim))
                    .build());
        } else {
            abandonGrantOf(waiter);
        }
    }

    private void onResponse(TransactionResponse response) {
        View known;
        try {
            known = viewOf(response);
        } catch (ApiException notALock) {
            fail(notALock);
            return;
        }
        boolean isSameFirst = view != null && view.line.first().equals(known.line.first());
        view = known;
        boolean isIdle = isFree(known) && known.line.first().isPresent() && !waiters.isEmpty();
        idleReads = isIdle && isSameFirst ? idleReads + 1 : 0;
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
    private void tell(Waiter waiter, View known) {
        boolean isLate = environment.nanos() - waiter.begunNanos >= waiter.waitNanos;
        if (isLate && waiter.isAnnounced && !isFree(known) && !isHeldBy(known, waiter)) {
            waiters.remove(waiter.claim.getId());
            waiter.listener.onTimeout();
        } else if (!waiter.isTold && known.line.ownerOf(waiter.claim.getId()).isPresent()) {
            waiter.isTold = true;
            waiter.listener.onWaiting();
        }
    }

    private View viewOf(TransactionResponse response) {
        TransactionResult holder = response.getResults(response.getResultsCount() - 2);
        TransactionResult queue = response.getResults(response.getResultsCount() - 1);
        Optional<Claim> claim =
                holder.getExisted() ? Optional.of(LockKeys.claimIn(holder.getValue())) : Optional.empty();
        View before = view;
        // The lease counts from this response, which is later than the time at which the holder has sent its write.
        long freeAtNanos =
                before != null && before.holder.getVersion() == holder.getVersion() && before.claim.equals(claim)
                        ? before.freeAtNanos
                        : environment.nanos()
                                + MILLISECONDS.toNanos(
                                        claim.map(Claim::getLeaseMillis).orElse(0L));
        return new View(
                response.getHeader(),
                holder,
                claim,
                freeAtNanos,
                queue,
                new WaitingLine(queue.getValue().toStringUtf8()));
    }

    /** The new owner leaves the places of the failed calls alone, so their clients can still take them over. */
    private void fail(ApiException error) {
        var failed = List.copyOf(waiters.values());
        waiters.clear();
        owner = environment.newOwner();
        view = null;
        idleReads = 0;
        failed.forEach(waiter -> waiter.listener.onFailure(error));
        isBusy = false;
        proceed();
    }
}
