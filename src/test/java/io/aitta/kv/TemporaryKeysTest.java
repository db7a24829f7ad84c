package io.aitta.kv;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.kv.rows.EffectsCodec;
import io.aitta.kv.rows.RowLayout;
import io.aitta.proto.record.v1.Change;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.record.v1.RedisCommand;
import io.aitta.proto.record.v1.RedisRequest;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.RedisReply;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HexFormat;
import java.util.List;
import java.util.Random;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** A transaction or script logs its net effect, and the keyspace events of everything else. */
class TemporaryKeysTest {
    private static final int SMALL_ENTRY_BYTES = 500;

    private final MemoryState state = filled();

    /** Has the sorted set z, the set s, the hash h, the list l and the string b. */
    private static MemoryState filled() {
        var state = new MemoryState();
        for (String line : List.of(
                "zadd z" + words("%1$d m%1$d", 0, 300),
                "sadd s" + words("m%d", 150, 450),
                "hset h" + words("f%d value", 0, 100),
                "rpush l" + words("%d", 0, 300),
                "setrange b 20000 x")) {
            state.apply(1, Commands.write(Commands.request(command(line))));
        }
        return state;
    }

    private static String words(String format, int from, int to) {
        return IntStream.range(from, to).mapToObj((" " + format)::formatted).collect(Collectors.joining());
    }

    private static RedisCommand command(String line) {
        return Commands.command((Object[]) line.split(" "));
    }

    private static RedisRequest multi(String lines) {
        return Commands.multi(
                Stream.of(lines.split("; ")).map(TemporaryKeysTest::command).toList());
    }

    private Outcome run(RedisRequest request) {
        return state.apply(1, Commands.write(request)).get(0);
    }

    /** All rows but the expiry index, which may have stale entries. */
    private static List<String> contentOf(MemoryState state) {
        return state.rows.entrySet().stream()
                .filter(row -> RowLayout.typeOf(row.getKey()) != RowLayout.EXPIRY)
                .map(row -> HexFormat.of().formatHex(row.getKey()) + "="
                        + HexFormat.of().formatHex(row.getValue()))
                .toList();
    }

