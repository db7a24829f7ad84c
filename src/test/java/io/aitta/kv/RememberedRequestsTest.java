package io.aitta.kv;

import static io.aitta.kv.rows.RequestRows.WINDOW_MILLIS;
import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.aitta.common.SlotRange;
import io.aitta.kv.rows.EffectsCodec;
import io.aitta.kv.rows.KeySpan;
import io.aitta.kv.rows.RequestRows;
import io.aitta.kv.rows.RowLayout;
import io.aitta.proto.record.v1.Effects;
import io.aitta.proto.record.v1.Operation;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.record.v1.RequestId;
import io.aitta.proto.record.v1.SessionStamp;
import io.aitta.proto.record.v1.StoredRequest;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.RedisReply;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Random;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class RememberedRequestsTest {
    private static final long LAST_MILLI = 3_000_000 * WINDOW_MILLIS - 1;

    private final MemoryState state = new MemoryState();

    @Test
    void noClockAndNoFailoverShortensTheMemoryAndAllRowsGoInTheEnd() {
        var random = new Random(1);
        var writtenAt = new ArrayList<Long>();
        long elapsed = 0;
        for (int step = 0; step < 400; step++) {
            long wall = LAST_MILLI + elapsed + random.nextInt(-3, 4) * 3_600_000L;
            int fresh = writtenAt.size();
            writtenAt.add(elapsed);
            state.apply(wall, Operations.removeExpired(10), increment(fresh));
            for (int id = fresh; id >= 0 && elapsed - writtenAt.get(id) < WINDOW_MILLIS; id--) {
                assertThat(run(increment(id), wall).getRedis().getInteger()).isEqualTo(id + 1);
            }
            if (step < 300 && random.nextInt(15) == 0) {
                state.reload();
            }
            state.pass(WINDOW_MILLIS / 10);
            elapsed += WINDOW_MILLIS / 10;
        }
        assertThat(requestRows()).as("those of two periods").isBetween(10L, 21L);

        endPeriod();
        endPeriod();
        assertThat(requestRows()).isZero();
        assertThat(state.applied.hasRequestWindows()).isFalse();
    }

    @ParameterizedTest
    @ValueSource(ints = {90, 120, 150, 210, 330, 630})
    void frequentFailoversNeitherShortenTheMemoryNorStopTheDeletion(int secondsPerTerm) {
        int writesPerPeriod = 60;
        for (int id = 0; id < 12 * writesPerPeriod; id++) {
            int secondOfTerm = id * 10 % secondsPerTerm;
            if (secondOfTerm == 0) {
                state.reload();
            } else if (secondOfTerm % 60 == 0) {
                run(Operations.removeExpired(10), LAST_MILLI);
            }
            for (int sent : new int[] {id, Math.max(0, id - writesPerPeriod + 1)}) {
                assertThat(run(increment(sent), LAST_MILLI).getRedis().getInteger())
                        .isEqualTo(sent + 1);
            }
            // The last minute of a term is not logged, so each of the two periods takes up to twice as long.
            assertThat(requestRows()).isLessThanOrEqualTo(4 * writesPerPeriod);
            state.pass(WINDOW_MILLIS / writesPerPeriod);
        }
    }

    @Test
    void aRowInAnotherWindowOutlastsTheLoggedPeriod() {
        run(increment(1), LAST_MILLI);
        state.pass(WINDOW_MILLIS - 1_000);
        run(Operations.removeExpired(10), LAST_MILLI);
        storeAtVersion6(2, 2);
        run(Operations.removeExpired(10), LAST_MILLI);
        state.pass(WINDOW_MILLIS - 1_000);
        run(Operations.removeExpired(10), LAST_MILLI);

        assertThat(run(increment(2), LAST_MILLI).getRedis().getInteger()).isEqualTo(2);
    }

    @Test
    void theRowsOfClusterVersion6AreFoundAfterTheUpgradeAndThenDeleted() {
        storeAtVersion6(1, 7);
        run(increment(2), LAST_MILLI);
        assertThat(run(increment(1), LAST_MILLI + WINDOW_MILLIS).getRedis().getInteger())
                .isEqualTo(7);
        assertThat(run(increment(2), LAST_MILLI).getRedis().getInteger()).isEqualTo(1);

        endPeriod();
        assertThat(requestRows()).isEqualTo(1);
    }

    @Test
    void aRejectionIsRememberedButNotOneThatAsksForARetry() {
        var key = ByteString.copyFromUtf8("n");
        var stamp = SessionStamp.newBuilder().setClientId(key).setSequence(1).build();
        var attempts = List.of(
                withId(1, TestOperations.increment(key, 1, 0, null)), TestOperations.increment(key, 1, 0, stamp));
        state.diskFull = Optional.of("the disk is full");
        assertThat(state.apply(1, attempts))
                .allMatch(outcome ->
                        outcome.hasRejected() && !outcome.getRejected().getIsFinal());
        state.diskFull = Optional.empty();
        state.apply(1, Operations.set(key, key, null));
        var rejections = state.apply(1, attempts);
        state.apply(1, Operations.delete(key, null));
        state.reload();

        assertThat(rejections)
                .extracting(outcome -> outcome.getRejected().getReason())
                .containsOnly(ErrorReason.NOT_A_NUMBER);
        assertThat(state.apply(1, attempts))
                .isEqualTo(rejections)
                .allMatch(outcome -> outcome.getRejected().getIsFinal());
        assertThat(state.read("n")).isEmpty();
    }

    @Test
    void aFullDiskDoesNotHideTheFirstOutcome() {
        byte[] increment = increment(1);
        run(increment, LAST_MILLI);
        state.diskFull = Optional.of("the disk is full");

        assertThat(run(increment, LAST_MILLI).getRedis().getInteger()).isEqualTo(1);
        assertThat(run(increment(2), LAST_MILLI).getRejected().getReason()).isEqualTo(ErrorReason.DISK_FULL);
    }

    @Test
    void entriesWithoutIdsStayReadableForTheLastRelease() {
        run(Operations.deleteRange(KeySpan.ALL, null), LAST_MILLI);
        assertThat(lastEntry().getRecordVersion()).isEqualTo(EffectsCodec.RECORD_VERSION);
        assertThat(lastEntry().getChanges(0).getKeepsRequests()).isFalse();

        run(increment(1), LAST_MILLI);
        assertThat(lastEntry().getRecordVersion()).isEqualTo(EffectsCodec.REQUESTS_RECORD_VERSION);
    }

    /** A replica of release 0.7.0 stores no period for them, and all replicas must agree. */
    @Test
    void theRowsOfClusterVersion6AreDeletedWithoutALoggedPeriod() {
        storeAtVersion6(1, 1);
        run(Operations.removeExpired(10), LAST_MILLI);
        state.pass(WINDOW_MILLIS / 2);
        run(Operations.removeExpired(10), LAST_MILLI);
        assertThat(lastEntry().getChangesList()).isEmpty();
        endPeriod();
        assertThat(lastEntry().getRecordVersion()).isEqualTo(EffectsCodec.REQUESTS_RECORD_VERSION);
    }

    /** Stores the reply of an increment in the window of the wall clock. */
    private void storeAtVersion6(int id, long reply) {
        var key = ByteString.copyFromUtf8("n");
        var outcome = Outcome.newBuilder().setRedis(RedisReply.newBuilder().setInteger(reply));
        var stored = StoredRequest.newBuilder().setOutcome(outcome.build().toByteString());
        int bucket = SlotRange.ofKey(key.toByteArray()).firstBucket();
        var effects = Effects.newBuilder().setTimestampMillis(LAST_MILLI).setRevision(state.revision);
        effects.addChangesBuilder()
                .setKey(key)
                .getRequestBuilder()
                .setKey(ByteString.copyFrom(RequestRows.key(bucket, RequestRows.windowOf(LAST_MILLI), hashOf(id))))
                .setRow(stored.build().toByteString());
        state.write(effects.build());
        state.reload();
    }

    private static byte[] increment(int id) {
        return withId(id, Commands.write("incr", "n"));
    }

    private static byte[] withId(int id, byte[] operation) {
        return Operations.with(
                operation,
                Operation.newBuilder().setRequestId(RequestId.newBuilder().setHash(hashOf(id))));
    }

    private static ByteString hashOf(int id) {
        return ByteString.copyFromUtf8("%016d".formatted(id));
    }

    private Outcome run(byte[] operation, long nowMillis) {
        return state.apply(nowMillis, operation).get(0);
    }

    private void endPeriod() {
        state.pass(WINDOW_MILLIS);
        run(Operations.removeExpired(10), LAST_MILLI);
    }

    private Effects lastEntry() {
        return EffectsCodec.decode(state.entries.get(0));
    }

    private long requestRows() {
        return state.rows.keySet().stream()
                .filter(key -> RowLayout.typeOf(key) == RowLayout.REQUEST)
                .count();
    }
}
