package io.aitta.partition.transport;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.aitta.common.HeapShare;
import io.aitta.common.SizeLimits;
import java.util.ArrayDeque;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.atomic.AtomicLong;

/**
 * Limits the memory of the messages on one kind of {@link DataConnection}, for all nodes together. A message that is
 * larger than a limit is still admitted, and then uses up the whole limit. Thread-safe.
 */
final class ChannelMemory {
    /** An incoming message is charged twice its size: for the bytes that were read, and for their decoded copy. */
    private static final long COPIES = 2;

    private final long maxOfferedBytes;
    private final long heapBytes;
    private final AtomicLong offeredBytes = new AtomicLong();
    private final long maxIncomingBytes;

    @GuardedBy("this")
    private long incomingBytes;

    /** The sockets that wait for memory. They get it in this order, so that a large message is not starved. */
    @GuardedBy("this")
    private final ArrayDeque<Runnable> waiters = new ArrayDeque<>();

    private final Executor consumers;
    private volatile CompletableFuture<?> hold = CompletableFuture.completedFuture(null);

    /**
     * Accounts for the queued messages of {@link DataTransport#send}. They need no heap share of their own: the
     * requesting node has charged responses to its clients, and large log entries and broadcasts are already charged to
     * other shares of this node.
     */
    final SendQueues sent;

    ChannelMemory(long maxOfferedBytes, long maxIncomingBytes, long heapBytes, Executor consumers) {
        this.maxOfferedBytes = maxOfferedBytes;
        this.heapBytes = heapBytes;
        this.consumers = consumers;
        this.maxIncomingBytes = maxIncomingBytes;
        sent = new SendQueues(HeapShare.CLIENTS.bytesOf(heapBytes));
    }

    /** Whether more messages may be {@link DataTransport#offer offered}. */
    boolean acceptsOffers() {
        return offeredBytes.get() < maxOfferedBytes;
    }

    void addOffered(long deltaBytes) {
        offeredBytes.addAndGet(deltaBytes);
    }

    /** The size of the largest message that this node accepts, in bytes. A larger one closes the connection. */
    long maxMessageBytes() {
        return Math.min(HeapShare.CLIENTS.bytesOf(heapBytes), SizeLimits.ENTRY);
    }

    /** The memory of the messages that are being received, in bytes. */
    synchronized long incomingBytes() {
        return incomingBytes;
    }

    /**
     * Charges a message before it is read.
     *
     * @param waiter if the result is false, it is told when to try again, until {@link #stopWaiting}; must not block
     */
    synchronized boolean tryAcquire(long charge, Runnable waiter) {
        if (!waiters.contains(waiter)) {
            waiters.add(waiter);
        }
        if (waiters.peek() != waiter || incomingBytes + charge > maxIncomingBytes) {
            return false;
        }
        incomingBytes += charge;
        stopWaiting(waiter);
        return true;
    }

    synchronized void stopWaiting(Runnable waiter) {
        waiters.remove(waiter);
        freeAndWake(0);
    }

    private synchronized void freeAndWake(long charge) {
        incomingBytes -= charge;
        Optional.ofNullable(waiters.peek()).ifPresent(Runnable::run);
    }

    /**
     * Releases the charge for a received message. The release is a task on the executor that runs the message's
     * receiver, so it queues behind the receiver's work. While the receiver is busy, reading therefore stops, and TCP
     * slows down the sender instead of a mailbox growing.
     */
    void release(long charge) {
        hold.whenComplete((done, failed) -> consumers.execute(() -> freeAndWake(charge)));
    }

    /** Delays the release of the messages that are being delivered, and of later ones, until a future completes. */
    void holdUntil(CompletableFuture<?> done) {
        hold = done;
    }

    long chargeFor(int messageBytes) {
        return Math.min(COPIES * messageBytes, maxIncomingBytes);
    }
}
