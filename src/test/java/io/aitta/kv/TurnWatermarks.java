package io.aitta.kv;

import com.google.protobuf.ByteString;
import io.aitta.kv.rows.RowLayout;
import io.aitta.kv.space.LockedKeys;
import io.aitta.proto.record.v1.Change;
import io.aitta.proto.record.v1.Effects;
import io.aitta.proto.record.v1.WatermarkRequest;
import io.aitta.proto.record.v1.WatermarkResponse;
import java.util.Map;

/** A {@link TurnPartition}'s side of the reads by watermark, and the bugs that are planted there. */
final class TurnWatermarks {
    /** Two removals, so that the history often evicts one. */
    private static final int HISTORY_BYTES = 200;

    private final TurnWorld world;
    private AppliedRemovals removals = new AppliedRemovals(new RemovalHistory(HISTORY_BYTES), 0);
    private long term = 1;

    TurnWatermarks(TurnWorld world) {
        this.world = world;
    }

    /** @param bug makes the new primary pass for its predecessor */
    void onNewPrimary(long revision, TurnBug bug) {
        term += world.bug == bug ? 0 : 1;
        removals = new AppliedRemovals(new RemovalHistory(HISTORY_BYTES), world.bug == bug ? 0 : revision);
    }

    /** @param versions of the keys before the entry */
    void beforeApply(Effects effects, Map<ByteString, Long> versions) {
        var seen = effects.toBuilder().clearChanges();
        for (var change : effects.getChangesList()) {
            if (world.bug == TurnBug.WATERMARK_FORGETS_REMOVAL && change.getKind() == Change.Kind.DELETE) {
                removals = new AppliedRemovals(new RemovalHistory(HISTORY_BYTES), 0);
                removals.recordIn(term);
            }
            if (world.bug == TurnBug.WATERMARK_USES_REMOVED_VERSION) {
                seen.addChanges(change.toBuilder().setVersion(versions.getOrDefault(change.getKey(), 0L)));
            } else if (world.bug != TurnBug.WATERMARK_ACCEPTS_MISSING_KEY
                    && !(world.bug == TurnBug.WATERMARK_IGNORES_FLUSH && RowLayout.deletesAllKeys(change))) {
                seen.addChanges(change);
            }
        }
        removals.beforeApply(term, seen.build());
    }

    /** Throws as a strong read does. */
    WatermarkResponse serve(WatermarkRequest request, MemoryState primary, long nowMillis) {
        var applied = primary.applied.clone().setAppliedTerm(term).build();
        var locked =
                world.bug == TurnBug.WATERMARK_READ_IGNORES_LOCK ? LockedKeys.NONE : new LockedKeys(applied.getLocks());
        var source = new MemorySource(primary, applied, locked, nowMillis, world.hasFaults && world.chance(0.2));

        var planted = request.toBuilder();
        switch (world.bug) {
            case WATERMARK_IGNORES_LOCKS -> planted.getWatermarkBuilder().clearLocks();
            case WATERMARK_IGNORES_EXPIRY -> planted.getWatermarkBuilder().setTimeMillis(nowMillis);
            case WATERMARK_IS_LEARNED_LATE, WATERMARK_SKIPS_PIPELINE ->
                planted.setWatermark(
                        WatermarkCheck.serve(request, source, removals).getWatermark());
            default -> {}
        }
        return WatermarkCheck.serve(planted.build(), source, removals);
    }
}
