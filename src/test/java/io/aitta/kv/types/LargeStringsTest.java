package io.aitta.kv.types;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.aitta.kv.Commands;
import io.aitta.kv.MemoryRedis;
import io.aitta.kv.MemoryState;
import io.aitta.kv.Operations;
import io.aitta.kv.TestOperations;
import io.aitta.kv.rows.Chunks;
import io.aitta.proto.record.v1.Change;
import io.aitta.proto.record.v1.GetOperation;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.v1.Condition;
import java.util.List;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/** Checks what {@code RedisDifferentialTest} cannot: what commands on large strings cost, and which rows they leave. */
class LargeStringsTest {
    private static final ByteString KEY = ByteString.copyFromUtf8("k");
    private static final String LARGE = "x".repeat(500_000);

    /** Covers headers, and the names of all chunks. */
    private static final int OVERHEAD = 1_000;

    private final MemoryRedis redis = new MemoryRedis();
    private final MemoryState state = redis.state;

    private void setLarge() {
        assertThat(redis.call("set k " + LARGE + " px 1000")).isEqualTo("OK");
        state.readBytes = 0;
        state.entries.clear();
    }

    private void assertCost(int chunksRead, int chunksLogged) {
        assertThat(state.readBytes).as("bytes read").isLessThan(chunksRead * Chunks.BYTES + OVERHEAD);
        assertThat(state.entries.stream().mapToInt(entry -> entry.length).sum())
                .as("bytes logged")
                .isLessThan(chunksLogged * Chunks.BYTES + OVERHEAD);
    }

    @ParameterizedTest
    @CsvSource({
        "expire k 100, 1, 0, 0",
        "persist k, 1, 0, 0",
        "strlen k, 500000, 0, 0",
        "type k, string, 0, 0",
        "exists k, 1, 0, 0",
        "ttl k, 1, 0, 0",
        "object encoding k, raw, 0, 0",
        "memory usage k, 500001, 0, 0",
        "del k, 1, 0, 0",
        "set k small, OK, 0, 0",
        "delifeq k other, 0, 0, 0",
        "append k y, 500001, 1, 1",
        "setbit k 1000000 1, 0, 1, 1",
        "setbit k 1000000 0, 0, 1, 0",
        "getbit k 1000001, 1, 1, 0",
        "setrange k 8191 yy, 500000, 2, 2",
        "getrange k 8191 8192, xx, 2, 0",
        "bitcount k 100000 100001, 8, 1, 0",
        "bitpos k 1, 1, 8, 0",
        "bitfield k incrby u8 #9 1 incrby u8 #10 1 get u8 #99999, '[121, 121, 120]', 2, 1"
    })
    void aCommandReadsAndLogsOnlyTheChunksThatItTouches(
            String command, String reply, int chunksRead, int chunksLogged) {
        setLarge();
        assertThat(redis.call(command)).hasToString(reply);
        assertCost(chunksRead, chunksLogged);
    }

    @Test
    void grpcOperationsReadAndLogOnlyTheChunksThatTheyTouch() {
        setLarge();
        var isOther = Condition.newBuilder().setValue(KEY).build();
        var outcomes = state.apply(
                1,
                TestOperations.expire(KEY, 5000, null),
                TestOperations.expire(KEY, 0, null),
                TestOperations.set(KEY, KEY, 0, isOther, false, null),
                TestOperations.append(KEY, KEY, 0, 512 << 10, null));
        assertThat(outcomes).noneMatch(Outcome::hasRejected);
        var header = state.get(
                GetOperation.newBuilder().setKey(KEY).setOmitsBytes(true).build(), 1);
        assertThat(header.getValue().getVersion())
                .isEqualTo(outcomes.get(3).getAppend().getVersion());
        assertCost(1, 1);
    }

    @Test
    void appendingNothingStillGivesANewVersion() {
        setLarge();
        var append = state.apply(1, TestOperations.append(KEY, ByteString.EMPTY, 0, 512 << 10, null));
        assertThat(append.get(0).getAppend().getVersion())
                .isEqualTo(state.values().get(KEY).getVersion());
        assertCost(0, 0);
    }

