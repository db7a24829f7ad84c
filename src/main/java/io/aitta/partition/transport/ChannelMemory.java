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
 * larger than a limit passes alone. Thread-safe.
 */
final class ChannelMemory {
    /** The bytes that were read, and their copy in the decoded message. */
    private static final int COPIES = 2;

    private final long maxOfferedBytes;
    private final long heapBytes;
    private final AtomicLong offeredBytes = new AtomicLong();
    private final int maxIncomingBytes;
    private final Semaphore incomingBytes;
    private final Executor consumers;
    private volatile CompletableFuture<?> hold = CompletableFuture.completedFuture(null);

    /**
     * The messages that were {@link DataTransport#send sent} and wait. They need no share of their own: the requesting node has
     * charged responses to its clients, and large entries and broadcasts are in this node's shares for them.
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

    /** A larger message cannot be received. */
    long maxMessageBytes() {
        return Math.min(HeapShare.CLIENTS.bytesOf(heapBytes), SizeLimits.ENTRY);
    }

    /** The memory of the messages that are being received, in bytes. */
    long incomingBytes() {
        return maxIncomingBytes - incomingBytes.availablePermits();
    }

    /** Charges a message before it is read. Returns false if the memory has not become free in time. */
    boolean tryAcquire(int messageBytes, long timeoutMillis) throws InterruptedException {
        return incomingBytes.tryAcquire(charge(messageBytes), timeoutMillis, TimeUnit.MILLISECONDS);
    }

    /**
     * Releases a message in a task of the executor on which its receiver runs. The task waits behind the receiver, so
     * reading stops while that is busy, and TCP holds the sender back instead of a mailbox growing.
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
