package io.aitta.platform.security;

import com.google.common.collect.LinkedHashMultimap;
import com.google.common.collect.SetMultimap;
import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.aitta.platform.config.FileDescriptorLimit;
import java.net.InetAddress;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.function.BooleanSupplier;
import java.util.function.IntSupplier;
import java.util.function.LongSupplier;
import org.apache.pekko.actor.ActorSystem;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Decides which connections a port keeps. Every listening socket has a gate, so the same rules hold on all ports:
 *
 * <ul>
 *   <li>A connection must complete its handshake in time. The time counts from the accept, whatever arrives meanwhile.
 *   <li>If the port is full, a new connection evicts the oldest unauthenticated connection of the address that has the
 *       most. So a flood evicts its own connections, and never an authenticated one.
 *   <li>A connection counts as authenticated only as long as its token is valid.
 *   <li>A connection is closed when its client certificate is no longer valid.
 *   <li>If the number of authenticated connections has a limit of its own, the users share that number equally.
 * </ul>
 *
 * <p>The port must call {@link #sweep} every second, or use {@link #sweepOn}. Thread-safe.
 */
public final class ConnectionGate {
    private static final Logger log = LoggerFactory.getLogger(ConnectionGate.class);

    public static final Duration HANDSHAKE_TIMEOUT = Duration.ofSeconds(10);

    /** The accept queue of a port for nodes. It holds the connections of 1,000 nodes that all connect at once. */
    public static final int BACKLOG_FOR_NODES = 4096;

    /** For nodes that this node does not know yet. With TLS, these connections take up to 14 MB of heap. */
    private static final int SPARE_FOR_NODES = 128;

    private static final long WARN_INTERVAL_NANOS = Duration.ofMinutes(1).toNanos();

    /** What the gate does to a connection. Called without the gate's lock; must not block. */
    @FunctionalInterface
    public interface Connection {
        /** Closes the connection without waiting for its peer. */
        void abort();

        /** The connection's token is no longer valid, so the connection counts as unauthenticated again. */
        default void revoked() {}
    }

    private final String port;
    private final IntSupplier capacity;
    private final int maxAuthenticated;
    private final long timeoutNanos;
    private final LongSupplier clockNanos;

    /** By address, in the order in which the connections became unauthenticated. */
    @GuardedBy("this")
    private final SetMultimap<InetAddress, Pass> unauthenticated = LinkedHashMultimap.create();

    /** By user, in the order in which the connections authenticated. */
    @GuardedBy("this")
    private final SetMultimap<String, Pass> authenticated = LinkedHashMultimap.create();

    @GuardedBy("this")
    private long lastId;

    @GuardedBy("this")
    private long warnedAtNanos;

    /**
     * @param port the port's name for the log, such as "HTTP"
     * @param maxAuthenticated how many of the connections may be authenticated. The rest is for health checks
     */
    public ConnectionGate(String port, int capacity, int maxAuthenticated, Duration timeout) {
        this(port, () -> capacity, maxAuthenticated, timeout, System::nanoTime);
    }

    ConnectionGate(String port, IntSupplier capacity, int maxAuthenticated, Duration timeout, LongSupplier clockNanos) {
        this.port = port;
        this.capacity = capacity;
        this.maxAuthenticated = maxAuthenticated;
        this.timeoutNanos = timeout.toNanos();
        this.clockNanos = clockNanos;
        warnedAtNanos = clockNanos.getAsLong() - WARN_INTERVAL_NANOS;
    }

    /**
     * The gate of a port for other nodes, whose connections close their {@link Pass} after the handshake. All nodes can
     * be in their handshakes at once. With a fixed capacity, the nodes of a large cluster would evict each other's
     * handshakes after a restart, and retry for ever.
     *
     * @param perNode the number of connections that one node opens to this port
     * @param nodes the number of nodes in the cluster; must not block
     */
    public static ConnectionGate forNodes(String port, int perNode, IntSupplier nodes) {
        int most = FileDescriptorLimit.forHandshakes();
        IntSupplier capacity = () -> Math.min(most, SPARE_FOR_NODES + perNode * nodes.getAsInt());
        return new ConnectionGate(port, capacity, 0, HANDSHAKE_TIMEOUT, System::nanoTime);
    }

    /** The port's name for the log. */
    public String port() {
        return port;
    }

    /** The number of connections that no new one can evict. */
    public synchronized int authenticated() {
        return authenticated.size();
    }

    public int maxAuthenticated() {
        return maxAuthenticated;
    }

    /** Admits a new connection. Returns empty if the port is full of authenticated connections. */
    public Optional<Pass> enter(InetAddress from, Connection connection) {
        int limit = capacity.getAsInt();
        Pass pass;
        Pass victim = null;
        boolean warns = false;
        synchronized (this) {
            long now = clockNanos.getAsLong();
            if (unauthenticated.size() + authenticated.size() >= limit) {
                if (unauthenticated.isEmpty()) {
                    return Optional.empty();
                }
                victim = first(largestGroup(unauthenticated));
                remove(victim);
                warns = now - warnedAtNanos >= WARN_INTERVAL_NANOS;
                warnedAtNanos = warns ? now : warnedAtNanos;
            }
            pass = new Pass(++lastId, from, connection, now + timeoutNanos);
            unauthenticated.put(from, pass);
        }
        if (victim != null) {
            victim.connection.abort();
            if (warns) {
                log.warn(
                        "The {} port is full, and closes the oldest unauthenticated connections. Most are from {}; if that"
                                + " is no client or node of yours, block it in the firewall",
                        port,
                        victim.from.getHostAddress());
            }
        }
        return Optional.of(pass);
    }

    /** Calls {@link #sweep} regularly, until the actor system terminates. */
    public void sweepOn(ActorSystem system) {
        system.scheduler()
                .scheduleWithFixedDelay(
                        Principal.RECHECK_INTERVAL, Principal.RECHECK_INTERVAL, this::sweep, system.dispatcher());
    }

    /** Aborts the connections whose handshakes are overdue or whose certificates are stale, and finds those whose tokens are no longer valid. */
    public void sweep() {
        var actions = new ArrayList<Runnable>();
        synchronized (this) {
            long now = clockNanos.getAsLong();
            for (var pass : List.copyOf(unauthenticated.values())) {
                if (pass.isInHandshake && now - pass.deadlineNanos >= 0 || pass.isStale.getAsBoolean()) {
                    remove(pass);
                    actions.add(pass.connection::abort);
                }
            }
            for (var pass : List.copyOf(authenticated.values())) {
                if (pass.isStale.getAsBoolean()) {
                    remove(pass);
                    actions.add(pass.connection::abort);
                } else if (!pass.isValid.getAsBoolean()) {
                    demote(pass);
                    actions.add(pass.connection::revoked);
                }
            }
        }
        actions.forEach(Runnable::run);
    }

    /** Among groups of the same size, returns the one whose first connection is the oldest. */
    private static Collection<Pass> largestGroup(SetMultimap<?, Pass> groups) {
        return groups.asMap().values().stream()
                .max(Comparator.<Collection<Pass>>comparingInt(Collection::size)
                        .thenComparingLong(group -> -first(group).id))
                .orElseThrow();
    }

    private static Pass first(Collection<Pass> group) {
        return group.iterator().next();
    }

    /** Returns false if the connection was closed already. */
    @GuardedBy("this")
    private boolean remove(Pass pass) {
        String user = pass.user;
        pass.user = null;
        return user == null ? unauthenticated.remove(pass.from, pass) : authenticated.remove(user, pass);
    }

    @GuardedBy("this")
    private void demote(Pass pass) {
        if (remove(pass)) {
            unauthenticated.put(pass.from, pass);
        }
    }

    private boolean promote(Pass pass, String user) {
        Pass victim = null;
        synchronized (this) {
            if (pass.user == null && authenticated.size() >= maxAuthenticated) {
                var largest = largestGroup(authenticated);
                if (largest.size() <= authenticated.get(user).size() + 1) {
                    return false;
                }
                victim = first(largest);
                remove(victim);
            }
            if (remove(pass)) {
                pass.user = user;
                authenticated.put(user, pass);
            }
        }
        if (victim != null) {
            victim.connection.abort();
        }
        return true;
    }

    /** The place of one connection. */
    public final class Pass implements AutoCloseable {
        private final long id;
        private final InetAddress from;
        private final Connection connection;

        private volatile boolean isInHandshake = true;
        private volatile long deadlineNanos;
        /** Null unless the connection is open and authenticated. Written under the gate's lock. */
        private volatile @Nullable String user;

        private volatile BooleanSupplier isValid = () -> true;
        private volatile BooleanSupplier isStale = () -> false;

        private Pass(long id, InetAddress from, Connection connection, long deadlineNanos) {
            this.id = id;
            this.from = from;
            this.connection = connection;
            this.deadlineNanos = deadlineNanos;
        }

        /** Closes the connection when its client certificate {@linkplain TlsConnection#isStale is stale}. */
        public void watch(TlsConnection tls) {
            isStale = tls::isStale;
        }

        /** Stops the timeout. Until the connection authenticates, it can still be evicted. */
        public void handshakeDone() {
            isInHandshake = false;
        }

        /**
         * Reports a request with a valid token. The latest request decides the status of a connection.
         *
         * @param isStillValid checks the token again; must be cheap, and take no lock
         * @return false if the user already has its share of the authenticated connections
         */
        public boolean authenticate(String name, BooleanSupplier isStillValid) {
            isInHandshake = false;
            isValid = isStillValid;
            return name.equals(user) || promote(this, name);
        }

        /** Reports that the client has logged out. The connection must authenticate again within the timeout. */
        public void restartHandshake() {
            synchronized (ConnectionGate.this) {
                deadlineNanos = clockNanos.getAsLong() + timeoutNanos;
                isInHandshake = true;
                demote(this);
            }
        }

        /** Frees the place. Idempotent. */
        @Override
        public void close() {
            synchronized (ConnectionGate.this) {
                remove(this);
            }
        }
    }
}
