package io.aitta.api;

import io.aitta.platform.config.LimitSettings;

/**
 * Decides whether a pipeline (a Redis connection or a gRPC stream session) may start another request. Not thread-safe.
 *
 * <p>The window is a fraction of the free {@link MemoryBudget}, so any number of busy pipelines settle below the budget
 * (Choudhury and Hahne, "Dynamic queue length thresholds for shared-memory packet switches", 1998). A pipeline that
 * holds nothing may always proceed.
 *
 * <p>The size of a value is unknown until it is read, so each in-flight read is counted at an estimated size. The
 * estimate starts as large as a whole window, jumps up to any larger result, and decays slowly after smaller ones.
 * Estimates are not charged to the budget, so they never cause an eviction.
 */
public final class PipelineWindow {
    /** The largest window. It is enough to keep the replicas busy; more would only lengthen their queues. */
    private static final int MAX_BYTES = 2 << 20;

    private static final int FREE_BYTES_PER_WINDOW_BYTE = 16;
    /** With each result that is smaller than the estimate, the estimate falls by 1/DECAY of the difference. */
    private static final int DECAY = 16;

    private final MemoryBudget budget;
    private final int maxRequests;
    private long bytesPerRead;
    private long reads;

    public PipelineWindow(MemoryBudget budget, LimitSettings limits) {
        this.budget = budget;
        this.maxRequests = limits.pipelineCalls();
        this.bytesPerRead = Math.min(limits.valueBytes(), MAX_BYTES);
    }

    /**
     * @param requests the requests that have started and whose responses have not been sent
     * @param heldBytes the size of those requests and of the unsent responses
     */
    public boolean isOpen(int requests, long heldBytes) {
        long window = Math.min(MAX_BYTES, (budget.limit() - budget.used()) / FREE_BYTES_PER_WINDOW_BYTE);
        return requests == 0 && heldBytes == 0 || requests < maxRequests && heldBytes + reads * bytesPerRead < window;
    }

    /** Whether results were far larger than estimated, so that even requests that have started should pause. */
    public boolean isOverrun(long heldBytes) {
        return heldBytes > 2L * MAX_BYTES;
    }

    public void readsStarted(int keys) {
        reads += keys;
    }

    /** @param resultBytes the size of the results of all these keys */
    public void readsCompleted(int keys, long resultBytes) {
        if (keys > 0) {
            reads -= keys;
            long size = resultBytes / keys;
            long decayed = bytesPerRead - (bytesPerRead - size) * Math.min(keys, DECAY) / DECAY;
            bytesPerRead = Math.max(size, decayed);
        }
    }
}
