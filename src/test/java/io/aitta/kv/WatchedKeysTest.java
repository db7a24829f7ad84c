package io.aitta.kv;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.aitta.common.SizeLimits;
import io.aitta.kv.rows.EffectsCodec;
import io.aitta.kv.rows.KeySpan;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.record.v1.RedisCommand;
import io.aitta.proto.record.v1.WatchedKey;
import io.aitta.redis.commands.Replies;
import java.util.List;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** EXEC aborts after any write to a watched key, and otherwise only if the primary has lost its history. */
class WatchedKeysTest {
    /** About a hundred removals. */
    private static final int SMALL_HISTORY_BYTES = 10_000;

    private RemovalHistory history = new RemovalHistory(1 << 20);
    private final Partition partition = new Partition();

    private final class Partition {
        final MemoryState state = new MemoryState();
        Evaluator evaluator;
        long nowMillis = 1_000;

        Partition() {
            failOver(0);
        }

        void failOver(long recoveryEpoch) {
            evaluator = new EvaluatorBuilder(state, state.applied.build())
                    .recordingRemovalsIn(history)
                    .inRecoveryEpoch(recoveryEpoch)
                    .build();
        }

        /** Returns the last outcome. */
        Outcome apply(List<byte[]> operations) {
            var result = evaluator.evaluate(operations, nowMillis, SizeLimits.BATCH);
            assertThat(result.bugs()).isEmpty();
            assertThat(result.outcomes()).hasSameSizeAs(operations);
            state.changes = List.of();
            state.write(EffectsCodec.decode(result.entry()));
            evaluator.applied();
            return state.parse(Outcome.parser(), result.outcomes().get(operations.size() - 1));
        }

        /** @param steps separated by commas. Each is a log entry, or lets time pass */
        void run(String steps) {
            for (String step : steps.split(", ")) {
                if (step.equals("wait")) {
                    nowMillis += 1_000;
                } else {
                    var outcome = apply(List.of(operation(step)));
                    assertThat(outcome.hasRejected()
                                    || !outcome.getRedis().getReason().isEmpty())
                            .as("%s has failed: %s", step, outcome)
                            .isFalse();
                }
            }
        }

        void createAndDeleteOtherKeys(int count) {
            apply(IntStream.range(0, count)
                    .boxed()
                    .flatMap(i -> Stream.of(operation("set other" + i + " 1"), operation("del other" + i)))
                    .toList());
        }

        WatchedKey watch(String key) {
            var read = Commands.read(Commands.command("watch", key));
            var reply = state.get(read, nowMillis).getRedis();
            return WatchedKey.newBuilder()
                    .setKey(ByteString.copyFromUtf8(key))
                    .setVersion(reply.getElements(0).getInteger())
                    .setRevision(reply.getElements(1).getInteger())
                    .build();
        }

        /** @param before operations in the same log entry */
        boolean commits(WatchedKey watched, String... before) {
            byte[] exec = Commands.write(
                    Commands.multi(List.of()).toBuilder().addWatched(watched).build());
            var outcome = apply(Stream.concat(Stream.of(before).map(WatchedKeysTest::operation), Stream.of(exec))
                    .toList());
            assertThat(outcome.hasRedis()).isTrue();
            return !outcome.getRedis().equals(Replies.NIL_ARRAY);
        }
    }

    /** A Redis command, several with {@code +} as a transaction, or one of three other operations. */
    private static byte[] operation(String step) {
        String[] words = step.split(" ");
        return switch (words[0]) {
            case "sweep" -> Operations.removeExpired(100);
            case "grpc-delete" -> Operations.delete(ByteString.copyFromUtf8(words[1]), null);
            case "delete-range" ->
                Operations.deleteRange(
                        new KeySpan(ByteString.copyFromUtf8(words[1]), ByteString.copyFromUtf8(words[2])), null);
            default -> {
                var commands = Stream.of(step.split(" \\+ "))
                        .map(WatchedKeysTest::command)
                        .toList();
                var request = Commands.multi(commands).toBuilder().setTransaction(commands.size() > 1);
                yield Commands.write(request.build());
            }
        };
    }

