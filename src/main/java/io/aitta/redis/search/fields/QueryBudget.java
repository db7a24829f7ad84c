package io.aitta.redis.search.fields;

import io.aitta.kv.space.WorkMemory;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.redis.commands.RedisException;
import java.util.concurrent.TimeUnit;
import java.util.function.LongConsumer;
import java.util.function.LongSupplier;

/** The time and the heap that one query may use. A query that exceeds either fails as a whole. Not thread-safe. */
public final class QueryBudget {

    /** Memory is claimed in increments of this size, and the first increment needs no claim. */
    private static final int INCREMENT_BYTES = 256 << 10;

    private final LongSupplier clock;

    private final long maxHeapBytes;
    private final int maxReplyBytes;
    private LongConsumer memory;
    private long timeoutMillis;
    private long deadlineNanos;
    private long heldBytes;
    private long grantedBytes = INCREMENT_BYTES;

    /**
     * @param clock monotonic, in nanoseconds
     * @param memory claims further bytes, and may wait for them. The caller releases them after the query
     * @param maxHeapBytes the limit for this query, even if it is the only one
     */
    public QueryBudget(
            LongSupplier clock, long deadlineNanos, LongConsumer memory, long maxHeapBytes, int maxReplyBytes) {
        this.clock = clock;
        this.deadlineNanos = deadlineNanos;
        this.memory = memory;
        this.maxHeapBytes = maxHeapBytes;
        this.maxReplyBytes = maxReplyBytes;
    }

    /** Applies the option TIMEOUT, which can only shorten the time. 0 changes nothing. */
    public void limitTo(long millis) {
        timeoutMillis = millis;
        long now = clock.getAsLong();
        long nanos = TimeUnit.MILLISECONDS.toNanos(millis);
        if (millis > 0 && nanos < deadlineNanos - now) {
            deadlineNanos = now + nanos;
        }
    }

    /** Drops the claim of a request that is ending. Otherwise a cursor would keep that request and its reply on the heap. */
    public void pause() {
        memory = bytes -> {
            throw new IllegalStateException("a paused query has claimed memory");
        };
    }

    /** Takes the deadline and the memory of the request for a cursor's next page. What is held now stays charged to the cursor. */
    public void continueWith(QueryBudget request) {
        deadlineNanos = request.deadlineNanos;
        memory = request.memory;
        grantedBytes = heldBytes + INCREMENT_BYTES;
        limitTo(timeoutMillis);
    }

    public long heldBytes() {
        return heldBytes;
    }

    /** The heap for the rows that one sorting or grouping keeps at a time. Two such stages leave half for the reply. */
    public long windowBytes() {
        return maxHeapBytes / 4;
    }

    public boolean isLate() {
        return clock.getAsLong() - deadlineNanos >= 0;
    }

    /** @throws RedisException with Redis's text, if the deadline has passed */
    public void checkTime() {
        if (isLate()) {
            throw new RedisException(ErrorReason.REQUEST_TOO_SLOW, "Timeout limit was reached");
        }
    }

    /**
     * Accounts for memory that the query is about to keep.
     *
     * @throws RedisException if the query needs more than any query may have
     * @throws WorkMemory.Exhausted if other queries hold the memory until the deadline
     */
    public void hold(long bytes) {
        heldBytes += bytes;
        if (heldBytes > maxHeapBytes) {
            throw RedisException.limit("the query needs more than " + (maxHeapBytes >> 20)
                    + " MiB of memory; select fewer documents or fields, or give the node a larger heap");
        }
        if (heldBytes > grantedBytes) {
            long more = heldBytes - grantedBytes + INCREMENT_BYTES;
            memory.accept(more);
            grantedBytes += more;
        }
    }

    /** Gives back memory that was accounted for with {@link #hold}. */
    public void release(long bytes) {
        heldBytes -= bytes;
    }

    /** The limit for the size of the reply. */
    public int maxReplyBytes() {
        return maxReplyBytes;
    }
}
