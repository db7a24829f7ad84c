package io.aitta.redis.port;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.api.FakeTopology;
import io.aitta.platform.security.PortSecurity;
import io.aitta.redis.commands.RedisException;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.stream.Collectors;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/**
 * Tests the replies to commands. In each conversation, lines with {@code >} are sent, and the line after each is the
 * expected reply. Redis gives the same replies, unless docs/reference/redis-commands.md says otherwise.
 */
class CommandsTest {
    private static OpenRedisServer open;
    private final RespClient client = open.client();

    @BeforeAll
    static void open() {
        open = new OpenRedisServer(FakeTopology.of(3, "default", 16), PortSecurity.NONE, 100);
    }

    @AfterAll
    static void close() throws Exception {
        open.close();
    }

    @BeforeEach
    void beginWithNothing() {
        client.call("FLUSHALL");
    }

    @AfterEach
    void closeClient() {
        client.close();
    }

    private void talk(String conversation) {
        var responded = conversation
                .lines()
                .filter(line -> line.startsWith("> "))
                .map(line -> line + "\n" + respond(line.substring(2)) + "\n")
                .collect(Collectors.joining());
        assertThat(responded).isEqualTo(conversation);
    }

    private String respond(String line) {
        client.write(line + "\r\n");
        return shown(client.reply());
    }

    private static String shown(Object reply) {
        return reply instanceof List<?> list
                ? list.stream().map(CommandsTest::shown).collect(Collectors.joining(", ", "[", "]"))
                : reply == null ? "(nil)" : reply.toString();
    }

    @Test
    void stringCommandsReadAndWriteValues() {
        talk("""
                > SET a hello
                OK
                > APPEND a " world"
                11
                > STRLEN a
                11
                > GETRANGE a -5 -1
                world
                > GETRANGE a 5 2

                > SETRANGE a 6 redis
                11
                > GETSET a b
                hello redis
                > GETDEL a
                b
                > GET a
                (nil)
                > SETRANGE a 0 ""
                0
                > EXISTS a
                0
                > MSET a 1 b 2 c 3 a 4
                OK
                > MGET a b nosuch c
                [4, 2, (nil), 3]
                > SETNX a 5
                0
                """);
    }

    @Test
    void setHonorsItsConditions() {
        talk("""
                > SET lock me NX PX 30000
                OK
                > SET lock you NX PX 30000
                (nil)
                > SET lock you NX GET
                me
                > SET lock me IFEQ you
                (nil)
                > SET lock mine IFEQ me PX 30000
                OK
                > DELIFEQ lock you
                0
                > DELIFEQ lock mine
                1
                > SET lock me XX
                (nil)
                > SET lock me NX XX
                -ERR syntax error
                > SET lock me EX 10 KEEPTTL
                -ERR syntax error
                """);
    }

    @Test
    void incrementCommandsAddNumbersAndRejectOverflow() {
        talk("""
                > INCR a
                1
                > DECRBY a 3
                -2
                > INCRBYFLOAT a 5.25
                3.25
                > INCRBYFLOAT a 0.75
                4
                > INCRBYFLOAT a +inf
                -ERR increment would produce NaN or Infinity
                > SET a 9223372036854775807
                OK
                > INCR a
                -ERR increment or decrement would overflow
                > DECRBY a -9223372036854775808
                -ERR decrement would overflow
                > SET a word
                OK
                > INCR a
                -ERR value is not an integer or out of range
                > INCRBYFLOAT a 1
                -ERR value is not a valid float
                """);
    }

    @Test
    void expiryCommandsSetAndReportTheTimeToLive() {
        talk("""
                > SET a 1 EXAT 33000000000
                OK
                > EXPIRETIME a
                33000000000
                > SET a 2 KEEPTTL
                OK
                > EXPIREAT a 32000000000 GT
                0
                > EXPIREAT a 32000000000 LT
                1
                > PEXPIRETIME a
                32000000000000
                > GETEX a PERSIST
                2
                > TTL a
                -1
                > EXPIRE a 100 XX
                0
                > EXPIRE a 100 GT
                0
                > EXPIRE a 100 NX
                1
                > TTL a
                100
                > PERSIST a
                1
                > PERSIST a
                0
                > EXPIRE a -1
                1
                > TTL a
                -2
                > EXPIRE a 9223372036854775807
                -ERR invalid expire time in 'expire' command
                > SET a 1 EX 0
                -ERR invalid expire time in 'set' command
                """);
    }

