package io.aitta.kv;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.aitta.common.SizeLimits;
import io.aitta.common.SlotRange;
import io.aitta.kv.rows.Chunks;
import io.aitta.kv.rows.KeySpan;
import io.aitta.kv.rows.RowLayout.ExpiryEntry;
import io.aitta.kv.rows.SlotRanges;
import io.aitta.proto.record.v1.Change;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.record.v1.StoredChanges;
import io.aitta.proto.v1.ErrorReason;
import java.util.List;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;

/** Checks the removal of ranges and of expired keys. */
class RemovalTest {
    private final MemoryState state = new MemoryState();

    @Test
    void aRangeDeletionRemovesEarlierWritesOfItsBatchAndKeepsLaterWrites() {
        state.apply(1, set("a"), set("b"), set("c"));
        var outcomes = state.apply(
                2,
                set("bb"),
                deleteRange("b", "c"),
                set("b"),
                Operations.delete(bytes("bb"), null),
                TestOperations.increment(bytes("bc"), 1, 0, null));
        assertThat(outcomes.get(1).getDeleteRange().getVersion()).isEqualTo(5);
        assertThat(outcomes.get(3).getDelete().getExisted()).isFalse();
        assertThat(state.values()).containsOnlyKeys(bytes("a"), bytes("b"), bytes("bc"), bytes("c"));
        assertThat(state.changes)
                .extracting(Change::getKind)
                .containsExactly(Change.Kind.SET, Change.Kind.RANGE_DELETED, Change.Kind.SET, Change.Kind.SET);
        assertThat(state.changes.get(1))
                .isEqualTo(Change.newBuilder()
                        .setKind(Change.Kind.RANGE_DELETED)
                        .setKey(bytes("b"))
                        .setTo(bytes("c"))
                        .setSlots(SlotRanges.encode(SlotRange.ALL))
                        .setVersion(5)
                        .build());
    }

    @Test
    void operationsAfterARangeDeletionInTheSameBatchSeeNoStoredKeys() {
        state.apply(1, Operations.set(bytes("n"), bytes("41"), null));
        var outcomes = state.apply(
                2, Operations.deleteRange(KeySpan.ALL, null), TestOperations.increment(bytes("n"), 1, 0, null));
        assertThat(outcomes.get(1).getIncrement().getValue()).isEqualTo(1);
    }

    @Test
    void deletingARangeThatCanHoldNoKeyIsNotAWrite() {
        state.apply(1, set("a"));
        for (byte[] nothing : List.of(deleteRange("b", "a"), deleteRange("a", "a"))) {
            assertThat(state.apply(2, nothing).get(0).getDeleteRange().getVersion())
                    .isZero();
            assertThat(state.changes).isEmpty();
        }
        assertThat(state.revision).isEqualTo(1);
        assertThat(state.read("a")).contains("v");
    }

    @Test
    void expiredKeysAreRemovedTheEarliestFirstAndAtOneVersion() {
        state.apply(1000, setFor("a", 30), setFor("b", 10), setFor("c", 20), setFor("d", 31), set("e"));
        var first = removeExpired(1030, 2);
        assertThat(first.getRemoveExpired().getRemoved()).isEqualTo(2);
        assertThat(first.getRemoveExpired().getLookedAt()).isEqualTo(2);
        assertThat(state.values()).containsOnlyKeys(bytes("a"), bytes("d"), bytes("e"));
        assertThat(state.changes).containsExactly(expired("b", 6), expired("c", 6));
        var second = removeExpired(1030, 2);
        assertThat(second.getRemoveExpired().getRemoved()).isEqualTo(1);
        assertThat(second.getRemoveExpired().getLookedAt())
                .as("fewer than the limit: there is no more")
                .isEqualTo(1);
        assertThat(state.values()).containsOnlyKeys(bytes("d"), bytes("e"));
        assertThat(state.revision).isEqualTo(7);
    }

