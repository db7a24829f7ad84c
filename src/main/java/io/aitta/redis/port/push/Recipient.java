package io.aitta.redis.port.push;

import com.google.protobuf.ByteString;
import io.aitta.api.MemoryBudget.Account;
import io.aitta.api.MemoryBudget.Reservation;
import io.aitta.common.keys.KeyPrefixes;
import io.aitta.platform.security.Role;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/**
 * The part of a connection's state that concerns messages which the client gets without a request: its subscriptions,
 * its client-side caching, and its outbox. Only one thread at a time changes it; other threads may see slightly stale
 * values.
 */
public abstract class Recipient {
    public final long id;
    public final Outbox outbox;

    /** The state of CLIENT TRACKING; null unless client-side caching is on. */
    private volatile @Nullable Tracker tracker;

    private Reservation trackingMemory = Reservation.NONE;
    private Reservation subscriptionMemory = Reservation.NONE;
    private final List<Map<ByteString, Subscription>> subscriptions =
            List.of(new LinkedHashMap<>(), new LinkedHashMap<>(), new LinkedHashMap<>());

    /** @param address the client's address, for the log */
    protected Recipient(long id, String address) {
        this.id = id;
        this.outbox = new Outbox(address, new Invalidations(() -> subscriptionCount() > 0));
    }

    /** The name of the table that the client has selected. */
    public abstract String table();

    /** Checks a permission for a key or a channel, without an entry in the audit log. */
    public abstract boolean may(Role role, String anyTable, ByteString key);

    /** Checks a permission for a whole table, without an entry in the audit log. */
    public final boolean may(Role role, String anyTable) {
        return may(role, anyTable, ByteString.EMPTY);
    }

    /** The keys and channels of a table for which the client has a role; none if its token is no longer valid. */
    public abstract KeyPrefixes keys(Role role, String anyTable);

    /** Whether the connection is closed. */
    public abstract boolean isGone();

    /**
     * Called on the connection's thread, before the client's first command.
     *
     * @param account is charged for subscriptions, tracked keys and unwritten messages
     * @param wakeConnection makes the connection poll the outbox; any thread may call it
     */
    public void open(Account account, Runnable wakeConnection) {
        subscriptionMemory = account.reserve();
        trackingMemory = account.reserve();
        outbox.open(account, wakeConnection);
    }

    public @Nullable Tracker tracker() {
        return tracker;
    }

    public void setTracker(@Nullable Tracker tracker) {
        this.tracker = tracker;
    }

    Reservation trackingMemory() {
        return trackingMemory;
    }

    Reservation subscriptionMemory() {
        return subscriptionMemory;
    }

    public Map<ByteString, Subscription> subscriptions(Subscription.Kind kind) {
        return subscriptions.get(kind.ordinal());
    }

    public final int subscriptionCount() {
        int count = 0;
        for (var ofKind : subscriptions) {
            count += ofKind.size();
        }
        return count;
    }
}
