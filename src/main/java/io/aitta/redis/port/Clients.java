package io.aitta.redis.port;

import java.time.Duration;
import java.util.Collection;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentSkipListMap;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.atomic.AtomicLong;
import org.jspecify.annotations.Nullable;

/**
 * The clients that are connected to this node's Redis port. Thread-safe; names and other properties of a client may be
 * slightly stale.
 */
public final class Clients {
    private final int limit;
    private final long startedNanos = System.nanoTime();
    /**
     * The last client id that was assigned. It starts at a random value, so that an id from another node or from before
     * a restart matches no client here. Otherwise, behind a load balancer, CLIENT TRACKING REDIRECT could send
     * invalidations to the wrong client. Ids stay below 2^53, so that JavaScript numbers can hold them.
     */
    private final AtomicLong lastId = new AtomicLong(ThreadLocalRandom.current().nextLong(1L << 48));

    private final Map<Long, Client> connected = new ConcurrentSkipListMap<>();

    /** Completes when the last client has disconnected during shutdown; null until {@link #allGone()} is called. */
    private volatile @Nullable CompletableFuture<Void> allGone;

    /** @param limit the maximum number of connected clients */
    public Clients(int limit) {
        this.limit = limit;
    }

    public int limit() {
        return limit;
    }

    public Client connect(String address, String localAddress, boolean isExternal, boolean isOnSentinelPort) {
        var client = new Client(lastId.incrementAndGet(), address, localAddress, isExternal, isOnSentinelPort);
        connected.put(client.id, client);
        return client;
    }

    /** The connected client with this id; null if there is none. */
    public @Nullable Client find(long id) {
        return connected.get(id);
    }

    void gone(Client client) {
        client.isGone = true;
        connected.remove(client.id);
        if (connected.isEmpty() && allGone != null) {
            allGone.complete(null);
        }
    }

    /**
     * Completes when no client is connected any more. Call this once, after the port has stopped accepting connections.
     */
    public CompletableFuture<Void> allGone() {
        var gone = new CompletableFuture<Void>();
        allGone = gone;
        if (connected.isEmpty()) {
            gone.complete(null);
        }
        return gone;
    }

    /** Whether the port is shutting down, which begins with the call of {@link #allGone()}. */
    boolean isShuttingDown() {
        return allGone != null;
    }

    public Collection<Client> all() {
        return connected.values();
    }

    public int count() {
        return connected.size();
    }

    public Duration uptime() {
        return Duration.ofNanos(System.nanoTime() - startedNanos);
    }
}
