package io.aitta.kv.types;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.common.collect.Lists;
import io.aitta.kv.Commands;
import io.aitta.kv.MemoryRedis;
import io.aitta.kv.space.WorkMemory;
import java.util.HashSet;
import java.util.List;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Checks what {@code RedisDifferentialTest} cannot: parts, cursors, randomness, events and limits. */
class CollectionsTest {
    private final MemoryRedis redis = new MemoryRedis();

    /** Adds the elements from 0 to {@code count}. In the template, # stands for that number. */
    private void fill(String command, String template, int count) {
        for (var chunk : Lists.partition(IntStream.range(0, count).boxed().toList(), 100)) {
            var arguments = chunk.stream().map(i -> " " + template.replace("#", "" + i));
            assertThat(redis.call(command + arguments.collect(Collectors.joining())))
                    .isInstanceOf(Long.class);
        }
    }

    @ParameterizedTest
    @CsvSource({"sadd,#,sinter a b,sdiff a b", "zadd,# #,zinter 2 a b,zdiff 2 a b"})
    void largeSetsOfSimilarSizesAreMergedWithFewLookups(String add, String template, String inter, String diff) {
        fill(add + " a", template + "0", 1_500);
        fill(add + " b", template, 3_000);
        var members = IntStream.range(0, 1_500).mapToObj(i -> i + "0").toList();
        redis.state.reads = 0;

        assertThat(redis.list(inter)).containsExactlyInAnyOrderElementsOf(members.subList(1, 300));
        assertThat(redis.list(diff)).hasSize(1_201).doesNotContainAnyElementsOf(members.subList(1, 300));
        assertThat(redis.state.reads).isLessThan(1_000);
    }

    @Test
    void aMergeLooksUpTheMembersBehindALongRunOfOthers() {
        fill("sadd a", "m#", 1_100);
        fill("sadd b", "m#", 1_050);
        fill("sadd b", "m0-#", 2_000);

        assertThat(redis.call("sintercard 2 a b")).isEqualTo(1_050L);
    }

    @Test
    void aLargeStoredUnionIsLikeASetThatWasBuiltByMembers() {
        fill("zadd a", "# m#", 300);
        fill("zadd a", "7 tie#", 200);
        fill("zadd a", "8 " + "x".repeat(300) + "#", 200);
        redis.call("zadd a -inf low1 -inf low2 inf high1 inf high2 1e9 far");
        redis.call("zunionstore b 1 a");

        for (String command : List.of(
                "zrange $ 0 -1 withscores",
                "zrank $ m250",
                "zscan $ 0 count 1000",
                "zpopmax $ 4",
                "zadd $ 5000 gap",
                "zremrangebyrank $ 1 300",
                "zrange $ 0 -1 rev")) {
            assertThat(redis.call(command.replace("$", "b"))).isEqualTo(redis.call(command.replace("$", "a")));
        }
    }

    @Test
    void aMergeAggregatesScoresAndStopsAtTheLimit() {
        fill("zadd a", "# #", 1_100);
        fill("zadd b", "1 #", 1_200);
        fill("sadd s", "#", 1_050);

        assertThat(redis.call("zinterstore d 2 a b weights 2 3")).isEqualTo(1_100L);
        assertThat(redis.call("zscore d 1000")).isEqualTo("2003");
        assertThat(redis.call("zintercard 3 a b s")).isEqualTo(1_050L);
        redis.state.readBytes = 0;
        assertThat(redis.call("zintercard 2 a b limit 20")).isEqualTo(20L);
        assertThat(redis.state.readBytes).isLessThan(2_000);
    }

    @ParameterizedTest
    @CsvSource({
        "rpush k,#,lrange k 1 -2,198",
        "sadd k,#,smembers k,200",
        "sadd k,#,sunion k none k,200",
        "sadd k,#,srandmember k 999,200",
        "zadd k,# #,zrevrangebyscore k inf 0 limit 5 190,190"
    })
    void aLargeReplyIsPackedAndTheSameAsInATransaction(String add, String template, String read, int size) {
        fill(add, template + "x".repeat(2000), 200);
        var packed = redis.list(read);
        assertThat(packed).hasSize(size).doesNotHaveDuplicates();
        assertThat(redis.chunks).isEqualTo(1);

        var multi = Commands.multi(List.of(Commands.command((Object[]) read.split(" "))));
        var whole = redis.state.apply(1, Commands.write(multi)).get(0).getRedis();
        assertThat(Commands.texts(whole.getElements(0))).isEqualTo(packed);
    }

