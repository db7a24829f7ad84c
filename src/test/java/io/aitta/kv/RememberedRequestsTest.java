package io.aitta.kv;

import static io.aitta.kv.rows.RequestRows.WINDOW_MILLIS;
import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import com.google.protobuf.InvalidProtocolBufferException;
import io.aitta.common.SizeLimits;
import io.aitta.kv.rows.EffectsCodec;
import io.aitta.kv.rows.KeySpan;
import io.aitta.kv.rows.RequestRows;
import io.aitta.kv.rows.RowLayout;
import io.aitta.proto.record.v1.Effects;
import io.aitta.proto.record.v1.Operation;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.record.v1.RequestId;
import io.aitta.proto.v1.ErrorReason;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.Test;

class RememberedRequestsTest {
    private static final long LAST_MILLI = 3_000_000 * WINDOW_MILLIS - 1;

    private final MemoryState state = new MemoryState();
    private Optional<String> diskFull = Optional.empty();
    private Effects lastEntry;

    @Test
    void anIdIsRememberedForAWholeWindowEvenIfItIsWrittenAtTheEndOfOne() throws Exception {
        byte[] increment = withId(1, Commands.write("incr", "n"));
        run(increment, LAST_MILLI);
        run(Operations.removeExpired(10), LAST_MILLI + WINDOW_MILLIS);

        assertThat(run(increment, LAST_MILLI + WINDOW_MILLIS).getRedis().getInteger())
                .isEqualTo(1);
        assertThat(run(increment, LAST_MILLI + WINDOW_MILLIS + 1).getRedis().getInteger())
                .isEqualTo(2);
    }

    @Test
    void oldWindowsAreRemovedWhenTheyAreDueAndNewerOnesStay() throws Exception {
        run(withId(1, Commands.write("incr", "a")), LAST_MILLI);
        run(withId(2, Commands.write("incr", "b")), LAST_MILLI + 1);
        long due = RequestRows.dueMillis(state.applied.getRequestWindows()).orElseThrow();
        assertThat(due).isEqualTo(LAST_MILLI + WINDOW_MILLIS + 1);

        run(Operations.removeExpired(10), due);
        assertThat(requestRows()).isEqualTo(1);
        run(Operations.removeExpired(10), due + WINDOW_MILLIS);
        assertThat(requestRows()).isZero();
        assertThat(state.applied.hasRequestWindows()).isFalse();
    }

    @Test
    void aFullDiskDoesNotHideTheFirstOutcome() throws Exception {
        byte[] increment = withId(1, Commands.write("incr", "n"));
        run(increment, LAST_MILLI);
        diskFull = Optional.of("the disk is full");

        assertThat(run(increment, LAST_MILLI).getRedis().getInteger()).isEqualTo(1);
        assertThat(run(withId(2, Commands.write("incr", "n")), LAST_MILLI)
                        .getRejected()
                        .getReason())
                .isEqualTo(ErrorReason.DISK_FULL);
    }

    @Test
    void entriesWithoutIdsStayReadableForTheLastRelease() throws Exception {
        run(Operations.deleteRange(KeySpan.ALL, null), LAST_MILLI);
        assertThat(lastEntry.getRecordVersion()).isEqualTo(EffectsCodec.RECORD_VERSION);
        assertThat(lastEntry.getChanges(0).getKeepsRequests()).isFalse();

        run(withId(1, Commands.write("incr", "n")), LAST_MILLI);
        assertThat(lastEntry.getRecordVersion()).isEqualTo(EffectsCodec.REQUESTS_RECORD_VERSION);
    }

    private static byte[] withId(int id, byte[] operation) {
        var hash = ByteString.copyFromUtf8(Integer.toString(id).repeat(RequestRows.HASH_BYTES));
        return Operations.with(
                operation,
                Operation.newBuilder().setRequestId(RequestId.newBuilder().setHash(hash)));
    }

    /** Each operation has a new primary. */
    private Outcome run(byte[] operation, long nowMillis) throws InvalidProtocolBufferException {
        var evaluator = new EvaluatorBuilder(state, state.applied.build()).build();
        evaluator.rejectGrowth(diskFull);
        var result = evaluator.evaluate(List.of(operation), nowMillis, SizeLimits.BATCH);
        lastEntry = EffectsCodec.decode(result.entry());
        state.write(lastEntry);
        return Outcome.parseFrom(result.outcomes().get(0));
    }

    private long requestRows() {
        return state.rows.keySet().stream()
                .filter(key -> RowLayout.typeOf(key) == RowLayout.REQUEST)
                .count();
    }
}
