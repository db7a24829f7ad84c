package io.aitta.redis;

import static io.aitta.kv.Commands.command;
import static io.aitta.kv.Commands.multi;
import static io.aitta.kv.Commands.write;
import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.aitta.kv.Commands;
import io.aitta.kv.MemoryState;
import io.aitta.kv.Operations;
import io.aitta.kv.TestOperations;
import io.aitta.proto.record.v1.Change;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.record.v1.RedisRequest;
import io.aitta.proto.record.v1.WatchedKey;
import io.aitta.proto.v1.Condition;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.RedisReply;
import io.aitta.redis.commands.Replies;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Checks what Redis commands do to a partition. {@code CommandsTest} has the replies that clients get. */
class RedisCommandsTest {
    private static final ByteString H = bytes("h");

    private final MemoryState state = new MemoryState();

    @Test
    void removingTheLastFieldRemovesTheKey() {
        assertThat(run("hset", H, "a", 1, "b", 2).getInteger()).isEqualTo(2);
        assertThat(run("hset", H, "b", 3, "c", 4).getInteger()).isEqualTo(1);
        assertThat(run("hdel", H, "a", "a", "x").getInteger()).isEqualTo(1);

        assertThat(run("hdel", H, "b", "c").getInteger()).isEqualTo(2);

        assertThat(state.values()).isEmpty();
        assertThat(state.changes).extracting(Change::getKind).containsExactly(Change.Kind.DELETE);
    }

    @Test
    void onlyMissingFieldsAreSetOnRequest() {
        run("hset", H, "a", 1);

        assertThat(run("hsetnx", H, "a", 2)).isEqualTo(Replies.flag(false));

        assertThat(state.fields().get(H)).containsEntry(bytes("a"), bytes("1"));
        assertThat(state.revision).isEqualTo(1);
    }

    @Test
    void anOperationOnTheWrongTypeIsRejectedAndChangesNothing() {
        run("hset", H, "a", 1);
        for (String wrong :
                List.of("incr h", "set h v GET", "set h v IFEQ 1", "getdel h", "getex h PX 5", "append h v")) {
            assertThat(run((Object[]) wrong.split(" ")).getReason()).as(wrong).isEqualTo(ErrorReason.WRONG_TYPE.name());
        }
        for (byte[] wrong : List.of(
                TestOperations.increment(H, 1, 0, null),
                TestOperations.set(H, H, 0, null, true, null),
                TestOperations.set(H, H, 0, Condition.newBuilder().setValue(H).build(), false, null),
                Operations.delete(H, null, true, null),
                TestOperations.append(H, H, 0, 10, null))) {
            assertThat(apply(wrong).getRejected().getReason()).isEqualTo(ErrorReason.WRONG_TYPE);
        }
        assertThat(state.revision).isEqualTo(1);

        run("set", H, 1);
        assertThat(run("hset", H, "a", 1).getReason()).isEqualTo(ErrorReason.WRONG_TYPE.name());
        assertThat(run("hdel", H, "a").getReason()).isEqualTo(ErrorReason.WRONG_TYPE.name());
        assertThat(state.read("h")).contains("1");
    }

    @Test
    void fieldsAreIncrementedLikeValues() {
        assertThat(run("hincrby", H, "n", 5).getInteger()).isEqualTo(5);
        assertThat(run("hincrbyfloat", H, "n", "0.25").getText()).isEqualTo(bytes("5.25"));
        assertThat(run("hincrby", H, "n", 5).getReason()).isEqualTo(ErrorReason.NOT_A_NUMBER.name());
        assertThat(state.fields().get(H)).containsOnlyKeys(bytes("n"));
    }

    @Test
    void bytesAreWrittenOverAPartOfAValue() {
        run("set", "k", "Hello World");
        assertThat(run("setrange", "k", 6, "Redis").getInteger()).isEqualTo(11);
        assertThat(run("setrange", "k", 0, "J").getInteger()).isEqualTo(11);
        assertThat(run("setrange", "k", 13, "!").getInteger()).isEqualTo(14);
        assertThat(apply(write("setrange", "k", Long.MAX_VALUE, "!"))
                        .getRejected()
                        .getMessage())
                .startsWith("string exceeds maximum allowed size");
        assertThat(state.read("k")).contains("Jello Redis\0\0!");
    }

    @Test
    void aSetCanKeepTheTimeToLiveOrGiveAnExpiryTime() {
        run("set", H, 1, "PXAT", 1500);
        run("set", H, 2, "KEEPTTL");
        assertThat(state.values().get(H).getExpiresAtMillis()).isEqualTo(1500);

        state.apply(1500, write("set", H, 2, "KEEPTTL"));
        assertThat(state.values().get(H).getExpiresAtMillis()).isZero();
    }

    @ParameterizedTest
    @CsvSource({
        "10.5, 0.1, 10.6",
        "5.0e3, 2.0e2, 5200",
        "3, 1.000000000000000005, 4",
        "1, -1.1, -0.1",
        "-1, 1, 0",
        "+.5, 5., 5.5",
        "17179869184, 1.5, 17179869185.5",
        "1e-30, 0, 0"
    })
    void decimalNumbersAreAddedAndFormattedAsInRedis(String value, String amount, String sum) {
        run("set", "k", value);
        assertThat(run("incrbyfloat", "k", amount).getText()).isEqualTo(bytes(sum));
        assertThat(state.read("k")).contains(sum);
    }

