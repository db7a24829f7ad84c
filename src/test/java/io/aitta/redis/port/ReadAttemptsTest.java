package io.aitta.redis.port;

import static io.aitta.redis.port.RedisNodeFixture.expect;
import static io.aitta.redis.port.RedisNodeFixture.send;
import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.api.FakeTopology;
import io.aitta.common.PartitionId;
import io.aitta.common.Release;
import io.aitta.partition.replica.requests.ReadLevel;
import io.aitta.partition.replica.requests.Rejection;
import io.aitta.platform.security.PortSecurity;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.RedisMode;
import io.aitta.proto.v1.TableOptions;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** Which scripts and transactions of the Redis port are reads, and which reach the log. */
class ReadAttemptsTest {
    private static final String GET = "return redis.call('GET', KEYS[1])";
    private static final String SET_IF_ASKED =
            "if ARGV[1] then redis.call('SET', KEYS[1], ARGV[1]) end return redis.call('GET', KEYS[1])";

    private final OpenRedisServer open = new OpenRedisServer(
            FakeTopology.of(
                            3,
                            "default",
                            1,
                            TableOptions.newBuilder()
                                    .setRedisMode(RedisMode.REDIS_MODE_STANDALONE)
                                    .build())
                    .toBuilder()
                    .setClusterVersion(Release.CURRENT.maxVersion())
                    .build(),
            PortSecurity.NONE,
            10);
    private final RespClient client = open.client();

    @BeforeEach
    void setKey() {
        client.call("SET", "a", "1");
        open.partitions.writes.clear();
    }

    @AfterEach
    void close() throws Exception {
        client.close();
        open.close();
    }

    private long logged() {
        return open.partitions.writes.stream()
                .filter(write -> !write.partition().equals(PartitionId.META))
                .count();
    }

    private static String eval(String script, String rest) {
        return "EVAL \"" + script + "\" " + rest;
    }

    @Test
    void scriptsAndTransactionsThatOnlyReadAreNotLogged() {
        assertThat(client.call("EVAL", GET, "1", "a")).isEqualTo("1");
        assertThat(client.call("EVAL_RO", GET, "1", "a")).isEqualTo("1");
        assertThat(client.call("EVAL", "#!lua flags=no-writes\n" + GET, "1", "a"))
                .isEqualTo("1");
        expect(send(client, "MULTI", "GET a", eval(GET, "1 a"), "EXEC"), "OK", "QUEUED", "QUEUED", "[1, 1]");

        assertThat(logged()).isZero();
        assertThat(open.partitions.lastLevel).isEqualTo(ReadLevel.STRONG);
    }

    @Test
    void watchAbortsATransactionThatOnlyReads() {
        expect(send(client, "WATCH a", "MULTI", "GET a", "EXEC"), "OK", "OK", "QUEUED", "[1]");
        assertThat(logged()).isZero();

        expect(send(client, "WATCH a", "SET a 1", "MULTI", "GET a", "EXEC"), "OK", "OK", "OK", "QUEUED", "null");
        expect(send(client, "WATCH b", "SET b 1", "DEL b"), "OK", "OK", "1");
        expect(send(client, "MULTI", "GET a", "EXEC"), "OK", "QUEUED", "null");
    }

    @Test
    void aScriptThatWritesOnlySometimesKeepsItsPlaceInAPipeline() {
        client.call("SCRIPT", "LOAD", SET_IF_ASKED);
        String read = eval(SET_IF_ASKED, "1 a");

        expect(send(client, read, read + " 2", read, "GET a", read + " 3", read), "1", "2", "2", "2", "3", "3");
    }

    @Test
    void aScriptThatCatchesTheEndOfItsAttemptStillWritesOnce() {
        String script = "pcall(redis.call, 'INCR', KEYS[1]) return redis.pcall('INCR', KEYS[1])";

        assertThat(client.call("EVAL", script, "1", "a")).isEqualTo(3L);
        assertThat(client.call("EVAL", "redis.pcall('INCR', KEYS[1]) return 0", "1", "a"))
                .isEqualTo(0L);
        assertThat(client.call("GET", "a")).isEqualTo("4");
    }