    @Test
    void aChunkIsLoggedOnceHoweverManyFieldsOfItChange() {
        setLarge();
        var steps = IntStream.range(0, 2000).mapToObj(i -> " incrby u8 #" + i + " 1");
        assertThat(redis.list("bitfield k" + steps.collect(Collectors.joining())))
                .hasSize(2000);
        assertCost(1, 1);
    }

    @Test
    void aStringIsOneRowUpToTheThreshold() {
        redis.call("set k " + "x".repeat(Chunks.MAX_UNCHUNKED - 1));
        redis.call("append k y");
        assertThat(state.changes).extracting(Change::getKind).containsExactly(Change.Kind.SET);
        assertThat(state.fields()).isEmpty();
        assertThat(state.applied.getMayHoldCollections()).isFalse();

        redis.call("append k z");
        assertThat(state.changes).extracting(Change::getKind).containsExactly(Change.Kind.FIELDS_CHANGED);
        assertThat(state.fields().get(KEY)).hasSize(3);
    }

    @Test
    void aStringOfManyMegabytesTakesOnlyTheChunksThatWereWritten() {
        int length = 64 << 20;
        var request = Commands.request(Commands.command("setrange", "k", length - 1, "z")).toBuilder();
        request.getTableBuilder().setMaxValueBytes(length);
        state.apply(1, Commands.write(request.build()));
        assertCost(0, 1);
        assertThat(redis.call("getrange k -2 -1")).isEqualTo("\0z");
        assertThat(redis.call("bitcount k")).isEqualTo(5L);
        assertThat(redis.call("del k")).isEqualTo(1L);
        assertCost(2, 0);
        assertThat(state.fields()).isEmpty();
    }

    /** Also after a failover, when only the apply state says that a set has to look for chunks. */
    @ParameterizedTest
    @ValueSource(strings = {"set k small", "del k", "flushdb", "rename other k", "bitop not k other"})
    void noChunkOutlivesItsString(String command) {
        redis.call("set other small");
        setLarge();
        state.reload();
        redis.call(command);
        assertThat(state.fields()).isEmpty();
    }

    @Test
    void anExpiredStringLeavesNothingInTheGapsOfItsSuccessor() {
        setLarge();
        state.apply(2000, Commands.write("setrange", "k", 100_000, "y"));
        assertThat(state.changes).extracting(Change::getKind).startsWith(Change.Kind.EXPIRED);
        assertThat(state.read("k")).contains("\0".repeat(100_000) + "y");
    }

    @Test
    void theSweeperRemovesTheChunks() {
        setLarge();
        state.apply(2000, Operations.removeExpired(10));
        assertCost(0, 0);
        assertThat(state.values()).isEmpty();
        assertThat(state.fields()).isEmpty();
    }

    @Test
    void aTransactionSeesItsOwnChunks() {
        var multi = Commands.multi(List.of(
                Commands.command("set", "k", LARGE),
                Commands.command("set", "k", "y".repeat(20_000)),
                Commands.command("setrange", "k", 40_000, "z"),
                Commands.command("get", "k")));
        var replies = state.apply(1, Commands.write(multi)).get(0).getRedis();
        assertThat(replies.getElements(3).getText().toStringUtf8())
                .isEqualTo("y".repeat(20_000) + "\0".repeat(20_000) + "z");
        assertThat(state.fields().get(KEY)).hasSize(4);
    }

    @Test
    void sortLcsAndDumpSeeOneString() {
        String value = "ab".repeat(10_000);
        redis.call("set k " + value);
        redis.call("rpush list k");
        redis.call("set short aab");
        assertThat(redis.list("sort list by nosort get *")).containsExactly(value);
        assertThat(redis.call("lcs k short")).isEqualTo("aab");
        var payload = state.get(Commands.read(Commands.command("dump", "k")), 1)
                .getRedis()
                .getText();
        state.apply(1, Commands.write("restore", "copy", 0, payload));
        assertThat(state.read("copy")).contains(value);
    }
}