    @ParameterizedTest
    @CsvSource({"rename,6000", "renamenx,9000"})
    void aRenameThatIsTooLargeHasNoEffectAndAdvisesAPointerKey(String command, int members) {
        fill("zadd new", "# player:0123456789:#", members);
        assertThat(redis.call(command + " new board"))
                .asString()
                .contains("aitta.limits.request-bytes", "SET pointer name GET")
                .doesNotContain("split it");
        assertThat(redis.call("zcard new")).isEqualTo((long) members);
        assertThat(redis.call("exists board")).isEqualTo(0L);
    }

    @Test
    void aUnionTooLargeToHoldAtOnceHasEachMemberOnce() {
        fill("sadd a", "#" + "x".repeat(4000), 1500);
        fill("sadd b", "#0" + "x".repeat(4000), 300);

        assertThat(redis.list("sunion a b").stream()
                        .map(member -> member.toString().replace("x", "")))
                .hasSize(1500 + 300 - 149)
                .doesNotHaveDuplicates();
    }

    @Test
    void aReplyFailsBeyondItsLimitAndIsAbortedWithoutMemory() {
        fill("rpush k", "#" + "x".repeat(2000), 1000);
        redis.maxReplyBytes = 2_000_000;
        assertThat(redis.call("lrange k 0 -1"))
                .asString()
                .startsWith("-ERR the reply exceeds")
                .contains("in pieces");
        assertThat(redis.chunks).isZero();

        var other = redis.state.workMemory.claim();
        other.add(1);
        assertThatThrownBy(() -> redis.call("lrange k 0 900")).isInstanceOf(WorkMemory.Exhausted.class);
        other.close();

        assertThat(redis.list("lrange k 0 900").size())
                .as("alone, it may exceed the memory")
                .isEqualTo(901);
    }

    @ParameterizedTest
    @CsvSource({"s,m#", "z,# m#"})
    void aScanReturnsEveryMemberThatStaysWhileOthersAreRemoved(String type, String template) {
        fill(type + "add k", template, 600);
        var seen = new HashSet<Object>();
        Object cursor = "0";
        int pages = 0;
        do {
            var page = redis.list(type + "scan k " + cursor);
            cursor = page.get(0);
            seen.addAll((List<?>) page.get(1));
            redis.call(type + "rem k m" + 8 * pages++);
        } while (!cursor.equals("0"));
        assertThat(pages).isBetween(50, 61);
        assertThat(IntStream.range(0, 600).filter(i -> i % 8 != 0)).allMatch(i -> seen.contains("m" + i));
    }

    @ParameterizedTest
    @CsvSource({
        "sadd k,#,srandmember,4",
        "hset k,# v,hrandfield,4",
        "zadd k,# #,zrandmember,4",
        "zadd k,# #,zrandmember,600"
    })
    void randomElementsAreSpreadEvenly(String add, String template, String command, int size) {
        fill(add, template, size);
        int[] quarters = new int[4];
        for (int i = 0; i < 400; i++) {
            quarters[4 * Integer.parseInt((String) redis.call(command + " k")) / size]++;
        }
        assertThat(IntStream.of(quarters)).allMatch(count -> count > 65 && count < 135);
        assertThat(redis.list(command + " k 2")).hasSize(2).doesNotHaveDuplicates();
        assertThat(redis.list(command + " k -9")).hasSize(9);
    }

