package io.aitta.api;

import com.google.common.collect.HashMultiset;
import com.google.errorprone.annotations.concurrent.GuardedBy;
import com.google.rpc.Code;
import io.aitta.common.HeapShare;
import io.aitta.proto.v1.ErrorReason;
import java.net.InetAddress;
import java.util.Comparator;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The heap budget shared by the clients of all ports ({@code aitta.limits.memory}). Each connection has an
 * {@link Account}, and charges what it holds to {@link Reservation}s of that account.
 *
 * <p>As the budget fills, pipelines slow down ({@link PipelineWindow}), and then single requests of large consumers are
 * rejected ({@link Reservation#admit}). A charge that exceeds the budget evicts the largest consumer: its connection is
 * closed. No connection ever waits for memory that another one holds, so a stalled client cannot block others. An evicted
 * connection frees its memory only when it closes. Until then, large consumers may overdraw the budget by at most a half.
 *
 * <p>Two totals are each limited to half of the budget: the memory of unauthenticated connections, and the fixed cost
 * of all connections. When either total exceeds that, only unauthenticated connections are evicted. Otherwise a flood
 * of small connections could fill the budget, and an ordinary client would be evicted as the largest consumer.
 * Conversely, unauthenticated connections may always use a sixteenth of the budget, so that clients cannot displace
 * health checks.
 *
 * <p>Thread-safe. A charge takes the lock of its account; only an eviction takes the lock of the budget.
 */
public final class MemoryBudget {
    private static final Logger LOG = LoggerFactory.getLogger(MemoryBudget.class);

    /**
     * The granularity with which unauthenticated connections are compared when one must be evicted: their memory is
     * rounded down to a multiple of this size. Among the largest, the oldest connection of the address with the most
     * connections is evicted. So a flood of connections from one address evicts its own connections, and not those of
     * other clients.
     */
    private static final int SIZE_CLASS_BYTES = 256 << 10;
    /**
     * The minimum memory of a connection that counts as a large consumer. A connection with one ordinary value in
     * transit stays below it.
     */
    private static final int MIN_LARGE_BYTES = 1 << 20;

    private static final Comparator<Usage> OLDEST_LAST = Comparator.comparingLong(usage -> -usage.account.id);
    private static final Comparator<Usage> BY_SIZE =
            Comparator.comparingLong(Usage::bytes).thenComparing(OLDEST_LAST);

    private final long limit;
    private final AtomicLong used = new AtomicLong();
    private final AtomicLong usedUnauthenticated = new AtomicLong();
    private final AtomicLong usedFixed = new AtomicLong();
    /** What the evicted accounts held whose owners have not closed them yet. It is not a part of {@link #used}. */
    private final AtomicLong unfreed = new AtomicLong();

    private final AtomicLong lastId = new AtomicLong();
    private final AtomicLong evictions = new AtomicLong();
    private final Set<Account> accounts = ConcurrentHashMap.newKeySet();
    private final LogLimiter evictionLog =
            new LogLimiter(5, count -> LOG.warn("{} more connections were closed for lack of memory", count));

    private record Usage(Account account, long bytes, boolean isAuthenticated) {}

    /**
     * @param limitBytes the budget; 0 selects {@link HeapShare#CLIENTS}. That share is only a quarter of the heap,
     *     because the garbage collector may need twice the size of a large value
     */
    public MemoryBudget(long limitBytes) {
        limit = limitBytes == 0 ? HeapShare.CLIENTS.bytes() : limitBytes;
    }

    /**
     * Opens an unauthenticated account, which the caller must close. It may be evicted already when this returns.
     *
     * @param name for the log, such as "the Redis connection from 10.0.0.7:50112"
     * @param fixedBytes what the connection costs while it is idle
     */
    public Account open(String name, int fixedBytes) {
        return open(name, InetAddress.getLoopbackAddress(), fixedBytes);
    }

    /** Like {@link #open(String, int)}, for a connection from this address. */
    public Account open(String name, InetAddress from, int fixedBytes) {
        var account = new Account(name, from, fixedBytes);
        usedFixed.addAndGet(fixedBytes);
        accounts.add(account);
        account.charge(fixedBytes);
        return account;
    }

    /** The budget in bytes. */
    public long limit() {
        return limit;
    }

    /** The bytes that are charged now. */
    public long used() {
        return used.get();
    }

    /** The number of accounts evicted since startup. */
    public long evictions() {
        return evictions.get();
    }

    private boolean isCrowded() {
        return usedUnauthenticated.get() > limit / 2 || usedFixed.get() > limit / 2;
    }

    private void enforce(Account charged) {
        if (used.get() > limit || isCrowded()) {
            evictUntilWithinLimits(charged);
        }
        if (used.get() + unfreed.get() > limit + limit / 2 && charged.bytes > largeBytes()) {
            evict(charged.usage());
        }
    }

    private long largeBytes() {
        return Math.max(limit / 16, MIN_LARGE_BYTES);
    }

    private synchronized void evictUntilWithinLimits(Account charged) {
        for (var victim = victim(charged); victim.isPresent(); victim = victim(charged)) {
            evict(victim.get());
        }
    }

    private Optional<Usage> victim(Account charged) {
        if (isCrowded()) {
            // If only the fixed costs are too high, it would not help to evict a connection that has none.
            boolean isTooMuch = usedUnauthenticated.get() > limit / 2;
            var unauthenticated = unauthenticatedVictim(account -> isTooMuch || account.fixedBytes > 0);
            if (unauthenticated.isPresent()) {
                return unauthenticated;
            }
        }
        if (used.get() <= limit) {
            return Optional.empty();
        }
        // Among large consumers of similar size, evict the one that is allocating right now. Any other connection would
        // free its memory only when it is next scheduled, and allocation could continue until then.
        Usage own = charged.usage();
        return accounts.stream()
                .map(Account::usage)
                .filter(usage -> usage.isAuthenticated || usedUnauthenticated.get() > limit / 16)
                .max(BY_SIZE)
                .map(largest -> own.bytes > Math.max(largeBytes(), largest.bytes / 2) ? own : largest)
                .flatMap(chosen -> chosen.isAuthenticated || chosen.bytes >= SIZE_CLASS_BYTES
                        ? Optional.of(chosen)
                        : unauthenticatedVictim(account -> true));
    }

    private Optional<Usage> unauthenticatedVictim(Predicate<Account> isCandidate) {
        var candidates = accounts.stream()
                .filter(isCandidate)
                .map(Account::usage)
                .filter(usage -> !usage.isAuthenticated)
                .toList();
        var addresses = HashMultiset.<InetAddress>create();
        candidates.forEach(usage -> addresses.add(usage.account.from));
        return candidates.stream()
                .max(Comparator.<Usage>comparingLong(usage -> usage.bytes / SIZE_CLASS_BYTES)
                        .thenComparingInt(usage -> addresses.count(usage.account.from))
                        .thenComparing(OLDEST_LAST));
    }

    private void evict(Usage victim) {
        if (!victim.account.release(true)) {
            return;
        }
        evictions.incrementAndGet();
        if (evictionLog.tryAcquire()) {
            LOG.warn(
                    "Closing {}, which holds {} KiB{}: clients have used up aitta.limits.memory ({} KiB). Make the client"
                            + " read its responses, send less at a time or open fewer connections, or enlarge the heap",
                    victim.account.name,
                    victim.bytes >> 10,
                    victim.isAuthenticated ? "" : " and has sent no authorized request",
                    limit >> 10);
        }
        victim.account.evicted.complete(exhausted());
    }

    private ApiException exhausted() {
        return ApiException.of(
                        ErrorReason.OVERLOADED,
                        "this node has reached aitta.limits.memory = " + limit + " bytes, and this connection is among"
                                + " the largest consumers; read responses sooner, or send less at a time")
                .with("limit", "aitta.limits.memory");
    }

    /**
     * The error for a request whose client has disconnected. It is CANCELLED, so that it is neither logged as a warning
     * nor counted as a failure of the node.
     */
    private static ApiException disconnected() {
        return new ApiException(
                Code.CANCELLED,
                ErrorReason.CONNECTION_LOST,
                "the client has disconnected",
                Optional.empty(),
                0,
                Map.of());
    }

    /** The memory of one connection. */
    public final class Account implements AutoCloseable {
        private final long id = lastId.incrementAndGet();
        private final String name;
        private final InetAddress from;
        private final int fixedBytes;
        private final CompletableFuture<ApiException> evicted = new CompletableFuture<>();
        private final Map<Reservation, Runnable> releaseActions = new ConcurrentHashMap<>(1);

        // Written under the lock of this account.
        private volatile long bytes;
        private volatile boolean isAuthenticated;
        private volatile boolean isClosed;
        private volatile boolean isEvicted;

        @GuardedBy("this")
        private long unfreedBytes;

        private Account(String name, InetAddress from, int fixedBytes) {
            this.name = name;
            this.from = from;
            this.fixedBytes = fixedBytes;
        }

        /** Returns a new, empty reservation. */
        public Reservation reserve() {
            return new Reservation(this);
        }

        /** Reports that the client has passed authentication, or has sent a valid request to a node without tokens. */
        public void authenticated() {
            setAuthenticated(true);
        }

        /** Reports that the client has logged out, or that its token is no longer valid. */
        public void unauthenticated() {
            setAuthenticated(false);
        }

        private void setAuthenticated(boolean isNow) {
            if (isAuthenticated == isNow) {
                return;
            }
            synchronized (this) {
                if (isAuthenticated != isNow && !isClosed) {
                    usedUnauthenticated.addAndGet(isNow ? -bytes : bytes);
                    isAuthenticated = isNow;
                }
            }
        }

        public boolean isAuthenticated() {
            return isAuthenticated;
        }

        /**
         * Completes with the error for the client if this account is evicted. The owner must then drop what it holds
         * promptly, and close the account. Dependent actions must neither block nor charge.
         */
        public CompletionStage<ApiException> evicted() {
            return evicted;
        }

        /** Whether the account was closed or evicted, so that no more work should start for it. */
        public boolean isClosed() {
            return isClosed;
        }

        /** Releases all reservations. Idempotent. */
        @Override
        public void close() {
            release(false);
            synchronized (this) {
                unfreed.addAndGet(-unfreedBytes);
                unfreedBytes = 0;
            }
        }

        private boolean release(boolean isEviction) {
            synchronized (this) {
                if (isClosed) {
                    return false;
                }
                unfreedBytes = isEviction ? bytes : 0;
                unfreed.addAndGet(unfreedBytes);
                count(-bytes);
                isEvicted = isEviction;
                isClosed = true;
                usedFixed.addAndGet(-fixedBytes);
                accounts.remove(this);
            }
            releaseActions.keySet().forEach(this::runReleaseAction);
            return true;
        }

        private void runReleaseAction(Reservation of) {
            Runnable action = releaseActions.remove(of);
            if (action != null) {
                action.run();
            }
        }

        private void charge(long delta) {
            synchronized (this) {
                if (isClosed) {
                    return;
                }
                count(delta);
            }
            if (delta > 0) {
                enforce(this);
            }
        }

        @SuppressWarnings("NonAtomicVolatileUpdate") // The callers hold the lock of this account.
        private void count(long delta) {
            bytes += delta;
            used.addAndGet(delta);
            if (!isAuthenticated) {
                usedUnauthenticated.addAndGet(delta);
            }
        }

        private Usage usage() {
            return new Usage(this, bytes, isAuthenticated);
        }

        private boolean isAboveItsShare(long moreBytes) {
            return bytes > limit / 16 && used.get() + moreBytes > limit / 4 * 3;
        }

        private ApiException exhausted() {
            return MemoryBudget.this.exhausted();
        }
    }

    /** The bytes that one request, stream or buffer has charged to an account. Charges after closing are ignored. */
    public static final class Reservation implements AutoCloseable {
        /** For work that is not charged to a client connection. */
        public static final Reservation NONE = new Reservation(null);

        private final @Nullable Account account;

        @GuardedBy("this")
        private long bytes;

        @GuardedBy("this")
        private boolean isClosed;

        @GuardedBy("this")
        private boolean hasReleaseAction;

        private Reservation(@Nullable Account account) {
            this.account = account;
            this.isClosed = account == null;
        }

        /**
         * Charges a new request. A large consumer is rejected before the budget is full, so that it can retry on the
         * same connection.
         *
         * @throws ApiException OVERLOADED if the request is rejected; otherwise as {@link #require}
         */
        public void admit(long moreBytes) {
            if (account != null && account.isAboveItsShare(moreBytes)) {
                throw account.exhausted();
            }
            require(moreBytes);
        }

        /**
         * Charges memory that the caller is about to allocate or to keep.
         *
         * @throws ApiException as {@link #requireOpen}. This charge itself may evict the account
         */
        public void require(long moreBytes) {
            add(moreBytes);
            requireOpen();
        }

        /** @throws ApiException OVERLOADED if the account was evicted; CONNECTION_LOST if its owner has closed it */
        public void requireOpen() {
            if (account != null && account.isClosed()) {
                throw account.isEvicted ? account.exhausted() : disconnected();
            }
        }

        /** Charges bytes, or releases them if {@code delta} is negative. */
        public synchronized void add(long delta) {
            if (account != null && !isClosed && delta != 0) {
                bytes += delta;
                account.charge(delta);
            }
        }

        /** Sets the size of this reservation, charging or releasing the difference. */
        public synchronized void resize(long totalBytes) {
            add(totalBytes - bytes);
        }

        public synchronized long bytes() {
            return bytes;
        }

        /**
         * Sets the callback that drops the charged data when this reservation or its account is closed, replacing any
         * previous one. A request waiting for a replica needs this, because it stays reachable after its client
         * disconnects.
         *
         * @param action runs on any thread; must neither block nor charge
         */
        public synchronized void onRelease(Runnable action) {
            if (account != null) {
                hasReleaseAction = true;
                account.releaseActions.put(this, action);
                if (isClosed || account.isClosed()) {
                    account.runReleaseAction(this);
                }
            }
        }

        /** Releases all bytes. Idempotent. */
        @Override
        public synchronized void close() {
            if (!isClosed) {
                resize(0);
                isClosed = true;
                // Skip the map lookup if possible: it takes the identity hash of this object while it is locked, which
                // makes the JVM inflate its monitor.
                if (account != null && hasReleaseAction) {
                    account.runReleaseAction(this);
                }
            }
        }
    }
}
