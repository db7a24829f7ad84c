package io.aitta.kv.types;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.Seeds;
import io.aitta.kv.Commands;
import io.aitta.kv.MemoryRedis;
import io.aitta.kv.Operations;
import io.aitta.kv.rows.Expiry;
import io.aitta.kv.rows.RowLayout.ExpiryEntry;
import io.aitta.proto.record.v1.Change;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Base64;
import java.util.List;
import java.util.Random;
import java.util.TreeMap;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Hashes whose fields expire. The test moves the clock, and decides when expired fields are removed. */
class FieldExpiryTest {
    private final MemoryRedis redis = new MemoryRedis();

    private void sweep(int limit) {
        redis.state.apply(redis.nowMillis, Operations.removeExpired(limit));
    }

    private List<String> events() {
        return redis.state.changes.stream().map(Change::getEvent).toList();
    }

    @ParameterizedTest(name = "separate rows: {0}")
    @ValueSource(booleans = {true, false})
    void readsAreExactWhetherOrNotExpiredFieldsWereRemoved(boolean unpacks) {
        redis.unpacks = unpacks;
        Seeds.each(1, seed -> compareWithAModel(new Random(seed)));
    }

    private void compareWithAModel(Random random) {
        var names = List.of("a", "b", "c", "d", "e", "f", "long".repeat(75), "\u00ff", "\u00ff\u0001a");
        var times = new TreeMap<String, Long>();
        for (int step = 0; step < 1_500; step++) {
            long now = redis.nowMillis += random.nextInt(3);
            times.values().removeIf(time -> time != -1 && time <= now);
            String name = names.get(random.nextInt(names.size()));
            switch (random.nextInt(12)) {
                case 0, 1 ->
                    assertThat(redis.call("hset h " + name + " 1")).isEqualTo(times.put(name, -1L) == null ? 1L : 0L);
                case 2 -> {
                    assertThat(redis.call("hincrby h " + name + " 1").equals(1L))
                            .isEqualTo(times.putIfAbsent(name, -1L) == null);
                }
                case 3 -> assertThat(redis.call("hdel h " + name)).isEqualTo(times.remove(name) == null ? 0L : 1L);
                case 4 -> sweep(1 + random.nextInt(2));
                case 5 -> {
                    redis.call("rename h g");
                    redis.call("copy g h");
                    redis.call("del g");
                }
                default -> {
                    long millis = 1 + random.nextInt(30);
                    assertThat(redis.list("hpexpire h " + millis + " fields 1 " + name))
                            .containsExactly(times.replace(name, now + millis) == null ? -2L : 1L);
                }
            }
            assertThat(redis.call("hkeys h")).isEqualTo(List.copyOf(times.keySet()));
            assertThat(redis.call("hlen h")).isEqualTo((long) times.size());
            assertThat(redis.call("type h")).isEqualTo(times.isEmpty() ? "none" : "hash");
            assertThat(redis.list("hrandfield h -5")).isSubsetOf(new ArrayList<Object>(times.keySet()));
            assertThat(redis.list("hscan h 0 novalues").get(1)).isEqualTo(List.copyOf(times.keySet()));
            assertThat(redis.list("hpexpiretime h fields 1 " + name)).containsExactly(times.getOrDefault(name, -2L));
            redis.state.fields();
            redis.state
                    .values()
                    .forEach((key, row) -> assertThat(Expiry.dueMillis(row) == 0
                                    || redis.state.expiryIndex().contains(new ExpiryEntry(Expiry.dueMillis(row), key)))
                            .isTrue());
        }
    }

    @Test
    void conditionsAndRepliesMatchRedis() {
        redis.call("hset h a 1 b 2");
        assertThat(redis.list("hexpire h 10 gt fields 2 a x")).containsExactly(0L, -2L);
        assertThat(redis.list("hpexpire h 1001 nx fields 2 a a")).containsExactly(1L, 0L);
        assertThat(redis.list("httl h fields 2 a b")).containsExactly(2L, -1L);
        assertThat(redis.list("hexpire h 10 lt fields 2 a b")).containsExactly(0L, 1L);
        assertThat(redis.list("hpersist h fields 2 a a")).containsExactly(1L, -1L);
        assertThat(redis.list("hexpire h 0 fields 2 b b")).containsExactly(2L, -2L);
        assertThat(events()).containsExactly("hdel");
        assertThat(redis.call("hpexpireat h 70368744177664 fields 1 a"))
                .isEqualTo("-ERR invalid expire time in 'hpexpireat' command");
    }

    @Test
    void aHashHasOneIndexEntryAndLeavesNoRows() {
        redis.call("hset h a 1 b 2 c 3");
        redis.call("pexpireat h 99");
        redis.call("hpexpireat h 10 fields 2 a b");
        redis.call("hpexpireat h 20 fields 1 c");
        redis.nowMillis = 10;
        redis.call("hdel h a");
        assertThat(events()).containsExactly("hexpired");
        sweep(100);
        assertThat(events()).containsExactly("hexpired");
        assertThat(redis.state.expiryIndex())
                .extracting(ExpiryEntry::expiresAtMillis)
                .containsExactly(20L);
        redis.nowMillis = 20;
        sweep(100);
        assertThat(events()).containsExactly("hexpired");
        assertThat(redis.state.rows).isEmpty();
    }

