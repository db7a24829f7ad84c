package io.aitta.decoders;

import com.google.common.base.Ascii;
import com.sun.management.ThreadMXBean;
import io.aitta.api.MemoryBudget;
import io.aitta.api.MemoryBudget.Reservation;
import java.lang.management.ManagementFactory;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;

/**
 * Checks that a decoder allocates little more than it was charged. A decoder is charged for its input, and gets a budget that
 * rejects every charge beyond {@link #BUDGET_BYTES}, as on a busy node. So a decoder that charges too little, or only after it
 * has allocated, exceeds the limit.
 */
public final class Meter {
    /** As much as an operation may hold without a claim on the node's memory. */
    public static final int BUDGET_BYTES = 2 << 20;

    private static final ThreadMXBean THREADS = (ThreadMXBean) ManagementFactory.getThreadMXBean();

    /** Decodes one input. It may be called twice. */
    @FunctionalInterface
    public interface Decoding {
        void run() throws Exception;
    }

    final List<String> faults = new ArrayList<>();
    private final int factor;
    private long chargedBytes;

    /** @param factor how many bytes a decoder may allocate for each byte that it was charged */
    Meter(int factor) {
        this.factor = factor;
    }

    /** A new reservation in a client memory budget of {@link #BUDGET_BYTES}. */
    public static Reservation reservation() {
        var account = new MemoryBudget(BUDGET_BYTES).open("a hostile client", 0);
        account.authenticated();
        return account.reserve();
    }

    /**
     * @param input describes the input
     * @param inputBytes what the port has charged for the input
     * @param cleanError the only exception that the decoder may throw
     */
    public void check(String input, long inputBytes, Class<? extends Exception> cleanError, Decoding decoding) {
        // The first attempt may have loaded classes.
        attempt(inputBytes, cleanError, decoding)
                .flatMap(first -> attempt(inputBytes, cleanError, decoding))
                .ifPresent(fault -> faults.add(Ascii.truncate(input, 200, "...") + ": " + fault));
    }

    /** Lets the running decoder allocate more, for data that it passes over without keeping it. */
    public void allow(long bytes) {
        chargedBytes += bytes;
    }

    private Optional<String> attempt(long inputBytes, Class<? extends Exception> cleanError, Decoding decoding) {
        chargedBytes = BUDGET_BYTES + inputBytes;
        long before = THREADS.getCurrentThreadAllocatedBytes();
        try {
            decoding.run();
        } catch (Exception | AssertionError | StackOverflowError | OutOfMemoryError thrown) {
            if (!cleanError.isInstance(thrown)) {
                var origin = List.of(thrown.getStackTrace()).stream().limit(4).toList();
                return Optional.of(Ascii.truncate(thrown.toString(), 400, "...") + " at " + origin);
            }
        }
        long allocated = THREADS.getCurrentThreadAllocatedBytes() - before;
        return Optional.of("allocated %,d bytes, but was charged for at most %,d".formatted(allocated, chargedBytes))
                .filter(fault -> allocated > factor * chargedBytes);
    }
}
