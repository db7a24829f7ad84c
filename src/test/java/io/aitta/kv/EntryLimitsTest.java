package io.aitta.kv;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.aitta.common.SizeLimits;
import io.aitta.proto.record.v1.Operation;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.record.v1.SessionStamp;
import io.aitta.proto.v1.ErrorReason;
import java.util.Collections;
import java.util.List;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** What does not fit into a log entry waits for the next one; only what could never fit is rejected. */
@Tag("slow")
class EntryLimitsTest {
    private static final ByteString LARGE = ByteString.copyFrom(new byte[512 << 10]);
    private static final ByteString HASH = ByteString.copyFromUtf8("h");

    /** This many large values exceed the default size limit of a request. */
    private static final int TOO_MANY = SizeLimits.DEFAULT_REQUEST / LARGE.size();

    private final MemoryState state = new MemoryState();

    @Test
    void smallAppendsToAnUnchunkedValueAreSpreadOverEntriesAndNoneIsRejected() {
        state.apply(1, Operations.set(key(0), LARGE.substring(0, 16_000), null));

        var outcomes =
                state.apply(2, Collections.nCopies(100, TestOperations.append(key(0), HASH, 0, LARGE.size(), null)));

        assertThat(outcomes.stream().map(outcome -> outcome.getAppend().getLength()))
                .containsExactlyElementsOf(IntStream.rangeClosed(16_001, 16_100)
                        .mapToObj(i -> (long) i)
                        .toList());
        assertThat(state.entries).hasSize(3).allMatch(entry -> entry.length <= SizeLimits.BATCH);
    }

    @Test
    void anOperationThatWaitsForTheNextEntryLeavesNoTrace() {
        var waiting = Operations.set(key(2), LARGE, stamp("client", 1));

        assertThat(state.evaluate(1, List.of(Operations.set(key(1), LARGE, null), waiting)))
                .hasSize(1);
        state.commit(0);

        assertThat(state.values()).containsOnlyKeys(key(1));
        assertThat(state.sessionRows()).isEmpty();
        assertThat(state.apply(2, waiting).get(0).getSet().getVersion()).isEqualTo(2);
    }

    @Test
    void anEntryEndsWhenItsOperationsHaveReadMuch() {
        storeLargeValues(50);
        var counts = IntStream.range(0, 50)
                .mapToObj(i -> Commands.write("bitcount", key(i)))
                .toList();

        assertThat(state.evaluate(2, counts))
                .hasSize(SizeLimits.ENTRY_WORK / LARGE.size())
                .allMatch(Outcome::hasRedis);
    }

    @Test
    void aTransactionMayReadMoreThanItMayChange() {
        storeLargeValues(TOO_MANY + 10);
        var deletes = IntStream.range(0, TOO_MANY + 10)
                .boxed()
                .flatMap(i -> Stream.of(Commands.command("bitcount", key(i)), Commands.command("del", key(i))))
                .toList();
        state.readBytes = 0;

        var outcome = state.apply(2, Commands.write(Commands.multi(deletes))).get(0);

        assertThat(outcome.getRedis().getElementsCount()).isEqualTo(deletes.size());
        assertThat(state.readBytes).isGreaterThan(SizeLimits.DEFAULT_REQUEST);
        assertThat(state.values()).isEmpty();
    }

    /** The row of each field repeats the key, so a small operation could write more than 100 MB. */
    @Test
    void theKeyCountsForEachField() {
        var longKey = ByteString.copyFrom(new byte[1024]);
        var set = Operation.newBuilder();
        for (int i = 0; i < 10_000; i++) {
            set.getSetFieldsBuilder().addFieldsBuilder().setName(key(i)).setValue(ByteString.EMPTY);
        }
        set.getSetFieldsBuilder().setKey(longKey);
        var ofLongKey = Commands.limited(Operations.encode(set, null));
        set.getSetFieldsBuilder().setKey(HASH);

        var outcomes = state.apply(1, ofLongKey, Operations.encode(set, null), Commands.write("copy", HASH, longKey));

        assertThat(outcomes.get(0).getRejected().getReason()).isEqualTo(ErrorReason.REQUEST_TOO_LARGE);
        assertThat(state.fields().get(HASH)).hasSize(10_000);
        assertThat(outcomes.get(2).getRejected().getReason()).isEqualTo(ErrorReason.REQUEST_TOO_LARGE);
        assertThat(state.fields()).containsOnlyKeys(HASH);
    }

