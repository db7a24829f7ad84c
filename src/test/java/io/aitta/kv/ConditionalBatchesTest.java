package io.aitta.kv;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.record.v1.SessionStamp;
import java.util.List;
import org.junit.jupiter.api.Test;

/** The batches of a lane that has no outcomes yet, in a partition that keeps two sessions. */
class ConditionalBatchesTest {
    private final MemoryPartition store = new MemoryPartition(2, 8 << 20);
    private final Evaluator evaluator = store.evaluator().build();
    private long nowMillis;

    @Test
    void aBatchThatOvertakesThePreviousOneHasNoEffect() {
        assertThat(commit(2, push("second"))).isEqualTo(Outcome.KindCase.BATCH_REJECTED);
        commit(1, push("first"));
        commit(2, push("second"));
        assertThat(store.list("list")).containsExactly("first", "second");
    }

    @Test
    void aSessionThatItsOwnBatchEvictsDoesNotApplyAnEarlierBatchAgain() {
        commit(1, push("first"));
        commit(2, setInSessionOf("x"), setInSessionOf("y"));
        assertThat(commit(1, push("first"))).isEqualTo(Outcome.KindCase.BATCH_REJECTED);
        assertThat(store.list("list")).containsExactly("first");
    }

    /** Returns the kind of the first outcome. */
    private Outcome.KindCase commit(long sequence, byte[]... operations) {
        var request = new Evaluator.Request(stamp("lane", sequence), List.of(operations));
        var result = evaluator.evaluate(List.of(request), ++nowMillis, Long.MAX_VALUE, Integer.MAX_VALUE);
        store.apply(result.entry());
        evaluator.applied();
        return Operations.kindOf(result.outcomes().get(0));
    }

    private static byte[] push(String element) {
        return Commands.write("rpush", "list", element);
    }

    private static byte[] setInSessionOf(String client) {
        return Operations.set(ByteString.copyFromUtf8(client), ByteString.EMPTY, stamp(client, 1));
    }

    private static SessionStamp stamp(String client, long sequence) {
        return SessionStamp.newBuilder()
                .setClientId(ByteString.copyFromUtf8(client))
                .setSequence(sequence)
                .setAcknowledgedBelow(1)
                .build();
    }
}
