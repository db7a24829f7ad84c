package io.aitta.kv;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.aitta.common.SizeLimits;
import io.aitta.kv.rows.EffectsCodec;
import io.aitta.kv.space.WorkMemory;
import io.aitta.proto.record.v1.SessionStamp;
import java.util.Arrays;
import java.util.List;
import org.junit.jupiter.api.Test;

/** What is different for operations of megabytes: where their outcomes are kept, and how many run at once. */
class LargeOperationsTest {
    private static final String ITEM = "x".repeat(500_000);
    private static final SessionStamp STAMP = SessionStamp.newBuilder()
            .setClientId(ByteString.copyFromUtf8("lane"))
            .setSequence(1)
            .build();

    private static byte[] write(Object... command) {
        var request = Commands.request(Commands.command(command)).toBuilder();
        request.getTableBuilder().setMaxRequestBytes(4 << 20);
        return Commands.write(request.build());
    }

    private static Evaluator evaluatorOf(MemoryState state) {
        return evaluatorOf(state, new WorkMemory(Long.MAX_VALUE));
    }

    private static Evaluator evaluatorOf(MemoryState state, WorkMemory memory) {
        return new EvaluatorBuilder(state, state.applied.build())
                .sharing(memory)
                .build();
    }

    private static Evaluator.Result evaluate(Evaluator evaluator, SessionStamp stamp, Object... command) {
        var request = new Evaluator.Request(stamp, List.of(write(command)));
        return evaluator.evaluate(List.of(request), 1, SizeLimits.BATCH, 100);
    }

    private static void commit(MemoryState state, Evaluator evaluator, Evaluator.Result result) {
        state.write(EffectsCodec.decode(result.entry()));
        evaluator.applied();
    }

    @Test
    void aLargeOutcomeIsRepeatedFromTheStoreAndNotFromMemory() {
        var state = new MemoryState();
        state.apply(1, write("rpush", "k", ITEM, ITEM, ITEM));
        var primary = evaluatorOf(state);
        var first = evaluate(primary, STAMP, "lpop", "k", 3);
        var whilePending = evaluate(primary, STAMP, "lpop", "k", 3);
        commit(state, primary, first);
        commit(state, primary, whilePending);
        assertThat(first.outcomes().get(0).length).isGreaterThan(3 * ITEM.length());
        assertThat(Arrays.equals(
                        whilePending.outcomes().get(0), first.outcomes().get(0)))
                .isTrue();

        for (var evaluator : List.of(primary, evaluatorOf(state))) {
            long readBefore = state.readBytes;
            var again = evaluate(evaluator, STAMP, "lpop", "k", 3);
            assertThat(Arrays.equals(again.outcomes().get(0), first.outcomes().get(0)))
                    .isTrue();
            assertThat(state.readBytes - readBefore).isGreaterThan(3L * ITEM.length());
        }
    }

    @Test
    void aScriptHoldsMemoryOnlyForTheLargestOfItsReads() {
        var memory = new WorkMemory(8 << 20);
        memory.claim().add(1);
        var state = new MemoryState();
        state.apply(1, write("set", "k", ITEM));
        var script = Commands.script("for i = 1, 40 do assert(redis.call('get', 'k')) end redis.call('incr', 'n')");

        var result = evaluatorOf(state, memory)
                .evaluate(List.of(Commands.write(Commands.request(script))), 1, SizeLimits.BATCH);

        assertThat(result.isStarved()).isFalse();
        assertThat(EffectsCodec.decode(result.entry()).getChangesList()).hasSize(1);
    }

    @Test
    void onlyLargeWritesWaitForTheLargeWritesOfOtherPartitions() {
        var memory = new WorkMemory(1);
        var busyState = new MemoryState();
        var busy = evaluatorOf(busyState, memory);
        var other = evaluatorOf(new MemoryState(), memory);
        Object[] large = {"rpush", "k", ITEM, ITEM, ITEM};

        var pending = evaluate(busy, null, large);
        var starved = evaluate(other, STAMP, large);
        assertThat(pending.outcomes()).hasSize(1);
        assertThat(starved.isStarved()).isTrue();
        assertThat(starved.responses()).isEmpty();
        assertThat(EffectsCodec.decode(starved.entry()).getChangesList()).isEmpty();
        assertThat(evaluate(other, null, "set", "small", ITEM).outcomes()).hasSize(1);

        commit(busyState, busy, pending);
        assertThat(evaluate(other, STAMP, large).outcomes()).hasSize(1);
        assertThat(evaluate(busy, null, large).isStarved()).isTrue();
        other.close();
        assertThat(evaluate(busy, null, large).isStarved()).isFalse();
    }
}