    @Test
    void costsDoNotDependOnTheSizeOfTheHash() {
        String names = IntStream.range(0, 2_000).mapToObj(i -> " f" + i).collect(Collectors.joining());
        redis.call("hset h kept 1" + names.replaceAll(" \\w+", "$0 v"));
        redis.call("hpexpireat h 10 fields 2000" + names);
        sweep(1);
        redis.nowMillis = 10;
        redis.state.readBytes = 0;
        assertThat(redis.call("hlen h")).isEqualTo(1L);
        assertThat(redis.call("hget h f7")).isNull();
        assertThat(redis.state.readBytes).isLessThan(1_000);
        sweep(100);
        assertThat(redis.state.fields().values())
                .singleElement()
                .satisfies(rows -> assertThat(rows.size()).isEqualTo(1 + 3 * 1_900));
    }

    @Test
    void fieldsThatExpireTogetherDelayOnlyWritesOfExpiryTimes() {
        String names = IntStream.range(0, 7_000).mapToObj(i -> " f" + i).collect(Collectors.joining());
        redis.maxWriteBytes = 8 << 20;
        redis.call("hset h kept 1" + names.replaceAll(" \\w+", "$0 v"));
        redis.call("hpexpireat h 10 fields 7000" + names);
        redis.nowMillis = 10;

        assertThat(redis.call("set other 1")).isEqualTo("OK");
        assertThat(events()).containsExactly("hexpired", "");

        assertThat(redis.call("set other 2 px 100")).isEqualTo("OK");
        assertThat(events()).containsExactly("hexpired", "hexpired", "hexpired", "");
    }

    /** It runs beside the first removal, beside the last of the four, and then in an entry of its own. */
    @Test
    void aLargeWriteDoesNotRunAgainWithEachPendingRemoval() {
        String names = IntStream.range(0, 7_000).mapToObj(i -> " f" + i).collect(Collectors.joining());
        redis.maxWriteBytes = 8 << 20;
        redis.call("set large " + "x".repeat(400_000));
        redis.call("hset h kept 1" + names.replaceAll(" \\w+", "$0 v"));
        redis.call("hpexpireat h 10 fields 7000" + names);
        var copies = List.of(Commands.command("copy", "large", "a"), Commands.command("copy", "large", "b"));
        redis.state.readBytes = 0;

        var outcomes = redis.state.apply(10, Commands.write(Commands.multi(copies)));

        assertThat(outcomes.get(0).hasRedis()).isTrue();
        assertThat(redis.state.readBytes / 800_000).as("runs").isEqualTo(3);
    }

    @Test
    void aRandomFieldOfALargeHashIsNotAnExpiredOne() {
        String names = IntStream.range(0, 18_000).mapToObj(i -> " f" + i).collect(Collectors.joining());
        String odd = IntStream.range(0, 9_000).mapToObj(i -> " f" + (2 * i + 1)).collect(Collectors.joining());
        redis.maxWriteBytes = 8 << 20;
        redis.call("hset h" + names.replaceAll(" \\w+", "$0 v"));
        redis.call("hpexpireat h 10 fields 9000" + odd);
        redis.nowMillis = 10;
        for (int i = 0; i < 20; i++) {
            assertThat((String) redis.call("hrandfield h")).matches("f\\d*[02468]");
        }
    }

    /** From Redis 7.4.7, as a listpack and as a hash table, and from Valkey 9. */
    @ParameterizedTest
    @ValueSource(
            strings = {
                "GQGQzXkvCAAAKysAAAAMAIFhAgEB9AGQzXkvCAAACYFiAgIBAAGBYwIDAQABgWQCBAEAAf8MALwWDOzIbGql",
                "GAGQzXkvCAAAAgEBYcABAAFiwAIMAHI8YzzPV6iA",
                "FgIBYcABAZDNeS8IAAABYsAC//////////9QAMnr3VjsMGCd"
            })
    void timesSurviveRestoreAndDump(String payload) {
        redis.call("restore", "h", "0", new String(Base64.getDecoder().decode(payload), StandardCharsets.ISO_8859_1));
        redis.call("restore", "g", "0", (String) redis.call("dump h"));
        assertThat(redis.list("hmget g a b")).containsExactly("1", "2");
        assertThat(redis.list("hpexpiretime g fields 2 a b")).containsExactly(9_000_000_000_001L, -1L);
    }

    @Test
    void aLaterPartIsRestoredAfterAllEarlierFieldsHaveExpired() {
        redis.call("restorepart h 0 hash 0 replace 3 a 1 5");
        redis.nowMillis = 5;
        redis.call("restorepart h 0 hash 1 replace 2 b 2 3 c 3 9");
        assertThat(redis.list("dumppart h hash a")).containsExactly("", List.of("b", "2"), List.of("c", "3", "9"));
    }
}