    @Test
    void aStaleExpiryEntryIsDroppedAndItsKeyIsKept() {
        state.apply(1000, setFor("later", 10), setFor("never", 10), setFor("gone", 10), setFor("ranged", 10));
        state.apply(
                1001, TestOperations.expire(bytes("later"), 100, null), TestOperations.expire(bytes("never"), 0, null));
        state.apply(1001, Operations.delete(bytes("gone"), null), deleteRange("ranged", "s"));
        var outcome = removeExpired(1050, 10).getRemoveExpired();
        assertThat(outcome.getRemoved()).isZero();
        assertThat(outcome.getLookedAt()).as("the entries of never and ranged").isEqualTo(2);
        assertThat(state.values()).containsOnlyKeys(bytes("later"), bytes("never"));
        assertThat(state.changes).isEmpty();
        assertThat(state.expiryIndex()).containsExactly(new ExpiryEntry(1101, bytes("later")));
    }

    @Test
    void aKeyRewrittenInTheSameBatchIsNotRemovedForItsFormerExpiryTime() {
        state.apply(1000, setFor("a", 10), setFor("b", 10), setFor("c", 10), setFor("d", 10));
        var outcomes = state.apply(
                1010, set("a"), setFor("b", 5), deleteRange("c", "d"), Operations.removeExpired(100), setFor("d", 7));
        assertThat(outcomes.get(3).getRemoveExpired().getRemoved())
                .as("of d alone")
                .isEqualTo(1);
        assertThat(outcomes.get(3).getRemoveExpired().getLookedAt())
                .as("b has a new entry")
                .isEqualTo(3);
        assertThat(state.values()).containsOnlyKeys(bytes("a"), bytes("b"), bytes("d"));
        assertThat(state.expiryIndex())
                .containsExactly(new ExpiryEntry(1015, bytes("b")), new ExpiryEntry(1017, bytes("d")));
    }

    @Test
    void twoRemovalsInOneBatchLookAtDifferentEntries() {
        state.apply(1000, setFor("a", 1), setFor("b", 2), setFor("c", 3));
        var outcomes = state.apply(1010, Operations.removeExpired(2), Operations.removeExpired(2));
        assertThat(outcomes)
                .extracting(outcome -> outcome.getRemoveExpired().getRemoved())
                .containsExactly(2, 1);
        assertThat(state.values()).isEmpty();
        assertThat(state.expiryIndex()).isEmpty();
    }

    @Test
    void anExpiryEntryRewrittenAtTheMaximumTimeSurvivesItsRemoval() {
        state.apply(1000, setFor("a", -1));
        // The new value expires at once. Its entry in the expiry index equals the one that was just removed.
        state.apply(Long.MAX_VALUE, Operations.removeExpired(1), setFor("a", 5));
        assertThat(state.expiryIndex()).containsExactly(new ExpiryEntry(Long.MAX_VALUE, bytes("a")));
        state.apply(Long.MAX_VALUE, setFor("a", 5), Operations.removeExpired(1));
        assertThat(state.values()).isEmpty();
        assertThat(state.expiryIndex()).isEmpty();
    }

    @Test
    void removingNothingIsNotAWrite() {
        assertThat(removeExpired(1000, 10).getRemoveExpired())
                .isEqualTo(Outcome.getDefaultInstance().getRemoveExpired());
        assertThat(state.revision).isZero();
    }

    @Test
    void aRemovalWithALimitOutOfRangeIsRejectedAsMalformed() {
        for (int limit : new int[] {0, -1, OperationType.MAX_LOOKED_AT + 1}) {
            assertThat(removeExpired(1, limit).getRejected().getReason()).isEqualTo(ErrorReason.MALFORMED_OPERATION);
        }
    }

    @Test
    void aRemovalOfLargeValuesStopsBeforeItHasReadTooMuch() {
        var large = ByteString.copyFrom(new byte[Chunks.MAX_UNCHUNKED]);
        for (int i = 0; i < 1500; i++) {
            state.apply(1000, Operations.set(bytes("k" + i), large, 1, null));
        }

        assertThat(removeExpired(2000, 2000).getRemoveExpired().getRemoved()).isBetween(1, 1200);
    }

