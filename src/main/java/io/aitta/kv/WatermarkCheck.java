package io.aitta.kv;

import com.google.protobuf.ByteString;
import io.aitta.common.SizeLimits;
import io.aitta.kv.rows.Chunks;
import io.aitta.kv.rows.Expiry;
import io.aitta.kv.space.LockedKeys;
import io.aitta.proto.record.v1.ApplyStateRecord;
import io.aitta.proto.record.v1.GetOperation;
import io.aitta.proto.record.v1.GetOutcome;
import io.aitta.proto.record.v1.Watermark;
import io.aitta.proto.record.v1.WatermarkRequest;
import io.aitta.proto.record.v1.WatermarkResponse;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;

/**
 * A primary's side of a {@link WatermarkReader}: it serves gets until it meets a key that may have changed since a watermark.
 * Each key is judged by a row that is at least as new as the data that was served, so the gets need no common snapshot.
 *
 * <ul>
 *   <li>A key is unchanged if its version is at most the watermark's revision, and neither the key nor a field has expired
 *       since the watermark's time. A missing key is unchanged if it was not removed after that revision.
 *   <li>A write set may have lower versions, and an earlier time, than local writes that were applied before it. So once the
 *       locks of a watermark are released, the revision and the time at which they were taken count instead. Until then no
 *       write set has been applied, so locks that a lost coordinator has left behind hinder only the reads of their own keys.
 *   <li>A watermark of another term cannot be judged, because a forced recovery or a snapshot may have replaced the rows.
 * </ul>
 *
 * Each instance serves one request.
 */
public final class WatermarkCheck {
    /** Values are read together before their size is known. This many take at most 512 KiB, unless they are chunked. */
    private static final int VALUES_AT_ONCE = 32;

    private static final ByteString GET = ByteString.copyFromUtf8("get");

    /** The primary's applied state, which may advance between any two calls. */
    public interface Source {
        CommandTable commands();

        ApplyStateRecord applied();

        /** The time by which a strong read would now decide whether a key has expired. */
        ReadTime time();

        /**
         * Serves at least the first of these gets as a strong read, which throws if a key is locked or in another partition.
         *
         * @param nowMillis 0 to see expired keys too
         */
        List<GetOutcome> get(List<GetOperation> gets, long nowMillis);

        /** Whether the request has taken so long that others should go first. */
        boolean isSlow();

        /** Gets the unexpected exception of a command, whose reply is an error. */
        void onBug(RuntimeException bug);
    }

    private final Source source;
    private final AppliedRemovals removals;
    private final Watermark since;
    private final WatermarkResponse.Builder response = WatermarkResponse.newBuilder();
    private long bytes;

    private WatermarkCheck(Source source, AppliedRemovals removals, Watermark since) {
        this.source = source;
        this.removals = removals;
        this.since = since;
    }

    public static WatermarkResponse serve(WatermarkRequest request, Source source, AppliedRemovals removals) {
        var current = watermarkOf(source);
        removals.recordIn(current.getTerm());

        var check = new WatermarkCheck(source, removals, request.getWatermark());
        boolean isUnchanged = request.hasWatermark() && check.serve(request.getGetsList());
        return check.response.setWatermark(current).setHasChanged(!isUnchanged).build();
    }

    private static Watermark watermarkOf(Source source) {
        var watermark = Watermark.newBuilder().setTimeMillis(source.time().millis());
        var applied = source.applied();
        if (LockedKeys.holdsAny(applied.getLocks())) {
            watermark.setLocks(applied.getLocks().toBuilder().clearKeys());
        }
        return watermark
                .setTerm(applied.getAppliedTerm())
                .setRevision(applied.getRevision())
                .build();
    }

    /** Returns false if it has stopped at a key that may have changed. */
    private boolean serve(List<GetOperation> gets) {
        do {
            var rest = gets.subList(response.getOutcomesCount(), gets.size());
            if (!(readsWholeValue(rest.get(0)) ? serveValues(rest) : serveCommand(rest.get(0)))) {
                return false;
            }
        } while (response.getOutcomesCount() < gets.size() && bytes < SizeLimits.FIELDS_READ && !source.isSlow());
        return true;
    }

    private static boolean readsWholeValue(GetOperation get) {
        return Queries.needsOnlyValue(get)
                && (!get.hasRedis()
                        || get.getRedis().getCommands(0).getArguments(0).equals(GET));
    }

    /** Serves the first gets from the rows by which their keys are judged, so that each takes a single lookup. */
    private boolean serveValues(List<GetOperation> gets) {
        var reads = new ArrayList<GetOperation>();
        for (int i = 0; i < Math.min(gets.size(), VALUES_AT_ONCE) && readsWholeValue(gets.get(i)); i++) {
            var get = gets.get(i);
            reads.add(rowOf(get.getKey(), get.getOmitsBytes()).toBuilder()
                    .setMaxWholeBytes(Queries.maxWholeBytes(get))
                    .build());
        }
        // Take this time first: the rows must have all entries up to its logged time.
        var time = source.time();
        var rows = source.get(reads, 0);

        long nowMillis = source.time().millis();
        for (int i = 0; i < rows.size(); i++) {
            var get = gets.get(i);
            var row = rows.get(i);
            if (!isUnchanged(get.getKey(), row, nowMillis)) {
                return false;
            }
            add(withoutElements(Queries.serve(
                    get,
                    source.commands(),
                    row.hasValue() ? Optional.of(row.getValue()) : Optional.empty(),
                    time,
                    source::onBug)));
        }
        return true;
    }

    /** Removes a collection's content from the result. A command that reads plain values needs only its type. */
    private static GetOutcome withoutElements(GetOutcome found) {
        return found.getValue().getFields() == 0 || Chunks.isChunked(found.getValue())
                ? found
                : GetOutcome.newBuilder()
                        .setValue(found.getValue().toBuilder().clearValue().clearPackedRows())
                        .build();
    }

    private boolean serveCommand(GetOperation get) {
        var outcome = source.get(List.of(get), source.time().millis()).get(0);
        for (var key : source.commands().keysOf(get.getRedis().getCommands(0))) {
            var header = source.get(List.of(rowOf(key, true)), 0).get(0);
            if (!isUnchanged(key, header, source.time().millis())) {
                return false;
            }
        }
        add(outcome);
        return true;
    }

    private static GetOperation rowOf(ByteString key, boolean omitsBytes) {
        return GetOperation.newBuilder()
                .setKey(key)
                .setOmitsBytes(omitsBytes)
                .setMaxReplyBytes(SizeLimits.FIELDS_READ)
                .build();
    }

    private void add(GetOutcome outcome) {
        response.addOutcomes(outcome);
        bytes += outcome.getSerializedSize();
    }

    /** @param row the key's row, expired or not, which was read before this call */
    private boolean isUnchanged(ByteString key, GetOutcome row, long nowMillis) {
        var applied = source.applied();
        if (applied.getAppliedTerm() != since.getTerm()) {
            return false;
        }

        var locks = since.getLocks();
        boolean areReleased =
                since.hasLocks() && !locks.getTurn().equals(applied.getLocks().getTurn());
        long revision = areReleased ? locks.getRevision() : since.getRevision();
        long millis = areReleased ? Math.min(locks.getTimeMillis(), since.getTimeMillis()) : since.getTimeMillis();
        return row.hasValue()
                ? row.getValue().getVersion() <= revision && !Expiry.mayExpireBetween(row.getValue(), millis, nowMillis)
                : !removals.mayHaveRemoved(key, revision);
    }
}
