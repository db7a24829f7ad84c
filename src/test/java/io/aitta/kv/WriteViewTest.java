package io.aitta.kv;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import io.aitta.common.Invariant;
import io.aitta.common.SizeLimits;
import io.aitta.kv.space.TimeLimit;
import io.aitta.proto.record.v1.Change;
import io.aitta.proto.record.v1.Publication;
import org.assertj.core.api.ThrowableAssert.ThrowingCallable;
import org.junit.jupiter.api.Test;

/** The bounds of an operation, and the invariants that guard them. Each test begins in a running operation. */
class WriteViewTest {
    private static final ByteString KEY = ByteString.copyFromUtf8("k");
    private static final TimeLimit NO_LIMIT = new TimeLimit(TimeLimit.DEFAULT_NANOS, () -> 0);

    private final MemoryState state = new MemoryState();
    private final WriteView keys = (WriteView) KeySpaces.begin(state, NO_LIMIT);

    private static void assertBreaks(ThrowingCallable misuse, String invariant) {
        assertThatThrownBy(misuse).isInstanceOf(Invariant.Broken.class).hasMessageContaining(invariant);
    }

    @Test
    void aRollBackUndoesOnlyTheCurrentOperation() {
        keys.put(KEY, KEY, 0);
        keys.commit();
        keys.begin(SizeLimits.DEFAULT_REQUEST);
        keys.delete(KEY);
        keys.publish(Publication.getDefaultInstance());
        assertThat(keys.get(KEY)).isEmpty();

        keys.rollBack();
        keys.commit();

        assertThat(keys.versionOf(KEY)).isOne();
        assertThat(keys.revision()).isOne();
        assertThat(keys.writes().changes()).hasSize(1);
        assertThat(keys.writes().published()).isEmpty();
        assertThat(keys.writes().mayHaveRemoved(KEY, 0)).isFalse();
    }

    @Test
    void operationsDoNotOverlap() {
        assertBreaks(() -> keys.begin(SizeLimits.DEFAULT_REQUEST), "before the previous one has ended");
    }

    @Test
    void aCommitIsFinal() {
        keys.commit();
        assertBreaks(keys::rollBack, "a committed operation is rolled back");
        assertBreaks(keys::commit, "a commit has no operation");
    }

    @Test
    void nothingIsWrittenBetweenOperations() {
        keys.rollBack();
        assertBreaks(() -> keys.put(KEY, KEY, 0), "not part of an operation");
        assertBreaks(() -> keys.publish(Publication.getDefaultInstance()), "not part of an operation");
    }

    @Test
    void aChangeHasTheVersionOfItsWrite() {
        keys.put(KEY, KEY, 0);
        var stale = Change.newBuilder().setKind(Change.Kind.SET).setVersion(keys.revision());
        assertBreaks(() -> keys.writes().add(stale.build()), "is not part of the write");
    }

    @Test
    void theClockStandsStillDuringAWrite() {
        keys.put(KEY, KEY, 0);
        assertBreaks(keys::tick, "the clock advances");
    }

    @Test
    void aKeyIsNotRemovedBeforeItHasExpired() {
        keys.put(KEY, KEY, keys.clockMillis() + 1);
        assertBreaks(() -> keys.deleteExpired(KEY, keys.get(KEY).orElseThrow()), "before it has expired");
    }

    /** A read has no state that could be corrupt afterwards, so its replica need not stop. */
    @Test
    void aReadThatWritesFailsWithoutBreakingAnInvariant() {
        assertThatThrownBy(() -> KeySpaces.readOnly(state, NO_LIMIT).put(KEY, KEY, 0))
                .isExactlyInstanceOf(IllegalStateException.class);
    }
}
