package io.aitta.kv;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import io.aitta.common.SizeLimits;
import io.aitta.kv.rows.EffectsCodec;
import io.aitta.kv.rows.RowLayout;
import io.aitta.kv.rows.RowReader;
import io.aitta.kv.types.PackedRows;
import io.aitta.proto.record.v1.Change;
import io.aitta.proto.record.v1.StoredValue;
import java.util.Collections;
import java.util.List;
import java.util.Random;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Small collections in one row, and their change into separate rows. */
class PackedCollectionsTest {
    private static final ByteString KEY = ByteString.copyFromUtf8("k");
    private static final Pattern VARIABLE = Pattern.compile("\\$[a-z]");

    /** For any type. */
    private static final String ON_KEYS = ";del $k;rename $k $k;copy $k $k replace;pexpire $k 9$u;persist $k;dump $k"
            + ";memory usage $k;watch $k;set $k v px 1;sweep";

    private final MemoryRedis redis = new MemoryRedis();
    private final MemoryState state = redis.state;

    @Tag("slow")
    @ParameterizedTest
    @ValueSource(
            strings = {
                "hset $k $m $m;hset $k $m 1 $m 2 $m 3;hdel $k $m $m;hincrby $k $m 1;hget $k $m;hgetall $k;hlen $k"
                        + ";hpexpire $k 1$n fields 2 $m $m;hpersist $k fields 1 $m;hscan $k 0;hrandfield $k 2"
                        + ";hset $k $m $v",
                "sadd $k $m;sadd $k $m $m $m;srem $k $m $m;spop $k;smove $k $k $m;smembers $k;sscan $k 0"
                        + ";sunionstore $k $k $k;sdiff $k $k;srandmember $k 2",
                "zadd $k $n $m;zadd $k $n $m $n $m $n $m;zrem $k $m;zpopmin $k;zincrby $k 1 $m;zrank $k $m;zscan $k 0"
                        + ";zrevrange $k 0 -1 withscores;zremrangebyscore $k $n $n;zunionstore $k 2 $k $k",
                "rpush $k $m;lpush $k $m $m $m;rpop $k $n;lmove $k $k left right;linsert $k after $m $m;lrem $k 0 $m"
                        + ";lset $k $n $m;ltrim $k 1 -1;lrange $k 0 -1;lindex $k -$n;sort $k alpha store $k"
                        + ";rpush $k $v"
            })
    void repliesRowsAndEventsAreTheSameAsWithSeparateRows(String commands) {
        var templates = (commands + ";" + commands + ON_KEYS).split(";");
        var separate = new MemoryRedis();
        separate.unpacks = true;
        var random = new Random(1);
        int packedSteps = 0;
        int unpackings = 0;
        for (int step = 0; step < 1_500; step++) {
            String line = expand(templates[random.nextInt(templates.length)], step, random);
            redis.nowMillis = separate.nowMillis += random.nextInt(2);

            assertThat(run(redis, line)).as(line).isEqualTo(run(separate, line));

            assertThat(withoutUnpacking(state.changes)).as(line).isEqualTo(withoutUnpacking(separate.state.changes));
            assertThat(state.values()).as(line).isEqualTo(separate.state.values());
            assertThat(state.fields()).as(line).isEqualTo(separate.state.fields());
            assertThat(state.expiryIndex()).as(line).isEqualTo(separate.state.expiryIndex());
            assertThat(separate.state.isPacked("k0")).isFalse();
            packedSteps += state.isPacked("k0") ? 1 : 0;
            unpackings += state.changes.stream().anyMatch(change -> change.getUnpackedFieldsCount() > 0) ? 1 : 0;
        }
        assertThat(packedSteps).isGreaterThan(100);
        assertThat(unpackings).isGreaterThan(5);
    }

    private static String expand(String template, int step, Random random) {
        return VARIABLE.matcher(template).replaceAll(variable -> switch (variable.group()) {
            case "$k" -> "k" + random.nextInt(2);
            case "$n" -> "" + random.nextInt(5);
            case "$v" -> "v".repeat(random.nextInt(600, 1_100));
            case "$u" -> "" + step;
            default -> {
                int member = random.nextInt(12);
                yield (member == 0 ? "\u00ff" : "m") + ("" + member).repeat(member < 10 ? 1 : 140);
            }
        });
    }

    private static Object run(MemoryRedis redis, String line) {
        redis.state.changes = List.of();
        if (line.equals("sweep")) {
            return redis.state.apply(redis.nowMillis, Operations.removeExpired(2));
        }
        return redis.call(line);
    }