    @Test
    void aHashOfLargeFieldsIsNeitherCopiedNorReadToItsEndButCanBeDeleted() {
        storeLargeFields(100);
        state.readBytes = 0;

        var outcomes = state.apply(2, Commands.write("copy", HASH, key(0)), Operations.delete(HASH, null));

        assertThat(outcomes.get(0).getRejected().getReason()).isEqualTo(ErrorReason.REQUEST_TOO_LARGE);
        assertThat(outcomes.get(1).getDelete().getExisted()).isTrue();
        assertThat(state.readBytes).isLessThan(SizeLimits.DEFAULT_REQUEST / 3);
        assertThat(state.fields()).isEmpty();
    }

    @Test
    void aPageOfNamesEndsWhenManyValuesWereReadForIt() {
        storeLargeFields(3);
        var command =
                Commands.command("hkeys", HASH).toBuilder().setMaxItems(10).build();
        var page = state.get(Commands.read(command), 2).getRedis();

        assertThat(Commands.texts(page)).containsExactly("k0");
        assertThat(page.hasNext()).isTrue();
    }

    /** The largest changes, the largest outcome, and the end of all other sessions with all their rows. */
    @Test
    void theLargestEntryIsWithinItsLimit() {
        var limits = SessionTable.Limits.DEFAULT;
        for (int sequence = 1; sequence <= limits.outcomes() / limits.sessions(); sequence++) {
            int number = sequence;
            state.apply(
                    1,
                    IntStream.range(0, limits.sessions())
                            .mapToObj(client -> Operations.marker(HASH, stamp("%064d".formatted(client), number)))
                            .toList());
        }
        storeLargeValues(1);
        state.apply(1, Operations.set(key(3), LARGE.substring(0, 490_000), null));
        var transaction = Commands.multi(List.of(
                Commands.command("get", key(0)),
                Commands.command("copy", key(3), key(1)),
                Commands.command("copy", key(3), key(2))));

        state.pass(2 * SessionTable.MAX_UNUSED_MILLIS);
        var outcome = state.apply(
                2 * SessionTable.MAX_UNUSED_MILLIS,
                Operations.encode(
                        Operation.newBuilder().setRedis(transaction),
                        stamp("c", 1).toBuilder().setStartedMillis(5).build()));

        assertThat(outcome).allMatch(Outcome::hasRedis);
        assertThat(state.sessionRows()).hasSize(1);
        assertThat(state.entries.get(0).length).isBetween(1_600_000, 2 * Commands.MAX_BYTES);
    }

    private void storeLargeValues(int count) {
        state.apply(
                1,
                IntStream.range(0, count)
                        .mapToObj(i -> Operations.set(key(i), LARGE, null))
                        .toList());
    }

    private void storeLargeFields(int count) {
        for (int i = 0; i < count; i++) {
            var set = Operation.newBuilder();
            set.getSetFieldsBuilder()
                    .setKey(HASH)
                    .addFieldsBuilder()
                    .setName(key(i))
                    .setValue(LARGE);
            state.apply(1, Operations.encode(set, null));
        }
    }

    private static SessionStamp stamp(String client, long sequence) {
        return SessionStamp.newBuilder()
                .setClientId(ByteString.copyFromUtf8(client))
                .setSequence(sequence)
                .build();
    }

    private static ByteString key(int number) {
        return ByteString.copyFromUtf8("k" + number);
    }
}