    @Test
    void keyCommandsRenameCopyAndDeleteKeys() {
        talk("""
                > SET {t}a 1
                OK
                > RENAME {t}a {t}b
                OK
                > RENAME {t}a {t}b
                -ERR no such key
                > COPY {t}b {t}a
                1
                > COPY {t}b {t}a
                0
                > COPY {t}b {t}a REPLACE
                1
                > RENAMENX {t}a {t}b
                0
                > MSETNX {t}c 1 {t}a 2
                0
                > EXISTS {t}a {t}a {t}c
                2
                > TYPE {t}a
                string
                > TYPE nosuch
                none
                > DEL {t}a {t}b nosuch
                2
                > SET "" 1
                -ERR a key has at least one byte
                """);
    }

    @Test
    void hashCommandsReadAndWriteFields() {
        talk("""
                > HSET h b 2 a 1
                2
                > HSET h a 3 c 4
                1
                > HGETALL h
                [a, 3, b, 2, c, 4]
                > HMGET h a nosuch c
                [3, (nil), 4]
                > HSETNX h a 5
                0
                > HINCRBY h a 7
                10
                > HINCRBYFLOAT h a 0.5
                10.5
                > HINCRBY h a 1
                -ERR hash value is not an integer
                > HSCAN h 0 MATCH [ab]
                [0, [a, 10.5, b, 2]]
                > HSTRLEN h a
                4
                > GET h
                -WRONGTYPE Operation against a key holding the wrong kind of value
                > TYPE h
                hash
                > HDEL h a b c d
                3
                > EXISTS h
                0
                > SET h string
                OK
                > HGET h a
                -WRONGTYPE Operation against a key holding the wrong kind of value
                > HSET h a
                -ERR wrong number of arguments for 'hset' command
                """);
    }

    @Test
    void metadataCommandsDoNotReadTheValue() {
        talk("""
                > SET {t}a hello EXAT 33000000000
                OK
                """);
        long before = open.partitions.valueBytesRead.get();
        talk("""
                > EXISTS {t}a {t}a {t}b
                2
                > TOUCH {t}a
                1
                > TYPE {t}a
                string
                > EXPIRETIME {t}a
                33000000000
                > STRLEN {t}a
                5
                > HLEN {t}a
                -WRONGTYPE Operation against a key holding the wrong kind of value
                > OBJECT REFCOUNT {t}a
                1
                > MEMORY USAGE {t}a
                9
                > MULTI
                OK
                > STRLEN {t}a
                QUEUED
                > EXEC
                [5]
                """);
        assertThat(open.partitions.valueBytesRead).hasValue(before);
        assertThat(client.call("GET", "{t}a")).isEqualTo("hello");
        assertThat(open.partitions.valueBytesRead).hasValue(before + 5);
    }

    @Test
    void wrongArgumentsAreRejectedWithoutALogEntry() {
        int before = open.partitions.writes.size();

        assertThat(client.call("SET", "k", "v", "NOSUCH")).isEqualTo("-ERR syntax error");
        assertThat(client.call("INCRBY", "k", "x")).isEqualTo("-ERR value is not an integer or out of range");

        assertThat(open.partitions.writes).hasSize(before);
    }

    @Test
    void aTransactionTakesCommandsOfAnyShape() {
        talk("""
                > MULTI
                OK
                > MSETNX {t}a 1 {t}b 2
                QUEUED
                > MGET {t}b {t}c {t}a
                QUEUED
                > HSET {t}h f 1
                QUEUED
                > HSCAN {t}h 0
                QUEUED
                > HRANDFIELD {t}h -2
                QUEUED
                > DEL {t}a {t}b {t}c
                QUEUED
                > EXEC
                [1, [2, (nil), 1], 1, [0, [f, 1]], [f, f], 2]
                > MULTI
                OK
                > DEL {t}h
                QUEUED
                > RANDOMKEY
                QUEUED
                > EXEC
                -ERR 'randomkey' is not possible within a transaction
                > EXISTS {t}h
                1
                """);
    }

    /** A larger operation would break the binlog of every replica that gets it. */
    @Test
    void aValueOrNameThatIsTooLargeIsRejectedBeforeItIsSent() {
        client.call("SET", "k", "v");
        String large = "x".repeat(OpenRedisServer.LIMITS.valueBytes() + 1);
        int before = open.partitions.writes.size();
        for (var command : List.of(
                List.of("SET", "k", large),
                List.of("HINCRBY", "h", large, "1"),
                List.of("HINCRBYFLOAT", "h", large, "1"),
                List.of("HSET", "h", large.substring(0, OpenRedisServer.LIMITS.valueBytes() + 1), "1"))) {
            assertThat((String) client.call(command.toArray(String[]::new)))
                    .as(command.get(0))
                    .startsWith("-ERR")
                    .contains("exceeds maximum allowed size");
        }
        assertThat(open.partitions.writes).hasSize(before);
    }

