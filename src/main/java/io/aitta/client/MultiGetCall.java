package io.aitta.client;

import com.google.protobuf.ByteString;
import io.aitta.client.AittaException.Unavailable;
import io.aitta.common.SlotMap;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.KvGrpc;
import io.aitta.proto.v1.MultiGetRequest;
import io.aitta.proto.v1.MultiGetResponse;
import java.util.Arrays;
import java.util.List;
import java.util.Optional;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;

/** Reads multiple keys. A retry asks only for those that could not be read. */
final class MultiGetCall extends RetryableCall<MultiGetRequest, MultiGetResponse, List<ReadOutcome>> {
    private final List<ByteString> keys;
    private final MultiGetRequest.Builder request;
    /** The outcome of each key; null until the first response. */
    private final @Nullable ReadOutcome[] outcomes;
    /** The indexes in {@link #keys} of the keys that the next attempt requests. */
    private int[] wanted;

    /** @param keys at least one key. The first key decides which node gets the request */
    MultiGetCall(TableScope scope, List<ByteString> keys) {
        this(scope, List.copyOf(keys), MultiGetRequest.newBuilder().addAllKeys(keys));
    }

    private MultiGetCall(TableScope scope, List<ByteString> keys, MultiGetRequest.Builder request) {
        super(scope, KvGrpc.getMultiGetMethod(), keys.get(0), request);
        this.keys = keys;
        this.request = request;
        this.outcomes = new ReadOutcome[keys.size()];
        this.wanted = IntStream.range(0, keys.size()).toArray();
    }

    @Override
    IntStream partitions(SlotMap slots) {
        return Arrays.stream(wanted)
                .map(i -> slots.partitionOf(keys.get(i).toByteArray()))
                .distinct();
    }

    @Override
    Optional<AittaException> onResponse(MultiGetResponse reply, boolean isOutcomeUnknown) {
        if (reply.getReadsCount() != wanted.length) {
            throw new Unavailable(
                    ErrorReason.BAD_RESPONSE,
                    reply.getReadsCount() + " results for a request for " + wanted.length + " keys");
        }
        for (int i = 0; i < wanted.length; i++) {
            outcomes[wanted[i]] = Results.outcome(reply.getReads(i));
        }
        wanted = IntStream.range(0, outcomes.length)
                .filter(i -> outcomes[i] instanceof ReadOutcome.Failed failed
                        && failed.error().retryAfter().isPresent())
                .toArray();
        request.clearKeys();
        for (int i : wanted) {
            request.addKeys(keys.get(i));
        }
        return wanted.length == 0 ? Optional.empty() : Optional.of(((ReadOutcome.Failed) outcomes[wanted[0]]).error());
    }

    @Override
    List<ReadOutcome> result() {
        return List.of(outcomes);
    }

    @Override
    List<ReadOutcome> abort(AittaException why, boolean isOutcomeUnknown) {
        if (Arrays.asList(outcomes).contains(null)) {
            throw why;
        }
        return result();
    }
}
