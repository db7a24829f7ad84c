package io.aitta.kv;

import com.google.protobuf.ByteString;
import io.aitta.common.HeapPool;
import io.aitta.common.SlotRange;
import io.aitta.kv.rows.EffectsCodec;
import io.aitta.kv.rows.RowLayout;
import io.aitta.kv.rows.SlotRanges;
import io.aitta.proto.record.v1.Effects;
import io.aitta.proto.record.v1.StoredSession;
import java.util.List;

/** The store of a partition in memory, for tests that decide themselves what becomes of evaluators and their entries. */
public final class MemoryPartition {
    private final MemoryState state = new MemoryState();
    private final int maxSessions;
    private final long maxBytes;

    /** @param maxBytes of all sessions together, and of each mailbox */
    public MemoryPartition(int maxSessions, long maxBytes) {
        this.maxSessions = maxSessions;
        this.maxBytes = maxBytes;
    }

    public EvaluatorBuilder evaluator() {
        var usual = SessionTable.Limits.DEFAULT;
        var limits = new SessionTable.Limits(
                maxSessions,
                usual.outcomesPerSession(),
                usual.outcomesPerRequest(),
                usual.outcomes(),
                usual.bytesPerSession(),
                maxBytes);
        return new EvaluatorBuilder(state, state.applied.build()).withSessionLimits(limits);
    }

    public Effects apply(byte[] entry) {
        var effects = EffectsCodec.decode(entry);
        state.changes = List.of();
        state.write(effects);
        state.applied.setAppliedIndex(index() + 1);
        return effects;
    }

    public long index() {
        return state.applied.getAppliedIndex();
    }

    /** The size of all rows that were read so far. */
    long readBytes() {
        return state.readBytes;
    }

    public SlotRange slots() {
        return SlotRanges.of(state.applied);
    }

    /** The child of the split that was just applied. Like a real one, it has the parent's rows and a copy of its sessions. */
    public MemoryPartition child(SlotRange departed) {
        var child = new MemoryPartition(maxSessions, maxBytes);
        child.state.applied.mergeFrom(state.applied.build()).setSlots(SlotRanges.encode(departed));
        child.state.rows.putAll(state.rows);
        RowLayout.visitSessions(
                state,
                slots(),
                (key, row) -> child.state.rows.put(
                        RowLayout.row(departed.firstBucket(), RowLayout.SESSION, RowLayout.keyIn(key)), row));
        return child;
    }

    public List<String> list(String key) {
        var range = Commands.read(Commands.command("lrange", key, 0, -1));
        return Commands.texts(state.get(range, state.timestampMillis).getRedis());
    }

    /** The number of deliveries that are kept for a lane. */
    public int deliveriesFor(ByteString lane) {
        var sessions = new SessionTable(state, slots(), 0, SessionTable.Limits.DEFAULT, new HeapPool(Long.MAX_VALUE));
        return new Mailboxes(sessions).deliveries(lane, 0).size();
    }

    /** For planting a bug. */
    public void loseMailboxes() {
        state.rows
                .entrySet()
                .removeIf(row -> RowLayout.typeOf(row.getKey()) == RowLayout.SESSION
                        && state.parse(StoredSession.parser(), row.getValue()).getMailbox());
    }
}