    private static RedisCommand command(String line) {
        return Commands.command((Object[]) line.split(" "));
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "set k 1, del k",
                "set k 1, getdel k",
                "set k 1, grpc-delete k",
                "set k 1 + del k",
                "setrange k 20000 x + del k",
                "rpush k a, lpop k",
                "rpush k a, ltrim k 1 0",
                "sadd k a, smove k other a",
                "zadd k 1 a, zrem k a",
                "hset k f 1, hdel k f",
                "sadd k a, sinterstore k missing",
                "set k 1, rename k other",
                "set other 1, rename other k, rename k other",
                "set k 1 px 5, wait",
                "set k 1 px 5, wait, sweep",
                "set k 1 px 5, wait, del k",
                "hset k f 1, hpexpire k 5 fields 1 f, wait",
                "hset k f 1, hpexpire k 5 fields 1 f, wait, sweep",
                "set k 1, flushdb",
                "set k 1 + flushdb",
                "set k 1, delete-range a z",
                "rpush k a, delete-range a z"
            })
    void aMissingKeyThatIsCreatedAndDeletedAbortsTheTransactionButNotItsRetry(String steps) {
        var watched = partition.watch("k");

        partition.run(steps);

        assertThat(partition.watch("k").getVersion()).isZero();
        assertThat(partition.commits(watched)).isFalse();
        assertThat(partition.commits(partition.watch("k"))).isTrue();
    }

    @ParameterizedTest
    @ValueSource(strings = {"pexpire k 100", "getex k px 100", "ltrim list 0 -1"})
    void aWriteThatChangesNothingAbortsAsInRedis(String write) {
        partition.run("set k 1 px 100, rpush list a b");
        var watched = partition.watch(write.split(" ")[1]);

        partition.run(write);

        assertThat(partition.commits(watched)).isFalse();
        assertThat(partition.state.expiryIndex()).hasSize(1);
        assertThat(partition.state.fields().get(ByteString.copyFromUtf8("list")))
                .hasSize(2);
    }

    @Test
    void writesInTheEntryOfTheTransactionCount() {
        assertThat(partition.commits(partition.watch("k"), "set k 1", "del k")).isFalse();
    }

    @ParameterizedTest
    @ValueSource(strings = {"sweep", "del k", "flushdb", "rpush other a, delete-range l z", "set other 1, del other"})
    void aKeyThatExpiredBeforeTheWatchDoesNotAbortTheTransaction(String steps) {
        partition.run("set k 1 px 5, wait");
        var watched = partition.watch("k");

        partition.run(steps);

        assertThat(partition.commits(watched)).isTrue();
    }

    @Test
    void thousandsOfOtherDeletionsAbortNothing() {
        var watched = partition.watch("k");

        for (int i = 0; i < 3; i++) {
            partition.createAndDeleteOtherKeys(2_000);
        }

        assertThat(partition.commits(watched)).isTrue();
    }

    @Test
    void aRejectedTransactionHasRemovedNothing() {
        var watched = partition.watch("k");

        var outcome = partition.apply(List.of(operation("set k 1 + del k + flushdb + get " + "long".repeat(500))));

        assertThat(outcome.hasRejected()).isTrue();
        assertThat(partition.commits(watched)).isTrue();
    }

    @Test
    void aRemovalThatAnotherPartitionHasEvictedStillAborts() {
        history = new RemovalHistory(SMALL_HISTORY_BYTES);
        var quiet = new Partition();
        var written = new Partition();
        var atQuiet = quiet.watch("k");
        var atWritten = written.watch("k");
        var sibling = written.watch("never written");
        written.run("set k 1, del k");

        new Partition().createAndDeleteOtherKeys(1_000);

        assertThat(written.commits(atWritten)).isFalse();
        assertThat(written.commits(sibling))
                .as("the removal is no longer known")
                .isFalse();
        assertThat(written.commits(written.watch("k"))).isTrue();
        assertThat(quiet.commits(atQuiet)).isTrue();
    }

    @Test
    void aNewPrimaryAbortsATransactionOnlyIfItCannotRuleOutAChange() {
        partition.run("set existing 1");
        var existing = partition.watch("existing");
        var beforeTheWrites = partition.watch("k");
        partition.run("set k 1, del k");
        var afterTheWrites = partition.watch("k");

        partition.failOver(0);

        assertThat(partition.commits(beforeTheWrites)).isFalse();
        assertThat(partition.commits(afterTheWrites)).isTrue();
        assertThat(partition.commits(existing)).isTrue();
    }

    /** The recovery may have lost a write to the key that the client has read. */
    @Test
    void aForcedRecoveryAbortsAllTransactionsButNotTheirRetries() {
        partition.run("set existing 1");
        var watched = List.of(partition.watch("existing"), partition.watch("missing"));

        partition.failOver(1);

        assertThat(watched).noneMatch(partition::commits);
        assertThat(List.of(partition.watch("existing"), partition.watch("missing")))
                .allMatch(partition::commits);
    }
}
