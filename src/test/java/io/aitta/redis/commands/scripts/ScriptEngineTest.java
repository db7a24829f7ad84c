package io.aitta.redis.commands.scripts;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.aitta.kv.Evaluator;
import io.aitta.kv.EvaluatorBuilder;
import io.aitta.kv.MemoryState;
import io.aitta.kv.Operations;
import io.aitta.kv.rows.EffectsCodec;
import io.aitta.proto.record.v1.ApplyStateRecord;
import io.aitta.proto.record.v1.Operation;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.record.v1.RedisCommand;
import io.aitta.proto.record.v1.RedisRequest;
import io.aitta.proto.record.v1.TableSettings;
import io.aitta.proto.v1.RedisReply;
import java.io.IOException;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvFileSource;
import org.junit.jupiter.params.provider.ValueSource;

/** Scripts as the primary runs them. */
class ScriptEngineTest {
    private final Evaluator evaluator =
            new EvaluatorBuilder(new MemoryState(), ApplyStateRecord.getDefaultInstance()).build();
    private final TableSettings.Builder table = TableSettings.newBuilder()
            .setMaxKeyBytes(100)
            .setMaxNameBytes(100)
            .setMaxValueBytes(1 << 19)
            .setMaxRequestBytes(1_000_000);
    private boolean callerMayWrite = true;

    /** The expected replies are those of Redis 7.2. */
    @ParameterizedTest
    @CsvFileSource(resources = "/scripts/as-in-redis.txt", delimiterString = " ==> ", quoteCharacter = '`')
    void scriptRepliesMatchRedis(String script, String expected) throws IOException {
        assertThat(eval(script).replaceAll("script: \\w{40}", "script: SHA")).isEqualTo(expected);
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "x = 1",
                "rawset(_G, 'x', 1)",
                "table.insert(redis, 1)",
                "string.len = nil",
                "setmetatable(math, {})",
                "getmetatable('').__index = {}",
                "rawset(getmetatable(_G), 1, 1)",
                "loadstring('x = 1')()"
            })
    void aScriptCannotModifyGlobalState(String script) throws IOException {
        assertThat(eval(script)).contains("Attempt to modify a readonly table");
    }

    @Test
    void settingsDoNotOutlastAScript() throws IOException {
        assertThat(eval("cjson.encode_number_precision(2) return cjson.encode(1.234)"))
                .isEqualTo("1.2");
        assertThat(eval("return cjson.encode(1.234)")).isEqualTo("1.234");
    }

    @Test
    void anErrorKeepsEarlierWritesButALimitUndoesThem() throws IOException {
        assertThat(eval("redis.call('set', 'k', 'kept') error('no')")).startsWith("ERR user_script:1: no");
        assertThat(eval("for i = 1, 9 do pcall(redis.pcall, 'set', 'k', ('x'):rep(400000)) end"))
                .startsWith("REQUEST_TOO_LARGE");
        assertThat(eval("return redis.call('get', 'k')")).isEqualTo("kept");
    }

    @Test
    void aScriptCanDeleteButNotAddDataOnAFullDisk() throws IOException {
        eval("redis.call('set', 'k', 'v')");
        evaluator.rejectGrowth(Optional.of("full"));
        assertThat(eval("redis.call('del', 'k') redis.pcall('set', 'other', 'v')"))
                .startsWith("DISK_FULL");
        assertThat(eval("return redis.call('del', 'k', 'other')")).isEqualTo("1");
    }

    @Test
    void theCallersPermissionsApply() throws IOException {
        callerMayWrite = false;
        assertThat(eval("return redis.call('set', 'k', 'v')")).startsWith("NOPERM");
        assertThat(eval("return redis.call('exists', 'k')")).isEqualTo("0");
    }

    @Test
    void aScriptOfAShardedTableMayUseKeysOfAnySlot() throws IOException {
        table.setSharded(true);
        assertThat(eval("return redis.call('incr', '{k}undeclared')")).isEqualTo("1");

        assertThat(eval("return redis.call('incr', 'other')")).isEqualTo("1");
        assertThat(eval("return #redis.call('keys', '*')")).isEqualTo("2");
    }

    @Test
    void manyWritesToOneCollectionLogItsMetadataOnce() throws IOException {
        String add = "for i = 1, 3 do redis.call('xadd', 'k', i, 'f', i) end";
        assertThat(EffectsCodec.decode(evaluate(add).entry()).getChangesList())
                .map(change -> change.getValue().isEmpty())
                .containsExactly(true, true, false);
        assertThat(eval("return redis.call('xlen', 'k')")).isEqualTo("3");
    }

    @ParameterizedTest
    @ValueSource(
            strings = {"'xadd', 'k', 1, s, s", "'restorepart', 'k', 0, 'stream', 0, 'NX', 4, 'entry', '1-0', s, s"})
    void noElementIsTooLargeToBeRestoredFromABackup(String command) throws IOException {
        table.setMaxNameBytes(1 << 19);
        assertThat(eval("local s = ('x'):rep(390000) return redis.call(" + command + ")"))
                .contains("stream entry exceeds");
        assertThat(eval("return redis.call('exists', 'k')")).isEqualTo("0");
    }

    private Evaluator.Result evaluate(String source) {
        var script = Scripts.of(ByteString.copyFromUtf8(source)).toBuilder().setCallerMayWrite(callerMayWrite);
        var command = RedisCommand.newBuilder().setScript(script);
        List.of("evalsha", script.getSha(), "1", "k")
                .forEach(word -> command.addArguments(ByteString.copyFromUtf8(word)));
        var request = RedisRequest.newBuilder().setTable(table).addCommands(command);
        return evaluator.evaluate(
                List.of(Operations.encode(Operation.newBuilder().setRedis(request), null)), 1_000_000, Long.MAX_VALUE);
    }

    private String eval(String source) throws IOException {
        var result = evaluate(source);
        assertThat(result.bugs()).isEmpty();
        var outcome = Outcome.parseFrom(result.outcomes().get(0));
        return outcome.hasRejected()
                ? outcome.getRejected().getReason() + " "
                        + outcome.getRejected().getMessage()
                : show(outcome.getRedis());
    }

    private static String show(RedisReply reply) {
        return switch (reply.getKind()) {
            case NIL -> "nil";
            case INTEGER, BOOLEAN -> Long.toString(reply.getInteger());
            case ARRAY, MAP, SET ->
                reply.getElementsList().stream()
                        .map(ScriptEngineTest::show)
                        .toList()
                        .toString();
            default -> reply.getText().toStringUtf8();
        };
    }
}
