package io.aitta.tools.transfer;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.catchThrowable;

import io.aitta.client.AittaException;
import io.aitta.client.WriteOutcome;
import io.aitta.proto.v1.ErrorReason;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

@Timeout(60)
class SetBatcherTest {
    private static final AittaException TOO_LARGE = new AittaException.Rejected(
            AittaException.Rejected.Kind.BAD_INPUT, ErrorReason.VALUE_TOO_LARGE, "too large");

    private final List<CompletableFuture<Void>> sets = new ArrayList<>();
    private final List<CompletableFuture<List<WriteOutcome>>> multiSets = new ArrayList<>();
    private final List<Integer> batchSizes = new ArrayList<>();

    private final SetBatcher<String> batcher = new SetBatcher<>(key -> pending(sets), entries -> {
        batchSizes.add(entries.size());
        return pending(multiSets);
    });

    private static <T> CompletableFuture<T> pending(List<CompletableFuture<T>> requests) {
        requests.add(new CompletableFuture<>());
        return requests.get(requests.size() - 1);
    }

    private CompletableFuture<?> set(String key) {
        return batcher.set(key, key.length()).toCompletableFuture();
    }

    private static AittaException errorOf(CompletableFuture<?> write) {
        assertThat(write).isCompletedExceptionally();
        return AittaException.of(catchThrowable(write::join));
    }

    @Test
    void aLoneWriteIsSentAtOnceAndLaterWritesAreBatched() {
        for (int i = 0; i < 1 + 256 + 3; i++) {
            set("key-" + i);
        }
        assertThat(sets).hasSize(1);
        assertThat(batchSizes).containsExactly(256);
        sets.get(0).complete(null);
        multiSets.get(0).completeExceptionally(new AittaException.OutcomeUnknown("the primary was lost"));
        assertThat(batchSizes).containsExactly(256, 3);
    }

    @Test
    void eachKeyGetsItsOwnOutcome() {
        set("first");
        var written = set("written");
        var failed = set("failed");
        sets.get(0).complete(null);
        multiSets.get(0).complete(List.of(new WriteOutcome.Written(1), new WriteOutcome.Failed(TOO_LARGE)));
        assertThat(written).isCompleted();
        assertThat(errorOf(failed)).isSameAs(TOO_LARGE);
    }

    @Test
    void anInvalidEntryDoesNotFailTheOthersOfItsBatch() {
        set("first");
        var valid = set("valid");
        var invalid = set("invalid");
        sets.get(0).complete(null);
        multiSets.get(0).completeExceptionally(TOO_LARGE);
        sets.get(1).complete(null);
        sets.get(2).completeExceptionally(TOO_LARGE);
        assertThat(valid).isCompleted();
        assertThat(errorOf(invalid)).isSameAs(TOO_LARGE);
    }
}
