package io.aitta.partition.transport;

import io.aitta.common.HeapShare;
import io.aitta.common.SizeLimits;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;

/**
 * Limits the memory of the messages on one kind of {@link DataConnection}, for all nodes together. A message that is
 * larger than a limit is still admitted, and then uses up the whole limit. Thread-safe.
 */
final class ChannelMemory {
    /** An incoming message is charged twice its size: for the bytes that were read, and for their decoded copy. */
    private static final int COPIES = 2;

    private final long maxOfferedBytes;
    private final long heapBytes;
    private final AtomicLong offeredBytes = new AtomicLong();
    private final int maxIncomingBytes;
    private final Semaphore incomingBytes;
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
        this.maxIncomingBytes = (int) Math.min(maxIncomingBytes, 1 << 30);
        incomingBytes = new Semaphore(this.maxIncomingBytes, true);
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
    long incomingBytes() {
        return (long) maxIncomingBytes - incomingBytes.availablePermits();
    }

    /** Charges a message before it is read. Returns false if the memory has not become free in time. */
    boolean tryAcquire(int messageBytes, long timeoutMillis) throws InterruptedException {
        return incomingBytes.tryAcquire(charge(messageBytes), timeoutMillis, TimeUnit.MILLISECONDS);
    }

    /**
     * Releases the charge for a received message. The release is a task on the executor that runs the message's
     * receiver, so it queues behind the receiver's work. While the receiver is busy, reading therefore stops, and TCP
     * slows down the sender instead of a mailbox growing.
     */
    void release(int messageBytes) {
        hold.whenComplete((done, failed) -> consumers.execute(() -> incomingBytes.release(charge(messageBytes))));
    }

    /** Delays the release of the messages that are being delivered, and of later ones, until a future completes. */
    void holdUntil(CompletableFuture<?> done) {
        hold = done;
    }

    private int charge(int messageBytes) {
        return Math.min(COPIES * messageBytes, maxIncomingBytes);
    }
}
