package io.aitta.redis.port;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Each attack ends with an error for its client, and the node keeps serving. See also {@link ScriptTimeLimitTest}. */
@Tag("slow")
class HostileScriptsTest extends RedisNodeFixture {
    @ParameterizedTest
    @CsvSource(delimiter = '|', quoteCharacter = '`', textBlock = """
            memory | local s = 'x' while true do pcall(function() s = s .. s end) end
            memory | pcall(string.rep, ('x'):rep(1e4), 1e9)
            memory | local s, t = ('x'):rep(1e6), {} for i = 1, 9999 do t[i] = s end return table.concat(t)
            memory | cmsgpack.unpack('\\221\\1\\0\\0\\0' .. ('\\129\\1\\144'):rep(1e6))
            string | local s = ('x'):rep(1e4) pcall(s.gsub, s, '.', s)
            string | local t = ('x'):rep(999) for i = 1, 99 do t = {t, t} end pcall(cjson.encode, t)
            reply  | local t = 1 for i = 1, 9 do t = {t, t, t, t, t, t, t, t, t} end return t
            """)
    void aScriptThatExceedsALimitHasNoEffect(String limit, String attack) {
        // On a busy machine, time may run out first.
        assertThat(eval("redis.call('set', KEYS[1], 1) " + attack))
                .matches("-ERR the (script exceeded .*" + limit + "|request exceeded the time limit).*");
        assertThat(eval("return redis.call('incr', KEYS[1])")).isEqualTo("1");
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', quoteCharacter = '`', textBlock = """
            stack overflow     | local function f() return 1 + f() end f()
            stack overflow     | local function f() assert(pcall(f)) end f()
            stack overflow     | local function f() ('a'):gsub('a', f) end f()
            stack overflow     | local function f() coroutine.wrap(f)() end f()
            stack overflow     | local function f() table.sort({1, 2}, f) end f()
            too many nested    | local function f() pcall(coroutine.wrap(f)) cjson.decode(('['):rep(1e4)) end f()
            Too many nested    | cmsgpack.unpack(('\\145'):rep(1e5))
            excessive nesting  | local t = {} t[1] = t cjson.encode(t)
            lua stack limit    | local t = {} t[1] = t return t
            too complex        | ('a'):rep(1e5):find(('a?'):rep(1e5))
            syntax levels      | assert(loadstring('return ' .. ('('):rep(1e5)))
            index is nil       | cmsgpack.unpack('\\129\\192\\1')
            out of bounds      | unpack({}, -2^31, 2^31 - 1)
            out of bounds      | table.insert({}, -2^31, 1)
            too short          | struct.unpack('bc0', '\\255')
            only source code   | assert(loadstring(string.dump(function() end)))
            parameters before  | local function f(a, b, c, d, e, f, g, h, i, j, ...) end f()
            not allowed        | redis.call('eval', 'return 1', 0)
            """)
    void theInterpreterSurvivesEveryAttack(String error, String attack) {
        assertThat(eval(attack)).contains("-ERR", error);
        assertThat(eval("return redis.call('incr', KEYS[1])")).isEqualTo("1");
    }

    @Test
    void noScriptEscapesTheSandbox() {
        for (String name : "java host io debug package require dofile loadfile getfenv setfenv newproxy".split(" ")) {
            assertThat(eval("return loadstring('return " + name + "')()")).contains("nonexistent global variable");
        }
        for (String name : "execute exit getenv remove rename tmpname".split(" ")) {
            assertThat(eval("return type(os." + name + ")")).isEqualTo("nil");
        }
    }

    @Test
    void aPipelineOfSlowScriptsStarvesNeitherOtherClientsNorItsOwnLastCommand() {
        assertNobodyStarves(client, connect(), 32, "for i = 1, 1e7 do end error()");
    }

    static void assertNobodyStarves(RespClient client, RespClient other, int scripts, String source) {
        var sha = client.call("SCRIPT", "LOAD", source);
        client.write("PING\r\n" + ("EVALSHA " + sha + " 0\r\n").repeat(scripts) + "SET k last\r\n");
        client.reply();
        assertThat(other.call("SETNX", "k", "overtakes")).isEqualTo(1L);
        for (int i = 0; i < scripts; i++) {
            assertThat(client.reply()).asString().startsWith("-").doesNotContain("deadline");
        }
        assertThat(client.reply()).hasToString("OK");
    }

    private String eval(String script) {
        return String.valueOf(client.call("EVAL", script, "1", "k"));
    }
}
