package io.aitta.kv.rows;

import com.google.protobuf.CodedInputStream;
import com.google.protobuf.InvalidProtocolBufferException;
import com.google.protobuf.UnsafeByteOperations;
import com.google.protobuf.WireFormat;
import io.aitta.proto.record.v1.Change;
import io.aitta.proto.record.v1.Effects;
import io.aitta.proto.record.v1.Published;
import java.io.IOException;
import java.util.List;

/**
 * Encodes and decodes the data of a log entry. A replica that ignored a field would diverge from its peers, so every
 * new kind of change needs a higher {@link #RECORD_VERSION}. A new operation does not.
 */
public final class EffectsCodec {

    public static final int RECORD_VERSION = 7;

    /** The version of an entry that writes or unpacks {@code PackedRows}. */
    public static final int PACKED_RECORD_VERSION = 8;

    /** The version of an entry that changes the locks of transactions across partitions, or a search index. */
    public static final int LOCKS_RECORD_VERSION = 9;

    /** The version of an entry with a step of a load, a seal, or a superseded change. */
    public static final int LOAD_RECORD_VERSION = 10;

    /** The version of an entry that writes or deletes {@link RequestRows}. */
    public static final int REQUESTS_RECORD_VERSION = 11;

    /** The version of an entry that deletes the later window of {@link RequestRows}, or has the age of their period. */
    public static final int WINDOWS_RECORD_VERSION = 12;

    private EffectsCodec() {}

    public static byte[] encode(Effects.Builder effects) {
        return withRecordVersion(effects).toByteArray();
    }

    /** Completes the effects of an entry with the lowest record version that has all their fields. */
    public static Effects withRecordVersion(Effects.Builder effects) {
        int version = RECORD_VERSION;
        if (effects.hasRequestWindows()) {
            version = REQUESTS_RECORD_VERSION;
        } else if (effects.hasLoad() || effects.hasSeal()) {
            version = LOAD_RECORD_VERSION;
        } else if (effects.hasLocks()) {
            version = LOCKS_RECORD_VERSION;
        }
        for (var change : effects.getChangesList()) {
            version = Math.max(version, recordVersionOf(change));
        }
        return effects.setRecordVersion(version).build();
    }

    /** A replica that ignores {@code keeps_requests} has no such rows to keep, so that field needs no version. */
    private static int recordVersionOf(Change change) {
        if (change.getForgetsRequestsAfter() != 0 || change.hasRequestPeriod()) {
            return WINDOWS_RECORD_VERSION;
        } else if (change.hasRequest() || change.getForgetsRequestsBefore() != 0) {
            return REQUESTS_RECORD_VERSION;
        } else if (change.getIsSuperseded()) {
            return LOAD_RECORD_VERSION;
        } else if (change.hasIndex()) {
            return LOCKS_RECORD_VERSION;
        }
        boolean isPacked = !change.getPackedRows().isEmpty() || change.getUnpackedFieldsCount() > 0;
        return isPacked ? PACKED_RECORD_VERSION : RECORD_VERSION;
    }

    /**
     * Decodes without copying: keys and values are views of {@code entry}, which must not be modified afterwards.
     *
     * @throws IllegalArgumentException if the bytes are not an entry, or have another record version
     */
    public static Effects decode(byte[] entry) {
        Effects effects;
        try {
            effects = Protos.parse(Effects.parser(), UnsafeByteOperations.unsafeWrap(entry));
        } catch (InvalidProtocolBufferException e) {
            throw new IllegalArgumentException("a log entry does not decode: " + e.getMessage(), e);
        }
        if (effects.getRecordVersion() < RECORD_VERSION || effects.getRecordVersion() > WINDOWS_RECORD_VERSION) {
            throw new IllegalArgumentException("a log entry has record version "
                    + Integer.toUnsignedString(effects.getRecordVersion()) + "; this release reads versions "
                    + RECORD_VERSION + " to " + WINDOWS_RECORD_VERSION);
        }
        return effects;
    }

    /**
     * Decodes only the timestamp and the published pub/sub messages of an entry, which is cheap enough for every entry
     * that is applied. The result is empty if the entry has no messages, and does not refer to {@code entry}.
     *
     * @throws IllegalArgumentException if the bytes are not an entry
     */
    public static Effects decodePublished(byte[] entry) {
        long timestampMillis = 0;
        Published published = null;
        var in = CodedInputStream.newInstance(entry);
        try {
            for (int tag; (tag = in.readTag()) != 0; ) {
                switch (WireFormat.getTagFieldNumber(tag)) {
                    case Effects.TIMESTAMP_MILLIS_FIELD_NUMBER -> timestampMillis = in.readInt64();
                    case Effects.PUBLISHED_FIELD_NUMBER -> published = Published.parseFrom(in.readByteBuffer());
                    default -> in.skipField(tag);
                }
            }
        } catch (IOException e) {
            throw new IllegalArgumentException("a log entry does not decode: " + e.getMessage(), e);
        }
        return published == null
                ? Effects.getDefaultInstance()
                : Effects.newBuilder()
                        .setTimestampMillis(timestampMillis)
                        .setPublished(published)
                        .build();
    }

    /** The changes in an entry as watchers see them, without replica-internal data. */
    public static List<Change> forWatchers(Effects effects) {
        return effects.getChangesList().stream()
                .filter(change -> change.getKind() != Change.Kind.KIND_UNSPECIFIED)
                .map(EffectsCodec::forWatchers)
                .toList();
    }

    private static Change forWatchers(Change change) {
        var visible = change.toBuilder()
                .clearFieldCount()
                .clearPackedRows()
                .clearStaleExpiryMillis()
                .clearDroppedFields()
                .clearDroppedBuckets()
                .clearDroppedKeys()
                .clearKeepsRequests()
                .clearSparesLeases()
                .clearDropsAllFields();
        return (change.getKind() == Change.Kind.EXPIRY_CHANGED ? visible.clearValue() : visible).build();
    }
}
