package io.aitta.api.keys;

import static java.nio.charset.StandardCharsets.UTF_8;

import com.google.common.hash.Funnels;
import com.google.common.hash.Hashing;
import com.google.protobuf.ByteString;
import com.google.protobuf.Message;
import io.aitta.api.ApiException;
import io.aitta.api.Call;
import io.aitta.kv.Operations;
import io.aitta.kv.rows.RequestRows;
import io.aitta.proto.record.v1.Operation;
import io.aitta.proto.record.v1.RequestId;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.RequestHeader;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.util.Optional;

/**
 * The {@code request_id} of a write, by which its partitions recognize a retry. They get only a hash of the user, the id and the
 * key, so no user can name another user's outcome. The hashes are stored, so their functions must never change. Immutable.
 */
public final class IdempotencyKey {
    private static final String FIELD = "header.request_id";
    private static final int MAX_BYTES = 128;
    public static final IdempotencyKey NONE = new IdempotencyKey("", "", 0);

    private final String user;
    private final String id;
    private final long fingerprint;

    private IdempotencyKey(String user, String id, long fingerprint) {
        this.user = user;
        this.id = id;
        this.fingerprint = fingerprint;
    }

    /**
     * The key of a request. If the header has no id, the key adds nothing to operations.
     *
     * @throws ApiException if the id is too long, or if gRPC has retried a write whose attempts cannot be recognized
     */
    public static IdempotencyKey of(Message request, RequestHeader header, Call call) {
        String id = header.getRequestId();
        if (id.isEmpty() && !header.hasSession() && call.context().isRetriedChange()) {
            throw ApiException.outcomeUnknown(
                    "gRPC has retried a write without a request id, whose earlier attempt may have been applied; set "
                            + FIELD + " to a random UUID in every write",
                    false);
        } else if (id.isEmpty()) {
            return NONE;
        }
        return of(id, FIELD, fingerprintOf(request), call);
    }

    /**
     * The key of a request that is safe to repeat even without an id, and uses one only to hold nothing twice.
     *
     * @throws ApiException if the id is too long
     */
    public static IdempotencyKey ofRepeatable(String id, String field, Call call) {
        return id.isEmpty() ? NONE : of(id, field, 0, call);
    }

    private static IdempotencyKey of(String id, String field, long fingerprint, Call call) {
        int bytes = id.getBytes(UTF_8).length;
        if (bytes > MAX_BYTES) {
            throw ApiException.inField(
                            ErrorReason.BAD_REQUEST_ID,
                            field,
                            "a request id has at most " + MAX_BYTES + " bytes, not " + bytes + "; use a random UUID")
                    .asFinal();
        }
        return new IdempotencyKey(call.context().user(), id, fingerprint);
    }

    /** The header is left out, because a retry may have a newer epoch. */
    private static long fingerprintOf(Message request) {
        var type = request.getDescriptorForType();
        var hasher = Hashing.murmur3_128().newHasher().putString(type.getName(), UTF_8);
        try {
            request.toBuilder()
                    .clearField(type.findFieldByName("header"))
                    .build()
                    .writeTo(Funnels.asOutputStream(hasher));
        } catch (IOException impossible) {
            throw new UncheckedIOException(impossible);
        }
        return hasher.hash().asLong();
    }

    /** @param firstKey empty for an operation without keys */
    public Operation.Builder addTo(Operation.Builder operation, ByteString firstKey) {
        return id.isEmpty() ? operation : operation.setRequestId(requestId(firstKey, 0));
    }

    /** @param repetition how many earlier operations of the request have the same key */
    public byte[] addTo(byte[] operation, ByteString firstKey, int repetition) {
        return id.isEmpty()
                ? operation
                : Operations.with(operation, Operation.newBuilder().setRequestId(requestId(firstKey, repetition)));
    }

    /** The n-th of a series of 16-byte hashes that all attempts of the request share; empty if it has no id. */
    public Optional<ByteString> hash(int n) {
        return id.isEmpty()
                ? Optional.empty()
                : Optional.of(requestId(ByteString.EMPTY, n).getHash());
    }

    private RequestId requestId(ByteString firstKey, int repetition) {
        byte[] hash = Hashing.sha256()
                .newHasher()
                .putInt(user.length())
                .putUnencodedChars(user)
                .putInt(id.length())
                .putUnencodedChars(id)
                .putInt(repetition)
                .putBytes(firstKey.asReadOnlyByteBuffer())
                .hash()
                .asBytes();
        return RequestId.newBuilder()
                .setHash(ByteString.copyFrom(hash, 0, RequestRows.HASH_BYTES))
                .setFingerprint(fingerprint)
                .setAlternates(true)
                .build();
    }
}
