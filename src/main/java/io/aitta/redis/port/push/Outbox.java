package io.aitta.redis.port.push;

import com.google.protobuf.ByteString;
import io.aitta.api.MemoryBudget.Account;
import io.aitta.api.MemoryBudget.Reservation;
import io.aitta.redis.port.resp.Output;
import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.atomic.AtomicBoolean;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * What other threads send to a connection: published messages, the lines of MONITOR, and the request to disconnect. A
 * message is written after the replies to the commands that began before it arrived, as on a single-threaded server.
 * {@link Invalidations} are written at once, without waiting for replies.
 */
public final class Outbox {
    private static final Logger LOG = LoggerFactory.getLogger(Outbox.class);
    /**
     * The backlog at which a client is disconnected, as by default for subscribers in Redis. The memory budget may
     * disconnect it earlier.
     */
    private static final int MAX_BYTES = 32 << 20;

    private static final int MESSAGE_OVERHEAD_BYTES = 160;

    private record Message(Output content, int bytes, long afterCommands) {}

    private final String address;
    private final Queue<Message> messages = new ConcurrentLinkedQueue<>();
    private final Invalidations invalidations;
    private final AtomicBoolean isWakePending = new AtomicBoolean();
    private volatile Reservation memory = Reservation.NONE;
    private volatile Runnable wake = () -> {};
    private volatile boolean isDisconnected;

    // Only the connection's thread writes these.
    private volatile long commandsBegun;
    private long repliesWritten;

    Outbox(String address, Invalidations invalidations) {
        this.invalidations = invalidations;
        this.address = address;
    }

    /** @param bytes the size of the content */
    public void push(Output content, int bytes) {
        if (isDisconnected) {
            return;
        }
        var message = new Message(content, bytes + MESSAGE_OVERHEAD_BYTES, commandsBegun);
        memory.add(message.bytes());
        messages.add(message);
        if (memory.bytes() - message.bytes() > MAX_BYTES) {
            LOG.warn(
                    "Closing the Redis connection from {}: it has not read {} MiB of messages",
                    address,
                    MAX_BYTES >> 20);
            disconnect();
        } else {
            wakeOnce();
        }
    }

    void invalidate(ByteString key) {
        invalidations.add(key);
        wakeOnce();
    }

    void invalidateAll() {
        invalidations.addEverything();
        wakeOnce();
    }

    private void wakeOnce() {
        if (!isWakePending.getAndSet(true)) {
            wake.run();
        }
    }

    /** Makes the connection check whether the port is shutting down. */
    public void announceShutdown() {
        wake.run();
    }

    /** Closes the connection without waiting for its replies. */
    public void disconnect() {
        isDisconnected = true;
        messages.clear();
        wake.run();
    }

    // ---- for the connection's thread ----------------------------------------------------------------------------

    void open(Account account, Runnable wakeConnection) {
        invalidations.chargeTo(account.reserve());
        memory = account.reserve();
        wake = wakeConnection;
        memory.onRelease(messages::clear);
    }

    public boolean isDisconnected() {
        return isDisconnected;
    }

    @SuppressWarnings("NonAtomicVolatileUpdate") // Only the connection's thread writes.
    public void commandBegun() {
        commandsBegun++;
    }

    public void replyWritten() {
        repliesWritten++;
    }

    /**
     * Removes the next message; null if none may be written now.
     *
     * @param isBlocked whether the client is in a blocking command, in which case messages do not wait for its reply
     */
    public @Nullable Output poll(boolean isBlocked) {
        isWakePending.set(false);
        var invalidation = invalidations.poll();
        if (invalidation != null) {
            return invalidation;
        }
        var next = messages.peek();
        if (next == null || next.afterCommands() > repliesWritten && !isBlocked) {
            return null;
        }
        messages.poll();
        memory.add(-next.bytes());
        return next.content();
    }
}
