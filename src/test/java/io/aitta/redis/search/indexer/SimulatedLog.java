package io.aitta.redis.search.indexer;

import com.google.protobuf.ByteString;
import io.aitta.kv.MemoryRedis;
import io.aitta.kv.MemoryState;
import io.aitta.kv.Operations;
import io.aitta.kv.rows.RowReader;
import io.aitta.proto.record.v1.ApplyStateRecord;
import io.aitta.proto.record.v1.Change;
import io.aitta.proto.record.v1.DeleteRangeOperation;
import io.aitta.proto.record.v1.Operation;
import io.aitta.raft.Term;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Random;

/** The committed log of a partition, written by the real evaluator, with the rows as of each entry. */
final class SimulatedLog {

    private record State(ApplyStateRecord applied, MemoryState rows, List<Change> changes) {}

    private final Random random;
    private final MemoryRedis primary = new MemoryRedis();

    /** By log index. */
    private final List<State> states = new ArrayList<>();

    private Term term = new Term(1);

    /** The replica's binlog has only the entries after this one. */
    long keptAfter;

    boolean skipsGaps;

    SimulatedLog(Random random) {
        this.random = random;
        append(List.of());
    }

    int lastIndex() {
        return states.size() - 1;
    }

    long nowMillis() {
        return primary.nowMillis;
    }

    void passTime(long millis) {
        primary.nowMillis += millis;
    }

    void write(String command) {
        primary.call(command);
        append(primary.state.changes);
    }

    void deleteRange(String from, String to) {
        var range = DeleteRangeOperation.newBuilder()
                .setFrom(ByteString.copyFromUtf8(from))
                .setTo(ByteString.copyFromUtf8(to));
        primary.state.apply(
                primary.nowMillis, Operations.encode(Operation.newBuilder().setDeleteRange(range), null));
        append(primary.state.changes);
    }

    private void append(List<Change> changes) {
        var rows = new MemoryState();
        rows.rows.putAll(primary.state.rows);
        var applied =
                primary.state.applied.clone().setAppliedIndex(states.size()).setAppliedTerm(term.value());
        states.add(new State(applied.build(), rows, List.copyOf(changes)));
    }

    /** A forced recovery, which loses the entries after an index. Revisions are then used again. */
    void recoverTo(int index) {
        states.subList(index + 1, states.size()).clear();
        primary.state.rows.clear();
        primary.state.rows.putAll(states.get(index).rows().rows);
        primary.state.applied.clear().mergeFrom(states.get(index).applied());
        primary.state.reload();
        keptAfter = Math.min(keptAfter, index);
        term = term.inNextRecoveryEpoch(term);
        append(List.of());
    }

    ReplicaView viewAt(int applied, boolean hasDiskSpace) {
        var state = states.get(applied);
        long now = primary.nowMillis;
        return new ReplicaView() {
            @Override
            public ApplyStateRecord applied() {
                return state.applied();
            }

            @Override
            public RowReader rows() {
                return state.rows();
            }

            @Override
            public long nowMillis() {
                return now;
            }

            @Override
            public Optional<Page> logAfter(long index) {
                if (index < keptAfter) {
                    return skipsGaps
                            ? Optional.of(new Page(List.of(), Math.min(keptAfter, applied)))
                            : Optional.empty();
                }
                int through = (int) Math.min(applied, index + 1 + random.nextInt(4));
                var entries = new ArrayList<Entry>();
                for (int i = (int) index + 1; i <= through; i++) {
                    entries.add(new Entry(i, states.get(i).changes()));
                }
                return Optional.of(new Page(entries, through));
            }

            @Override
            public boolean hasDiskSpace() {
                return hasDiskSpace;
            }
        };
    }
}