    /** What keyspace notifications are made of. */
    private static List<List<Object>> eventsOf(MemoryState state) {
        return state.changes.stream()
                .map(change -> List.<Object>of(
                        change.getKind(),
                        change.getKey(),
                        change.getEvent(),
                        change.getType(),
                        change.getExpiresAtMillis(),
                        change.getReplacesExpired()))
                .toList();
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "zunionstore t 2 z s; zrange t 0 19 rev; del t",
                "zinterstore t 2 z s; zdiffstore t 2 t s; unlink t",
                "zrangestore t z 0 -1; zrem t m1; expire t 100; expire t -1",
                "zunionstore t 1 z; zremrangebyrank t 0 -1",
                "sunionstore t s; rename t u; del u",
                "sunionstore t s; sdiffstore t s s",
                "sort l store t; ltrim t 1 0",
                "copy h t; hset t f v; del t",
                "bitop not t b; bitcount t; del t",
                "zunionstore t 1 z; set t small; getdel t"
            })
    void aTemporaryKeyIsNeitherLoggedNorStoredNorDeletedByRange(String lines) {
        var before = contentOf(state);

        assertThat(run(multi(lines)).hasRedis()).isTrue();

        assertThat(state.entries.get(0).length).isLessThan(SMALL_ENTRY_BYTES);
        assertThat(EffectsCodec.decode(state.entries.get(0)).getChangesList()).noneMatch(Change::getDropsAllFields);
        assertThat(contentOf(state)).isEqualTo(before);
    }

    @Test
    void aScriptMayBuildTemporarySetsThatItCouldNotLog() {
        run(Commands.request(command("zadd z" + words("%1$d m%1$d", 300, 4_000))));
        run(Commands.request(command("zadd z" + words("%1$d m%1$d", 4_000, 7_000))));
        String store = "n = redis.call('zunionstore', 't', 1, 'z') ";

        var page = run(Commands.request(
                Commands.script("local n for i = 1, 3 do " + store + "end redis.call('del', 't') return n")));
        assertThat(page.getRedis().getInteger()).isEqualTo(7_000);
        assertThat(state.entries.get(0).length).isLessThan(SMALL_ENTRY_BYTES);

        var before = contentOf(state);
        for (String lines : List.of("zunionstore t 1 z", "zunionstore t 1 z; zunionstore u 1 z; del t u")) {
            assertThat(run(multi(lines)).getRejected().getReason()).isEqualTo(ErrorReason.REQUEST_TOO_LARGE);
            assertThat(contentOf(state)).isEqualTo(before);
        }
    }

    @Test
    void theCoordinatorLogsNoTemporaryKey() {
        var table = new MemoryTable(2);
        String source = table.keyIn(0, "z");
        String temporary = table.keyIn(1, "t");
        table.run((Object[]) ("zadd " + source + words("%1$d m%1$d", 0, 300)).split(" "));

        var outcome = table.run(Commands.write(
                multi("zunionstore %2$s 1 %1$s; zrange %2$s 7 7; del %2$s".formatted(source, temporary))));

        assertThat(Commands.texts(outcome.getRedis().getElements(1))).containsExactly("m7");
        assertThat(table.lockRequests())
                .anyMatch(request -> request.getWrites().getChangesList().stream()
                        .anyMatch(change -> change.getEvent().equals("zunionstore")));
        assertThat(table.lockRequests())
                .flatMap(request -> request.getWrites().getChangesList())
                .noneMatch(change -> change.getKey().toStringUtf8().equals(temporary) && change.getFieldsCount() > 0);
    }

    @Test
    void theNetEffectHasTheSameRepliesKeysAndEventsAsSingleCommands() {
        var templates = List.of(
                "zunionstore $ 2 z $",
                "zinterstore $ 2 z s",
                "sunionstore $ s",
                "sort l store $",
                "copy h $ replace",
                "copy $ $ replace",
                "rename $ $",
                "zadd $ 1 new",
                "zpopmin $ 100",
                "zremrangebyrank $ 5 280",
                "zrange $ 0 -1",
                "zscore $ m7",
                "zrank $ m290",
                "sadd $ new",
                "srem $ m200",
                "smembers $",
                "lpop $ 200",
                "lrange $ 0 -1",
                "hdel $ f1",
                "hpexpire $ 3 fields 1 f2",
                "del $",
                "set $ v",
                "set $ v px 2",
                "pexpire $ 3",
                "persist $",
                "bitop not $ b",
                "append $ x",
                "xadd $ * f v");
        var reads = List.of("dump k0", "pttl k0", "dump k1", "pttl k1", "dump t");
        var random = new Random(1);
        var control = filled();
        state.announcesExpired = true;
        control.announcesExpired = true;
        for (int nowMillis = 2; nowMillis <= 200; nowMillis++) {
            var lines = new ArrayList<String>();
            for (int i = 0; i < 8; i++) {
                lines.add(templates
                        .get(random.nextInt(templates.size()))
                        .replaceFirst("\\$", "k" + random.nextInt(2))
                        .replace("$", "k" + random.nextInt(2)));
            }
            if (nowMillis == 200) {
                Collections.addAll(lines, "zunionstore t 1 z", "flushdb", "zadd t 1 a", "zrange t 0 -1");
            }

            var replies = state.apply(nowMillis, Commands.write(multi(String.join("; ", lines))));

            assertThat(replies.get(0).getRedis().getElementsList())
                    .as("%s", lines)
                    .isEqualTo(runEach(control, nowMillis, lines));
            assertThat(eventsOf(state)).as("%s", lines).isEqualTo(eventsOf(control));
            assertThat(state.fields().keySet())
                    .as("%s", lines)
                    .isEqualTo(control.fields().keySet());
            assertThat(runEach(state, nowMillis, reads)).as("%s", lines).isEqualTo(runEach(control, nowMillis, reads));
        }
    }

    /** Runs the commands as separate operations, each of which logs all its changes. */
    private static List<RedisReply> runEach(MemoryState state, long nowMillis, List<String> lines) {
        var operations = lines.stream()
                .map(line -> Commands.write(Commands.request(command(line))))
                .toList();
        return state.apply(nowMillis, operations).stream()
                .map(Outcome::getRedis)
                .toList();
    }
}