    private static List<Change> withoutUnpacking(List<Change> changes) {
        return changes.stream()
                .map(change -> change.toBuilder().clearUnpackedFields().build())
                .toList();
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "hset k a 1 b 2;hgetall k",
                "sadd k a b;smembers k",
                "zadd k 1 a 2 b;zrange k 0 -1",
                "rpush k a b;lrange k 0 -1"
            })
    void aSmallCollectionIsOneRowOneLookupAndOneTombstone(String commands) {
        redis.call(commands.split(";")[0]);
        assertThat(state.rows).hasSize(1);

        state.reads = 0;
        assertThat(redis.list(commands.split(";")[1])).contains("a", "b");
        assertThat(state.reads).isEqualTo(1);

        redis.call("del k");
        var written = RowLayout.rowsOf(EffectsCodec.decode(state.entries.get(0)), state.applied);
        assertThat(written.rows()).hasSize(1);
        assertThat(written.deletedRanges()).isEmpty();
        assertThat(state.rows).isEmpty();
    }

    @Test
    void aCollectionIsUnpackedAboveTheLimitAndRepackedOnlyWhenItIsReplaced() {
        String fitting = "x".repeat(PackedRows.MAX_BYTES - 11);
        redis.call("hset k a 1 b " + fitting);
        assertThat(state.isPacked("k")).isTrue();

        redis.call("hset k b x" + fitting);
        redis.call("hdel k b");
        assertThat(state.isPacked("k")).isFalse();

        redis.call("rename k renamed");
        assertThat(state.isPacked("renamed")).isTrue();
        assertThat(state.rows).hasSize(1);
        assertThat(redis.list("hgetall renamed")).containsExactly("a", "1");
    }

    @Test
    void aSmallCollectionWithSeparateRowsKeepsThem() {
        redis.call("hset old a 1");
        state.unpackAll();
        redis.call("hset old b 2");
        assertThat(EffectsCodec.decode(state.entries.get(0)).getRecordVersion()).isEqualTo(7);
        redis.call("hset new a 1");
        redis.call("hset new b 2");

        assertThat(state.isPacked("old")).isFalse();
        assertThat(state.isPacked("new")).isTrue();
        assertThat(redis.list("hgetall new"))
                .containsExactly("a", "1", "b", "2")
                .isEqualTo(redis.list("hgetall old"));
    }

    /** Logging the whole hash for each command would take twice the limit. */
    @Test
    void aTransactionMayWriteOneSmallHashThousandsOfTimes() {
        redis.call("hset k padding " + "x".repeat(990));
        var multi = Commands.multi(Collections.nCopies(2_000, Commands.command("hincrby", "k", "n", 1)));

        assertThat(state.apply(1, Commands.write(multi)).get(0).hasRejected()).isFalse();

        assertThat(redis.call("hget k n")).isEqualTo("2000");
        assertThat(state.fields().get(KEY)).hasSize(2);
    }

    /** The keys alternate, so that each lookup reads a header again. */
    @Test
    void aWriteMayLookAtAnyNumberOfPackedCollections() {
        redis.call("hset a f " + "x".repeat(1_000));
        redis.call("hset b f " + "x".repeat(1_000));
        Object[] exists = ("exists" + " a b".repeat(35_000)).split(" ");
        state.readBytes = 0;

        var outcome = state.apply(1, Commands.write(exists)).get(0);

        assertThat(outcome.getRedis().getInteger()).isEqualTo(70_000);
        assertThat(state.readBytes).isGreaterThan(SizeLimits.DEFAULT_REQUEST);
    }

    /** Unpacking a full kilobyte of such rows at once would exceed the limit, so the hash could never grow. */
    @Test
    void aHashWithALongKeyGrowsUnderALowLimit() {
        String key = "k".repeat(1_000);
        redis.maxWriteBytes = 50_000;
        for (int i = 0; i < 200; i++) {
            assertThat(redis.call("hset " + key + " " + i + " v")).isEqualTo(1L);
        }
    }

    @Test
    void aRejectedRequestLeavesACollectionPacked() {
        redis.call("hset k a 1");
        String large = "x".repeat(400_000);
        var commands = IntStream.range(0, 3)
                .mapToObj(i -> Commands.command("hset", "k", i, large))
                .toList();

        var outcomes = state.apply(1, Commands.write(Commands.multi(commands)), Commands.write("hset", "k", "b", 2));

        assertThat(outcomes.get(0).hasRejected()).isTrue();
        assertThat(state.rows).hasSize(1);
        assertThat(redis.list("hgetall k")).containsExactly("a", "1", "b", "2");
    }

    @Test
    void thePackedRowsOfOperandsCountAsMemory() {
        redis.call("sadd k " + "x".repeat(480));
        String operands = IntStream.range(0, 1_000).mapToObj(i -> " k").collect(Collectors.joining());

        assertThat(redis.call("sunion" + operands)).asString().contains("working set of the command");
    }

    @ParameterizedTest
    @ValueSource(ints = {3, 6, 11})
    void truncatedRowsAreReportedAsCorrupt(int length) {
        redis.call("hset k a 1 b 2");
        var header = state.parse(StoredValue.parser(), state.get(RowLayout.value(KEY)));
        var truncated = header.toBuilder().setPackedRows(header.getPackedRows().substring(0, length));
        state.rows.put(RowLayout.value(KEY), truncated.build().toByteArray());

        assertThatThrownBy(() -> redis.call("hget k a"))
                .isInstanceOf(RowReader.Failure.class)
                .hasMessageContaining("do not consist of 2 rows");
    }
}
