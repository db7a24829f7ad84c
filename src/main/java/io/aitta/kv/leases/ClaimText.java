package io.aitta.kv.leases;

import com.google.protobuf.ByteString;
import io.aitta.proto.v1.Claim;
import io.aitta.proto.v1.Compare;
import io.aitta.proto.v1.Condition;
import java.util.Optional;
import java.util.regex.Pattern;

/** The value of a mutex's own key, which shows the holder to {@code aitta get}, to watchers and to the compares of transactions. */
public final class ClaimText {
    private static final Pattern TEXT = Pattern.compile("(?s)lock (\\S+) (\\d{1,12})ms (.*)");

    public static final String NOT_A_LOCK = "the key holds a value that is not a lock";

    private ClaimText() {}

    public static ByteString of(Claim claim) {
        return ByteString.copyFromUtf8(
                "lock " + claim.getId() + " " + claim.getLeaseMillis() + "ms " + claim.getHolder());
    }

    /** Empty if the value is other data, which a mutex must not overwrite. */
    public static Optional<Claim> parse(ByteString value) {
        var parts = TEXT.matcher(value.toStringUtf8());
        return parts.matches()
                ? Optional.of(Claim.newBuilder()
                        .setId(parts.group(1))
                        .setLeaseMillis(Long.parseLong(parts.group(2)))
                        .setHolder(parts.group(3))
                        .build())
                : Optional.empty();
    }

    /** Holds for as long as the claim has the mutex. */
    public static Compare ifHeld(ByteString key, Claim claim) {
        return Compare.newBuilder()
                .setKey(key)
                .setCondition(Condition.newBuilder().setValue(of(claim)))
                .build();
    }
}