    @Test
    void theWriteDrawsTheRandomNumbersOfItsAttempt() {
        // If the write drew again, half of the logged calls would not write.
        int written = 0;
        for (int i = 0; i < 100; i++) {
            String script = "if math.random(2) == 1 then redis.call('INCR', KEYS[1]) return 1 end return 0 --" + i;
            written += (int) (long) (Long) client.call("EVAL", script, "1", "a");
        }

        assertThat(logged()).isEqualTo(written).isPositive();
    }

    @Test
    void aScriptThatAlwaysWritesIsRarelyAttemptedAndRecoversWhenItOnlyReads() {
        client.call("SCRIPT", "LOAD", SET_IF_ASKED);
        int[] attempts = {0};
        open.partitions.afterGet = () -> attempts[0]++;
        for (int i = 0; i < 500; i++) {
            client.call("EVAL", SET_IF_ASKED, "1", "a", "2");
        }
        // The node also checks once a second that the script is still stored.
        assertThat(attempts[0]).isBetween(8, 100);

        open.partitions.writes.clear();
        for (int i = 0; i < 500; i++) {
            client.call("EVAL", SET_IF_ASKED, "1", "a");
        }
        assertThat(logged()).isLessThanOrEqualTo(WritingScripts.MAX_SKIPPED_CALLS);
    }

    @Test
    void readsBetweenPipelinedWritesShareTheirBatch() {
        String[] commands = {"SET a 2", "MULTI", "GET a", "EXEC", "SET a 3", "MULTI", "GET a", "EXEC"};

        expect(send(client, commands), "OK", "OK", "QUEUED", "[2]", "OK", "OK", "QUEUED", "[3]");
        assertThat(logged()).isEqualTo(3);
    }

    @Test
    void afterReadonlyOnlyRequestsThatCannotWriteMayUseASecondary() {
        client.call("SCRIPT", "LOAD", GET);
        client.call("READONLY");

        client.call("EVAL_RO", GET, "1", "a");
        assertThat(open.partitions.lastLevel).isEqualTo(ReadLevel.EVENTUAL);
        expect(send(client, "MULTI", "GET a", "EXEC"), "OK", "QUEUED", "[1]");
        assertThat(open.partitions.lastLevel).isEqualTo(ReadLevel.EVENTUAL);

        client.call("EVAL", GET, "1", "a");
        assertThat(open.partitions.lastLevel).isEqualTo(ReadLevel.STRONG);
        expect(send(client, "READONLY", "WATCH a", "MULTI", "GET a", "EXEC"), "OK", "OK", "OK", "QUEUED", "[1]");
        assertThat(open.partitions.lastLevel).isEqualTo(ReadLevel.STRONG);
    }

    @Test
    void anOverloadedReplicaDoesNotTurnAReadIntoAWrite() {
        var rejections = new AtomicInteger(3);
        open.partitions.onRead = (partition, keys) ->
                !partition.equals(PartitionId.META) && rejections.getAndDecrement() > 0
                        ? CompletableFuture.completedFuture(new Rejection(ErrorReason.OVERLOADED, "no memory"))
                        : null;

        expect(send(client, "MULTI", "GET a", "EXEC"), "OK", "QUEUED", "[1]");

        assertThat(logged()).isZero();
        assertThat(rejections).hasValue(-1);
    }

    @Test
    void aScriptThatReadsTheTimeIsLogged() {
        assertThat(client.call("EVAL_RO", "return redis.call('TIME')", "0")).isInstanceOf(List.class);

        assertThat(logged()).isEqualTo(1);
    }

    @Test
    void anAttemptThatNoReplicaServesIsSentAsAWrite() {
        client.call("SCRIPT", "LOAD", GET);
        open.partitions.readRejection = new Rejection(ErrorReason.NO_PRIMARY, "an election");

        assertThat(client.call("EVAL", GET, "1", "a")).isEqualTo("1");
        assertThat(logged()).isEqualTo(1);
    }
}