    @Test
    @Tag("slow")
    void manySmallValuesAreSetAtOnce() {
        var command = new ArrayList<>(List.of("MSET"));
        for (int i = 0; i < 75_000; i++) {
            command.addAll(List.of("a", "1"));
        }
        assertThat(client.call(command.toArray(String[]::new))).isEqualTo("OK");
    }

    @Test
    void watchingKeysDoesNotReadTheirValues() {
        client.call("SET", "{t}a", "hello");
        long before = open.partitions.valueBytesRead.get();
        assertThat(client.call("WATCH", "{t}a", "{t}b")).isEqualTo("OK");
        assertThat(open.partitions.valueBytesRead).hasValue(before);
    }

    @Test
    void readingStopsSoonAfterTheReplyLimitIsReached() {
        client.call("SET", "large", "x".repeat(500_000));
        var command = new ArrayList<>(List.of("MGET"));
        command.addAll(Collections.nCopies(500, "large"));
        long before = open.partitions.valueBytesRead.get();
        assertThat((String) client.call(command.toArray(String[]::new)))
                .endsWith("or with fewer keys. Or raise aitta.limits.request-bytes");
        assertThat(open.partitions.valueBytesRead.get() - before)
                .isLessThan(3L * OpenRedisServer.LIMITS.requestBytes());
    }

    @Test
    void repliesHaveALimit() {
        String large = "x".repeat(500_000);
        int tooMany = OpenRedisServer.LIMITS.requestBytes() / large.length() + 1;
        var keys = new ArrayList<>(List.of("MGET"));
        var fields = new ArrayList<>(List.of("HMGET", "h"));
        for (int i = 0; i < tooMany; i++) {
            client.call("SET", "k" + i, large);
            client.call("HSET", "h", "f" + i, large);
            keys.add("k" + i);
            fields.add("f" + i);
        }
        String rejection = "-" + RedisException.replyTooLarge(8 << 20).getMessage();
        assertThat(client.call(keys.toArray(String[]::new))).isEqualTo(rejection);
        keys.remove(1);
        assertThat(client.call(keys.toArray(String[]::new))).asList().hasSize(tooMany - 1);

        assertThat(client.call(fields.toArray(String[]::new))).isEqualTo(rejection);
        assertThat(client.call("HGETALL", "h")).isEqualTo(rejection);
        assertThat(client.call("HVALS", "h")).isEqualTo(rejection);
        assertThat(client.call("HKEYS", "h")).asList().hasSize(tooMany);
        assertThat((Long) client.call("MEMORY", "USAGE", "h")).isGreaterThan(OpenRedisServer.LIMITS.requestBytes());
    }

    @Test
    void aRandomFieldIsNotRepeatedBeyondTheLimit() {
        client.call("HSET", "h", "field", "x".repeat(10_000));
        assertThat(client.call("HRANDFIELD", "h", "-100", "WITHVALUES"))
                .asList()
                .hasSize(200);
        assertThat(client.call("HRANDFIELD", "h", "-100000")).asList().hasSize(100_000);
        // The reply would be 10 GB long.
        assertThat((String) client.call("HRANDFIELD", "h", "-1000000", "WITHVALUES"))
                .startsWith("-ERR the reply exceeds maximum allowed size");
    }

    @Test
    void execRunsTheQueuedCommandsUnlessTheTransactionIsAborted() {
        talk("""
                > MULTI
                OK
                > SET {t}a 1
                QUEUED
                > HSET {t}h f 2
                QUEUED
                > INCR {t}h
                QUEUED
                > HGETALL {t}h
                QUEUED
                > EXEC
                [OK, 1, -WRONGTYPE Operation against a key holding the wrong kind of value, [f, 2]]
                > WATCH {t}a
                OK
                > SET {t}a 2
                OK
                > MULTI
                OK
                > SET {t}a 3
                QUEUED
                > EXEC
                (nil)
                > GET {t}a
                2
                > MULTI
                OK
                > NOSUCH
                -ERR unknown command 'NOSUCH', with args beginning with:\s
                > SET {t}a 3
                QUEUED
                > EXEC
                -EXECABORT Transaction discarded because of previous errors.
                > MULTI
                OK
                > SET a 1
                QUEUED
                > SET b 1
                QUEUED
                > EXEC
                [OK, OK]
                > EXEC
                -ERR EXEC without MULTI
                """);
    }
}
