package io.aitta.kv;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.aitta.kv.rows.RowReader;
import io.aitta.proto.record.v1.Change;
import io.aitta.proto.record.v1.SessionStamp;
import java.util.List;
import java.util.function.BooleanSupplier;
import java.util.function.Supplier;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;

/** An evaluator for which every attempt that must not wait misses the caches, after it has written. */
class DeferralTest implements Deferral {
    private final MemoryPartition store = new MemoryPartition(1024, 8 << 20);
    private final Evaluator evaluator = store.evaluator().deferring(this).build();
    private int loads;
    private boolean isLoaded;

    @Override
    public <T> T withoutWaiting(Supplier<T> evaluation) {
        evaluation.get();
        throw new RowReader.NotCached();
    }

    @Override
    public BooleanSupplier prefetch(byte[] operation) {
        loads++;
        isLoaded = false;
        return () -> isLoaded;
    }

    private Evaluator.Result commit(Evaluator.Request request, long nowMillis) {
        var result = evaluator.evaluate(List.of(request), nowMillis, Long.MAX_VALUE, Integer.MAX_VALUE);
        store.apply(result.entry());
        evaluator.applied();
        return result;
    }

    @Test
    void aDeferredOperationDelaysOnlyItsConnectionEvenIfTheBatchIsResent() {
        var stamp = SessionStamp.newBuilder()
                .setClientId(ByteString.copyFromUtf8("lane"))
                .setSequence(1)
                .build();
        var pushes = List.of(
                Commands.write("rpush", "list", "cold"),
                Commands.write("rpush", "list", "behind"),
                Commands.write("rpush", "list", "passing"));
        var tags = List.of(Deferral.tag(1, true), Deferral.tag(1, false), Deferral.tag(2, false));

        for (var sent : List.of(tags, List.<Integer>of())) {
            assertThat(commit(new Evaluator.Request(stamp, pushes, sent), 1).outcomes())
                    .map(Deferral::isDeferred)
                    .containsExactly(true, true, false);
            assertThat(store.list("list")).containsExactly("passing");
        }
    }

    @Test
    void aLaggingIndexDefersOnlyTheWritesToItsKeys() {
        var lagging = store.evaluator()
                .deferring(new Deferral() {
                    @Override
                    public boolean slowsDown(List<Change> changes) {
                        return changes.stream()
                                .anyMatch(
                                        change -> change.getKey().toStringUtf8().equals("indexed"));
                    }

                    @Override
                    public <T> T withoutWaiting(Supplier<T> evaluation) {
                        return evaluation.get();
                    }

                    @Override
                    public BooleanSupplier prefetch(byte[] operation) {
                        return () -> true;
                    }
                })
                .build();
        var stamp = SessionStamp.newBuilder()
                .setClientId(ByteString.copyFromUtf8("lane"))
                .setSequence(1)
                .build();
        var pushes = List.of(
                Commands.write("rpush", "indexed", "slowed"),
                Commands.write("rpush", "other", "passing"),
                Commands.write("rpush", "indexed", "waited long enough"));
        var tags = List.of(Deferral.tag(1, true), Deferral.tag(2, true), Deferral.tag(3, false));
        var request = new Evaluator.Request(stamp, pushes, tags);
        var result = lagging.evaluate(List.of(request), 1, Long.MAX_VALUE, Integer.MAX_VALUE);
        store.apply(result.entry());
        assertThat(result.outcomes()).map(Deferral::isDeferred).containsExactly(true, false, false);
        assertThat(store.list("indexed")).containsExactly("waited long enough");
    }

    @Test
    void writersContinueWhileExpiredKeysAreLoadedForRemoval() {
        var expiring = IntStream.range(0, 1_000)
                .mapToObj(i -> Commands.write("set", i, "v", "px", 1))
                .toList();
        commit(new Evaluator.Request(null, expiring), 1);
        var write = new Evaluator.Request(null, List.of(Commands.write("set", "k", "v")));

        for (int load = 1; load <= 2; load++) {
            assertThat(commit(write, 10).outcomes()).hasSize(1);
            assertThat(commit(write, 10).expiredKeys()).isZero();
            assertThat(loads).isEqualTo(load);
            isLoaded = true;
        }

        assertThat(commit(write, 10).expiredKeys()).isEqualTo(1_000);
    }
}
