package io.aitta.kv;

import static java.util.Objects.requireNonNull;

import io.aitta.common.Invariant;
import io.aitta.common.SizeLimits;
import io.aitta.kv.space.WorkMemory;
import io.aitta.proto.record.v1.GetOperation;
import io.aitta.proto.record.v1.GetOutcome;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.record.v1.Watermark;
import io.aitta.proto.record.v1.WatermarkRequest;
import io.aitta.proto.record.v1.WatermarkResponse;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.function.IntFunction;
import org.jspecify.annotations.Nullable;

/**
 * Reads keys of several partitions without a lock, a log entry or the coordinator, as a pure state machine at the client's
 * node. If every key has been unchanged since before a pass began, then all the values were current when it began. This
 * is the read-only transaction of TL2 (Dice, Shalev and Shavit, 2006), with a version for each partition: its
 * <em>watermark</em>. {@link WatermarkCheck} judges the keys.
 *
 * <p>A reader takes the reads of a pipeline, and serves as many of the first ones as a single pass finds unchanged. They
 * take effect at the same instant, and so keep their order. Only the first read gets further passes, with the watermarks of the
 * responses, and further requests if its values do not fit into one response. Not thread-safe.
 */
public final class WatermarkReader {
    /** A key that has changed during each of these passes is written so often that the read needs its lock. */
    static final int MAX_PASSES = 3;

    /** The most gets in a request, which keep a primary busy for a few milliseconds. */
    public static final int MAX_GETS = 1024;

    /** The bytes of responses that need no claim of {@link WorkMemory}, as for a read of one partition. */
    private static final long UNCLAIMED_BYTES = 2 << 20;

    /** The caller must answer each request once, by {@link #onResponse} or {@link #onFailure}, until the reader is done. */
    public record Request(int partition, WatermarkRequest message) {}

    /** One partition's gets, in the order of the reads. */
    private static final class Share {
        final List<GetOperation> gets = new ArrayList<>();

        /** Invariant: the keys of these outcomes were found unchanged since {@link #watermark}, in the current pass. */
        final ArrayDeque<GetOutcome> outcomes = new ArrayDeque<>();

        /** How many of the gets belong to the first read. */
        int ofFirstRead;

        /** Invariant: the node had this watermark before the current pass began. */
        @Nullable
        Watermark watermark;
    }

    private final List<DividedRead> reads;
    private final IntFunction<@Nullable Watermark> known;
    private final WorkMemory.Claim memory;
    private final Map<Integer, Share> shares = new LinkedHashMap<>();

    private int passes;
    private int outstanding;
    private long receivedBytes;
    private boolean hasFirstChanged;
    private boolean isDone;

    /**
     * @param reads at least one
     * @param known the node's newest watermark of a partition, which must include the responses so far
     * @param memory the caller closes it
     */
    public WatermarkReader(List<DividedRead> reads, IntFunction<@Nullable Watermark> known, WorkMemory.Claim memory) {
        this.reads = reads;
        this.known = known;
        this.memory = memory;
        for (int i = 0; i < reads.size(); i++) {
            for (var part : reads.get(i).parts()) {
                var share = shares.computeIfAbsent(part.partition(), partition -> new Share());
                share.gets.add(part.get());
                share.ofFirstRead += i == 0 ? 1 : 0;
            }
        }
    }

    /** Begins a pass, and returns its requests. The caller begins only the first pass. */
    public List<Request> begin() {
        Invariant.check(outstanding == 0, "a pass of a read begins before the previous pass has ended");
        passes++;
        hasFirstChanged = false;
        receivedBytes = 0;
        memory.close();

        var requests = new ArrayList<Request>(shares.size());
        shares.forEach((partition, share) -> {
            share.outcomes.clear();
            share.watermark = known.apply(partition);
            requests.add(nextRequest(partition, share));
        });
        return requests;
    }

    private Request nextRequest(int partition, Share share) {
        outstanding++;
        int from = share.outcomes.size();
        var message = WatermarkRequest.newBuilder()
                .addAllGets(share.gets.subList(from, Math.min(from + MAX_GETS, share.gets.size())));
        return new Request(
                partition, (share.watermark == null ? message : message.setWatermark(share.watermark)).build());
    }

    /** Returns the requests that are due. */
    public List<Request> onResponse(int partition, WatermarkResponse response) {
        Invariant.check(response.getHasChanged() || response.getOutcomesCount() > 0, "a read makes no progress");
        if (!tryHold(response)) {
            return onFailure(partition);
        }
        var share = answered(partition);
        share.outcomes.addAll(response.getOutcomesList());
        if (share.outcomes.size() < share.ofFirstRead) {
            hasFirstChanged |= response.getHasChanged();
            if (!hasFirstChanged) {
                return List.of(nextRequest(partition, share));
            }
        }
        return proceed();
    }

    /**
     * Handles a failed request: the reads that need its partition are not served. Returns the requests to send next.
     */
    public List<Request> onFailure(int partition) {
        var share = answered(partition);
        isDone = share.ofFirstRead > 0;
        return isDone ? List.of() : proceed();
    }

    private Share answered(int partition) {
        Invariant.check(!isDone && outstanding > 0, "a read gets a response that it does not expect");
        outstanding--;
        return requireNonNull(shares.get(partition));
    }

    private boolean tryHold(WatermarkResponse response) {
        receivedBytes += response.getSerializedSize();
        // Beyond the limit of the reply, the coordinator decides whether the read is too large.
        if (receivedBytes > UNCLAIMED_BYTES + reads.get(0).maxBytes()) {
            return false;
        }
        try {
            if (receivedBytes > UNCLAIMED_BYTES) {
                memory.add(
                        response.getSerializedSize() + (long) SizeLimits.DECODED_ELEMENT * response.getOutcomesCount());
            }
            return true;
        } catch (WorkMemory.Exhausted busy) {
            return false;
        }
    }

    private List<Request> proceed() {
        if (outstanding > 0) {
            return List.of();
        }
        // An ordinary read of one partition costs less than another pass, and cannot fail in the same way.
        isDone =
                !hasFirstChanged || passes == MAX_PASSES || reads.get(0).parts().size() == 1;
        return isDone ? List.of() : begin();
    }

    public boolean isDone() {
        return isDone;
    }

    /**
     * Returns the outcomes of the first reads. If there is none, the first read must go to its partition or to the
     * coordinator. Call it once, when the reader is done.
     */
    public List<Outcome> finish(long nowMillis) {
        Invariant.check(isDone, "a read is finished during a pass");
        var outcomes = new ArrayList<Outcome>(reads.size());
        for (var read : reads) {
            var found = takeOutcomesOf(read);
            var outcome = found == null ? null : read.combine(found, nowMillis);
            if (outcome == null) {
                break;
            }
            outcomes.add(outcome);
        }
        shares.clear();
        return outcomes;
    }

    private @Nullable ArrayDeque<GetOutcome> takeOutcomesOf(DividedRead read) {
        var found = new ArrayDeque<GetOutcome>(read.parts().size());
        for (var part : read.parts()) {
            var outcome = requireNonNull(shares.get(part.partition())).outcomes.poll();
            if (outcome == null) {
                return null;
            }
            found.add(outcome);
        }
        return found;
    }
}