    /** More than half of the names begin with 1, and the three other fields are right below the root of the tree. */
    @Test
    void randomFieldsOfALargeHashAreSpreadEvenlyAndFoundWithoutAWalk() {
        fill("hset k", "# v", 20_000);
        redis.call("hset k ! v a v \u00ff v");
        redis.state.readBytes = 0;
        int[] quarters = new int[4];
        for (int i = 0; i < 400; i++) {
            String name = (String) redis.call("hrandfield k");
            if (Character.isDigit(name.charAt(0))) {
                quarters[Integer.parseInt(name) / 5_000]++;
            }
        }
        assertThat(IntStream.of(quarters).sum()).isGreaterThan(397);
        assertThat(IntStream.of(quarters)).allMatch(count -> count > 65 && count < 135);
        // A row has three bytes, and a walk would read half of the rows on average.
        assertThat(redis.state.readBytes / 400 / 3).isLessThan(1_000);
        assertThat(redis.list("hrandfield k 2 withvalues"))
                .hasSize(4)
                .filteredOn("v"::equals)
                .hasSize(2);
        assertThat(redis.list("hrandfield k -2")).hasSize(2);
        assertThat(redis.list("hrandfield k 0")).isEmpty();
    }

    @Test
    void theMemoryUsageOfALargeCollectionIsEstimatedFromASample() {
        fill("rpush k", "value", 5_000);
        var exact = redis.call("memory usage k samples 0");
        redis.state.readBytes = 0;
        assertThat(redis.call("memory usage k")).isEqualTo(exact);
        assertThat(redis.state.readBytes).isLessThan(10_000);
    }

    @Test
    void anEditInTheMiddleOfALongListWritesOneRow() {
        fill("rpush k", "#", 400);
        for (String edit : List.of("linsert k before 200 a", "linsert k after a b", "lrem k 0 201")) {
            redis.call(edit);
            assertThat(redis.state.changes.get(0).getFieldsList()).hasSize(1);
        }
        redis.call("ltrim k 199 203");
        assertThat(redis.state.changes.get(0).getDeletedRangesList()).hasSize(2);
        assertThat(redis.list("lpop k 9")).containsExactly("199", "a", "b", "200", "202");
        assertThat(redis.state.fields()).isEmpty();
    }

    @Test
    void aLargeRangeOfASortedSetIsRemovedFromItsIndexAtOnce() {
        fill("zadd k", "# #", 600);
        assertThat(redis.list("zpopmax k 300")).hasSize(600);
        assertThat(redis.state.changes.get(0).getFieldsList())
                .as("the members and the root of the rank tree")
                .hasSize(301);
        assertThat(redis.list("zrange k -1 -1")).containsExactly("299");
        assertThat(redis.state.fields()).hasSize(1);
        for (long rank : List.of(0, 100, 101, 198, 199, 299)) {
            assertThat(redis.call("zrank k " + rank)).isEqualTo(rank);
            assertThat(redis.call("zrevrank k " + rank)).isEqualTo(299 - rank);
        }
    }

    @Test
    void aCommandBeyondALimitChangesNothing() {
        for (int i = 0; i < 3; i++) {
            redis.call("rpush k " + "x".repeat(400_000));
        }
        assertThat(redis.call("lpop k 3")).asString().contains("exceeds maximum allowed size");
        assertThat(redis.call("copy k other")).asString().contains("more than 1000000 bytes");
        assertThat(redis.call("llen k")).isEqualTo(3L);
        assertThat(redis.state.values()).hasSize(1);
    }

    @Test
    void aPopThatFindsNothingIsNotAWrite() {
        for (String pop : List.of("blpop a b 0", "blmove a b left left 0", "bzpopmin a 0.5", "bzmpop 0 1 a max")) {
            assertThat(redis.call(pop)).isNull();
        }
        assertThat(redis.state.revision).isZero();
    }

    @Test
    void changesNameTheirEvents() {
        redis.call("rpush a x");
        redis.call("rpoplpush a b");
        assertThat(redis.state.changes)
                .map(change -> change.getKind() + " " + change.getEvent())
                .containsExactly("FIELDS_CHANGED lpush", "DELETE rpop");
    }

    @ParameterizedTest
    @CsvSource({"0.1,0.1", "3.0,3", "1700000000123.5,1700000000123.5", "2e23,2e+23", "1.5e-7,1.5e-7", "-Inf,-inf"})
    void scoresAreFormattedAsInRedis(String given, String expected) {
        assertThat(redis.call("zincrby k " + given + " m")).isEqualTo(expected);
    }
}
