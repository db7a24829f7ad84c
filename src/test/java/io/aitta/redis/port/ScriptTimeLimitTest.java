package io.aitta.redis.port;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.testkit.AittaExtension;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/**
 * No script outlasts the time limit. Each of these tests waits for that limit, so their node has a short one.
 * {@link HostileScriptsTest} has the other attacks, and {@link SlowRequestsTest} the default limit.
 */
@Tag("slow")
class ScriptTimeLimitTest {
    /** The default deadline follows from the limit, and is 6 s. */
    @RegisterExtension
    static final AittaExtension aitta = AittaExtension.inProcess().set("aitta.limits.execution-time", "1 s");

    private final RespClient client = new RespClient(aitta.redisAddress());

    @BeforeEach
    void removeKey() {
        client.call("DEL", "k");
    }

    @AfterEach
    void disconnect() {
        client.close();
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "while true do pcall(function() while true do end end) end",
                "local function spin() while true do end end xpcall(spin, spin)",
                "while true do coroutine.resume(coroutine.create(function() while true do end end)) end",
                "return ('a'):rep(99):find(('a*'):rep(50) .. 'b')",
                "local s, t = ('0'):rep(4e6), {} for i = 1, 7000 do t[i] = s end return math.max(unpack(t))",
                "local s, t = ('\\0'):rep(1e6), {} for i = 1, 7000 do t[i] = s end table.sort(t)",
                "loadstring('local a return a' .. (' or a'):rep(2e5))"
            })
    void aScriptThatExceedsTheTimeLimitHasNoEffect(String attack) {
        assertThat(client.call("EVAL", "redis.call('set', KEYS[1], 1) " + attack, "1", "k"))
                .asString()
                .matches("-ERR the (script exceeded .*time|request exceeded the time limit).*");
        assertThat(client.call("EVAL", "return redis.call('incr', KEYS[1])", "1", "k"))
                .isEqualTo(1L);
    }

    @Test
    void theScriptsOfATransactionShareOneTimeLimit() {
        client.call("MULTI");
        client.call("SET", "k", "1");
        for (int i = 0; i < 1000; i++) {
            client.call("EVAL", "for i = 1, 1e7 do end", "1", "k");
        }
        assertThat(client.call("EXEC")).asString().startsWith("-ERR the request exceeded the time limit");
        assertThat(client.call("GET", "k")).isNull();
    }

    @Test
    void aPipelineOfEndlessScriptsStarvesNeitherOtherClientsNorItsOwnLastCommand() {
        try (var other = new RespClient(aitta.redisAddress())) {
            // Seven endless scripts take longer than the deadline of one command.
            HostileScriptsTest.assertNobodyStarves(client, other, 7, "while true do end");
        }
    }
}
