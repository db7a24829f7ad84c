package io.aitta.redis.port;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.Await;
import java.util.Arrays;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Rare requests that Redis 7.4 serves, and that are easy to get wrong. */
class EdgeCasesTest extends RedisNodeFixture {
    private void use(boolean isSplit) {
        if (isSplit) {
            table = SplitRedis.create(aitta);
            client = connect();
        }
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void theEmptyKeyIsMissingAndCannotBeCreated(boolean isSplit) {
        use(isSplit);
        client.call("SET", "a", "1");
        assertThat(client.call("EVAL", "return redis.call('incr', KEYS[1])", "2", "a", ""))
                .isEqualTo(2L);
        assertThat(client.call("EVAL", "return redis.call('del', KEYS[2])", "2", "a", ""))
                .isEqualTo(0L);
        assertThat(client.call("MGET", "a", "")).isEqualTo(Arrays.asList("2", null));
        assertThat(client.call("GET", "")).isNull();
        assertThat(client.call("HGETALL", "")).isEqualTo(List.of());
        assertThat(client.call("HSCAN", "", "0")).isEqualTo(List.of("0", List.of()));
        assertThat(client.call("EXPIRE", "", "1")).isEqualTo(0L);
        assertThat(client.call("BLPOP", "", "b", "0.01")).isNull();
        for (var write : List.of(
                List.of("MSET", "a", "3", "", "3"),
                List.of("RENAME", "a", ""),
                List.of("SADD", "", "m"),
                List.of("SETBIT", "", "1000000", "1"),
                List.of("XADD", "", "*", "f", "v"),
                List.of("JSON.SET", "", "$", "1"),
                List.of("EVAL", "redis.call('incr', 'a') redis.pcall('lpush', '', 1)", "0"))) {
            assertThat(client.call(write.toArray(String[]::new))).isEqualTo("-ERR a key has at least one byte");
        }
        assertThat(client.call("KEYS", "*")).isEqualTo(List.of("a"));
        assertThat(client.call("GET", "a")).isEqualTo("2");
    }

    @Test
    void aScriptMaySelectOnlyItsOwnDatabase() {
        String script = "redis.call('incr', 'a') return redis.pcall('select', ARGV[1])";
        assertThat(client.call("EVAL", script, "0", table)).isEqualTo("OK");
        assertThat(client.call("EVAL", script, "0", "0")).asString().contains("send SELECT before the script");
        assertThat(client.call("GET", "a")).isEqualTo("1");
        client.call("SELECT", "0");
        assertThat(client.call("EVAL", "return redis.call('select', 0)", "0")).isEqualTo("OK");
    }

    @Test
    void aCopyMayNameOnlyItsOwnDatabase() {
        expect(send(client, "SELECT 9", "SET original 1", "COPY original copy DB 9"), "OK", "OK", "1");
        assertThat(client.call("COPY", "original", "copy", "DB", "0"))
                .asString()
                .contains("DUMP, SELECT and RESTORE");
        expect(send(client, "COPY original copy DB 16", "DEL original copy"), "-ERR DB index is out of range", "2");
    }

    @Test
    void aStreamReadInAScriptIgnoresBlock() {
        assertThat(client.call("EVAL", "return redis.call('xread', 'block', 0, 'streams', 's', 0)", "0"))
                .isNull();
    }

    @Test
    void theClockOfAScriptAdvances() {
        String script = "local start = os.clock() while os.clock() - start < 0.001 do end return 1";
        assertThat(client.call("EVAL", script, "0")).isEqualTo(1L);
    }

    @Test
    void bitCommandsCheckTheirArgumentsEvenIfTheKeyIsMissing() {
        String notInteger = "-ERR value is not an integer or out of range";
        expect(send(client, "BITCOUNT k x y", "BITPOS k 1 x", "BITCOUNT k 0 1"), notInteger, notInteger, "0");
    }

    @Test
    void aGroupReadReportsTheErrorOfItsFirstStream() {
        client.call("SET", "b", "1");
        assertThat(send(client, "XREADGROUP GROUP g c STREAMS a b > >").reply())
                .asString()
                .startsWith("-NOGROUP");
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void aBlockedPopIgnoresAKeyThatWasAListOnlyWithinATransaction(boolean isSplit) {
        use(isSplit);
        var waiter = send(connect(), "BLPOP a b 0");
        Await.until(
                "the pop waits", () -> client.call("CLIENT", "LIST").toString().contains("flags=b"));
        send(client, "MULTI", "RPUSH a 1", "SET a 1", "EXEC", "DEL a", "RPUSH a 2");
        expect(client, "OK", "QUEUED", "QUEUED", "[1, OK]", "1", "1");
        expect(waiter, "[a, 2]");
    }

    @Test
    void aBlockedMoveFailsIfItsDestinationHasAnotherType() {
        var waiter = send(connect(), "BLMOVE a b LEFT LEFT 0");
        expect(send(client, "SET b 1", "RPUSH a 1"), "OK", "1");
        assertThat(waiter.reply()).asString().startsWith("-WRONGTYPE");
        expect(send(client, "LLEN a"), "1");
    }
}
