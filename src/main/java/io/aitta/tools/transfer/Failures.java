package io.aitta.tools.transfer;

import com.google.common.base.Strings;
import com.google.common.base.Throwables;
import io.aitta.client.AittaException.Rejected;
import io.aitta.proto.v1.ErrorReason;
import java.io.IOException;
import java.util.Set;
import java.util.regex.Pattern;

/** Decides which failures of the cluster or of Redis a backup, an import or an export may retry. */
public final class Failures {
    private static final Set<ErrorReason> DENIALS = Set.of(
            ErrorReason.NO_TOKEN,
            ErrorReason.UNKNOWN_TOKEN,
            ErrorReason.UNKNOWN_CERTIFICATE,
            ErrorReason.PERMISSION_DENIED);

    private static final Pattern DENIAL_OF_REDIS = Pattern.compile("\\b(NOAUTH|WRONGPASS|NOPERM)\\b");

    /** A snapshot was lost, a split is in progress, or the node has not learned the newest topology yet. */
    private static final Set<ErrorReason> TEMPORARY_REJECTIONS = Set.of(
            ErrorReason.SCAN_EXPIRED,
            ErrorReason.TOKEN_EXPIRED,
            ErrorReason.BAD_PARTITIONS,
            ErrorReason.UPGRADE_NOT_FINALIZED);

    private Failures() {}

    /**
     * Whether the caller is unknown or lacks a permission, according to this failure or one of its causes. No loop repeats such a
     * request, even if it waits out all other failures. The client reports an unknown token as a rejection only when it no longer
     * expects a new token.
     */
    public static boolean isDenial(Throwable failure) {
        return Throwables.getCausalChain(failure).stream()
                .anyMatch(cause -> cause instanceof Rejected rejected && DENIALS.contains(rejected.reason())
                        || cause instanceof IOException
                                && DENIAL_OF_REDIS
                                        .matcher(Strings.nullToEmpty(cause.getMessage()))
                                        .find());
    }

    /** Whether the same request may succeed later. */
    public static boolean isTemporary(Exception failure) {
        return failure instanceof Rejected rejected
                ? rejected.kind() == Rejected.Kind.EXHAUSTED || TEMPORARY_REJECTIONS.contains(rejected.reason())
                : !isDenial(failure);
    }
}