    @ParameterizedTest
    @CsvSource({
        "1e999999999, 1, NOT_A_NUMBER",
        "1, 1e9999, NOT_A_NUMBER",
        "1e400, 1, NOT_A_NUMBER",
        "x, 1, NOT_A_NUMBER",
        "' 1', 1, NOT_A_NUMBER",
        "9e307, 9.9e307, OVERFLOW"
    })
    void anInvalidOrTooLargeDecimalNumberIsRejected(String value, String amount, ErrorReason reason) {
        run("set", "k", value);
        assertThat(run("incrbyfloat", "k", amount).getReason()).isEqualTo(reason.name());
        assertThat(state.read("k")).contains(value);
    }

    @ParameterizedTest
    @CsvSource({
        "0, NX, 1500, true",
        "1200, NX, 1500, false",
        "0, XX, 1500, false",
        "1200, XX, 1500, true",
        "0, GT, 1500, false",
        "1200, GT, 1500, true",
        "1200, GT, 1100, false",
        "1200, GT, 1200, false",
        "0, LT, 1500, true",
        "1200, LT, 1500, false",
        "1200, LT, 1100, true",
        "1200, LT, 1200, false"
    })
    void aNewTimeToLiveCanDependOnTheCurrentTimeToLive(long before, String option, long after, boolean applies) {
        apply(Operations.set(H, H, before == 0 ? 0 : before - 1000, null));

        assertThat(run("pexpireat", H, after, option)).isEqualTo(Replies.flag(applies));
        assertThat(state.values().get(H).getExpiresAtMillis()).isEqualTo(applies ? after : before);
    }

    @Test
    void aHashTooLargeToBeMovedAtOnceIsNotMoved() {
        for (String name : List.of("a", "b", "c", "d")) {
            run("hset", H, name, "x".repeat(Commands.MAX_BYTES / 3));
        }

        assertThat(apply(write("rename", H, "to")).getRejected().getReason()).isEqualTo(ErrorReason.REQUEST_TOO_LARGE);
        assertThat(state.values()).containsOnlyKeys(H);

        run("hdel", H, "a", "b");
        assertThat(run("rename", H, "to")).isEqualTo(Replies.OK);
        assertThat(state.values()).containsOnlyKeys(bytes("to"));
    }

    @Test
    void theCommandsOfATransactionRunThoughOneFails() {
        run("set", "text", "x");
        var transaction =
                multi(List.of(command("hset", H, "a", 1), command("incr", "text"), command("hget", H, "a"))).toBuilder()
                        .addWatched(
                                WatchedKey.newBuilder().setKey(bytes("text")).setVersion(1))
                        .build();

        var replies = apply(write(transaction)).getRedis();

        assertThat(state.values().get(H).getVersion()).isEqualTo(2);
        assertThat(replies.getElements(1).getReason()).isEqualTo(ErrorReason.NOT_A_NUMBER.name());
        assertThat(replies.getElements(2).getText()).isEqualTo(bytes("1"));

        run("set", "text", "y");
        assertThat(apply(write(transaction)).getRedis()).isEqualTo(Replies.NIL_ARRAY);
        assertThat(state.changes).isEmpty();
    }

    @Test
    void aTransactionThatChangesTooMuchLeavesNothingOfAHash() {
        run("hset", H, "a", 1);
        var large = "x".repeat(Commands.MAX_BYTES / 3);
        var commands = new ArrayList<>(List.of(command("hdel", H, "a")));
        List.of("b", "c", "d").forEach(name -> commands.add(command("hset", H, name, large)));

        assertThat(apply(write(multi(commands))).getRejected().getReason()).isEqualTo(ErrorReason.REQUEST_TOO_LARGE);
        assertThat(state.fields().get(H)).containsOnlyKeys(bytes("a"));
        assertThat(state.changes).isEmpty();
    }

    @Test
    void aTransactionWhoseReplyIsTooLargeHasNoEffect() {
        run("set", "k", "x".repeat(Commands.MAX_BYTES / 2));

        var outcome = apply(write(multi(List.of(command("get", "k"), command("getdel", "k")))));

        assertThat(outcome.getRejected().getReason()).isEqualTo(ErrorReason.RESPONSE_TOO_LARGE);
        assertThat(state.read("k")).isPresent();
    }

    @Test
    void thePrimaryDoesNotTrustTheSendersChecks() {
        for (byte[] malformed : List.of(
                write("nosuch", H),
                write(RedisRequest.getDefaultInstance()),
                write(multi(List.of(command("set", H, 1), command()))))) {
            assertThat(apply(malformed).getRejected().getReason()).isEqualTo(ErrorReason.MALFORMED_OPERATION);
        }
        assertThat(run("hset", H).getKind()).isEqualTo(RedisReply.Kind.ERROR);
        assertThat(apply(write("set", "", 1)).getRejected().getMessage()).isEqualTo("a key has at least one byte");
        assertThat(state.values()).isEmpty();
    }

    @Test
    void aReadCannotWrite() {
        var reply = state.get(Commands.read(command("set", H, 1)), 1000).getRedis();

        assertThat(reply.getReason()).isEqualTo(ErrorReason.INTERNAL.name());
        assertThat(state.values()).isEmpty();
    }

    private RedisReply run(Object... arguments) {
        var outcome = apply(write(arguments));
        assertThat(outcome.hasRedis()).as("%s", outcome.getRejected()).isTrue();
        return outcome.getRedis();
    }

    private Outcome apply(byte[] operation) {
        return state.apply(1000, operation).get(0);
    }

    private static ByteString bytes(String text) {
        return ByteString.copyFromUtf8(text);
    }
}