    /** Otherwise neither a snapshot nor a watcher on another node could get the changes of the entry. */
    @Test
    void aRemovalOfKeysWithLongNamesStopsBeforeItsChangesAreTooLarge() {
        String longName = "x".repeat(1_000);
        for (int i = 0; i < 3_000; i++) {
            state.apply(1000, setFor(longName + i, 1));
        }
        // A new primary, so that the removals which the writes have made necessary are not done on the side.
        state.reload();
        int removed = 0;
        while (!state.values().isEmpty()) {
            var outcome = removeExpired(2000, 10_000).getRemoveExpired();
            assertThat(outcome.getRemoved()).isPositive();
            removed += outcome.getRemoved();
            assertThat(StoredChanges.newBuilder()
                            .addAllChanges(state.changes)
                            .build()
                            .getSerializedSize())
                    .isLessThan(SizeLimits.BATCH + Commands.MAX_BYTES);
        }
        assertThat(removed).isEqualTo(3_000);
        assertThat(state.expiryIndex()).isEmpty();
    }

    @Test
    void writersOfExpiringKeysRemoveAsManyAsTheyAdd() {
        for (int round = 0; round < 100; round++) {
            state.apply(1000 + round, expiringSoon(round + "-", 100));
            assertThat(state.expiryIndex().size()).isLessThan(1_200);
        }
    }

    @Test
    void writersWorkOffABurstOfExpiredKeys() {
        state.apply(1000, expiringSoon("burst", 8_000));
        for (int round = 0; round < 100; round++) {
            state.apply(2000 + round, expiringSoon(round + "-", 100));
        }
        assertThat(state.expiryIndex().size()).isLessThan(1_200);
    }

    /** All other writes of the partition wait for a removal. */
    @Test
    void aLightLoadWorksOffABurstInSmallRemovals() {
        state.apply(1000, expiringSoon("burst", 3_000));
        // Nothing has expired yet, so this write clears the debt of the burst.
        state.apply(1000, set("other"));
        for (int round = 0; round < 150; round++) {
            int before = state.expiryIndex().size();
            state.apply(2000, expiringSoon(round + "-", 10));
            assertThat(before - state.expiryIndex().size()).isLessThan(200);
        }
        assertThat(state.expiryIndex().size()).isLessThan(1_700);
    }

    /** Long keys fill an entry with fewer removals than the writes have made necessary. */
    @Test
    void writersWaitWhileRemovalIsBehind() {
        state.apply(1000, expiringSoon("a".repeat(1_000), 3_000));
        var flood = expiringSoon("k", 2_000);
        state.apply(1000, flood);

        assertThat(state.evaluate(2000, flood).size()).isZero();
        state.commit(0);
        assertThat(state.apply(2000, flood)).hasSameSizeAs(flood);
        assertThat(state.values().size()).isLessThanOrEqualTo(5_000);
    }

    private static List<byte[]> expiringSoon(String prefix, int keys) {
        return IntStream.range(0, keys).mapToObj(i -> setFor(prefix + i, 1)).toList();
    }

    private Outcome removeExpired(long timestampMillis, int limit) {
        return state.apply(timestampMillis, Operations.removeExpired(limit)).get(0);
    }

    private static Change expired(String key, long version) {
        return Change.newBuilder()
                .setKind(Change.Kind.EXPIRED)
                .setKey(bytes(key))
                .setVersion(version)
                .build();
    }

    private static byte[] set(String key) {
        return Operations.set(bytes(key), bytes("v"), null);
    }

    private static byte[] setFor(String key, long timeToLiveMillis) {
        return Operations.set(bytes(key), bytes("v"), timeToLiveMillis, null);
    }

    private static byte[] deleteRange(String from, String to) {
        return Operations.deleteRange(new KeySpan(bytes(from), bytes(to)), null);
    }

    private static ByteString bytes(String text) {
        return ByteString.copyFromUtf8(text);
    }
}
