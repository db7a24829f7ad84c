package io.aitta.api.redis;

import java.util.Collection;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentSkipListMap;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.atomic.AtomicLong;

/**
 * The clients that are connected to this node's Redis port. Thread-safe; names and other properties of a client may be
 * slightly stale.
 */
final class Clients {
    private final int limit;
    private final long sinceMillis = System.currentTimeMillis();
    /**
     * Random, so that an id from another node or from before a restart names no client here: behind a load balancer,
     * REDIRECT would send invalidations to the wrong one. Ids stay below 2^53, for JavaScript.
     */
    private final AtomicLong lastId = new AtomicLong(ThreadLocalRandom.current().nextLong(1L << 48));

    private final Map<Long, Client> connected = new ConcurrentSkipListMap<>();

    /** Null until {@link #allGone()} is called. */
    private volatile CompletableFuture<Void> allGone;

    /** @param limit the maximum number of connected clients */
    Clients(int limit) {
        this.limit = limit;
    }

    int limit() {
        return limit;
    }

    /** Only the event loop that accepts connections may call this. */
    boolean hasCapacity() {
        return connected.size() < limit;
    }

    Client connect(String address, String localAddress, boolean isExternal, boolean isOnSentinelPort) {
        var client = new Client(lastId.incrementAndGet(), address, localAddress, isExternal, isOnSentinelPort);
        connected.put(client.id, client);
        return client;
    }

    /** Null if there is none. */
    Client find(long id) {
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
    CompletableFuture<Void> allGone() {
        var gone = new CompletableFuture<Void>();
        allGone = gone;
        if (connected.isEmpty()) {
            gone.complete(null);
        }
        return gone;
    }

    /** Whether {@link #allGone} was called. */
    boolean isShuttingDown() {
        return allGone != null;
    }

    Collection<Client> all() {
        return connected.values();
    }

    int count() {
        return connected.size();
    }

    long sinceMillis() {
        return sinceMillis;
    }
}
