package io.aitta.redis.port.push;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import com.google.protobuf.ByteString;
import io.aitta.api.MemoryBudget.Reservation;
import io.aitta.redis.commands.ReservedChannels;
import io.aitta.redis.port.resp.Output;
import io.aitta.redis.port.resp.ReplyWriter;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;
import java.util.function.BooleanSupplier;
import org.jspecify.annotations.Nullable;

/**
 * The invalidated keys that wait to be written to one connection, as a single message. If the client does not read and
 * too many keys accumulate, they are replaced by the message that invalidates everything. So a backlog of invalidations
 * stays small, and never causes a disconnect. Thread-safe.
 */
final class Invalidations {
    private static final int MAX_BYTES = 1 << 20;
    private static final int KEY_OVERHEAD_BYTES = 96;

    private final BooleanSupplier isSubscribed;

    @GuardedBy("this")
    private Reservation memory = Reservation.NONE;

    @GuardedBy("this")
    private Set<ByteString> keys = new LinkedHashSet<>();

    @GuardedBy("this")
    private boolean isEverything;
    /** Whether there is anything to send. Volatile, so that the connection can poll without taking the lock. */
    private volatile boolean isPending;

    /** @param isSubscribed whether the client has a subscription; asked on the connection's thread */
    Invalidations(BooleanSupplier isSubscribed) {
        this.isSubscribed = isSubscribed;
    }

    synchronized void chargeTo(Reservation reservation) {
        memory = reservation;
    }

    synchronized void add(ByteString key) {
        if (isEverything || keys.contains(key)) {
            return;
        }
        if (memory.bytes() + key.size() + KEY_OVERHEAD_BYTES > MAX_BYTES) {
            addEverything();
            return;
        }
        memory.add(key.size() + KEY_OVERHEAD_BYTES);
        // Copy the key, because it may be a view that keeps its whole log entry in memory.
        keys.add(ByteString.copyFrom(key.asReadOnlyByteBuffer()));
        isPending = true;
    }

    synchronized void addEverything() {
        clear();
        isEverything = true;
        isPending = true;
    }

    /** Removes all pending invalidations, and returns them as one message; null if there are none. */
    @Nullable
    Output poll() {
        return isPending ? take() : null;
    }

    private synchronized Output take() {
        Output content = isEverything ? ReplyWriter::nil : arrayOf(List.copyOf(keys));
        clear();
        return to -> {
            if (to.hasPushes()) {
                to.push(2);
                to.bulk("invalidate");
                content.write(to);
            } else if (isSubscribed.getAsBoolean()) {
                // A RESP2 client gets the message only in subscribed mode. Otherwise it would mistake it for a reply.
                to.push(3);
                to.bulk("message");
                to.bulk(ReservedChannels.INVALIDATIONS);
                content.write(to);
            }
        };
    }

    private static Output arrayOf(List<ByteString> keys) {
        return to -> {
            to.array(keys.size());
            keys.forEach(to::bulk);
        };
    }

    @GuardedBy("this")
    private void clear() {
        keys = new LinkedHashSet<>();
        memory.resize(0);
        isEverything = false;
        isPending = false;
    }

    /** Tells a RESP3 client that the receiver of its invalidations has disconnected. */
    static Output redirectBroken(long receiverId) {
        return to -> {
            if (to.hasPushes()) {
                to.push(2);
                to.bulk("tracking-redir-broken");
                to.integer(receiverId);
            }
        };
    }
}
