package io.aitta.client;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.aitta.SingleNodeFixture;
import io.aitta.client.transport.GrpcProxy;
import io.aitta.proto.v1.ExecuteRequest;
import io.aitta.proto.v1.RedisReply;
import io.aitta.tools.cli.Shell;
import org.junit.jupiter.api.Test;

class RedisCallTest extends SingleNodeFixture {
    private final AittaTable table = aitta.client().table("default");

    @Test
    void aWriteWhoseResponseIsLostIsAppliedOnce() {
        table.execute("RPUSH", "jobs", "a", "b", "c").await();
        try (var proxy = new GrpcProxy(aitta.endpoint());
                var client = proxy.connect()) {
            proxy.loseNextResponse();
            assertThat(client.table("default")
                            .execute("LPOP", "jobs")
                            .await()
                            .getText()
                            .toStringUtf8())
                    .isEqualTo("a");
            assertThat(proxy.requests(ExecuteRequest.class)).hasSize(2);
        }
        assertThat(table.execute("LLEN", "jobs").await().getInteger()).isEqualTo(2);
    }

    @Test
    void aLargeReplyArrivesWhole() {
        for (int i = 0; i < 5; i++) {
            table.execute("HSET", "h", "f" + i, "x".repeat(200_000)).await();
        }
        var reply = table.withConsistency(Consistency.SESSION)
                .execute("hgetall", "h")
                .await();

        assertThat(reply.getKind()).isEqualTo(RedisReply.Kind.MAP);
        assertThat(reply.getElementsCount()).isEqualTo(10);
        assertThat(reply.hasNext()).isFalse();
    }

    @Test
    void scriptsRunAndReadOnlyOnesCannotWrite() {
        String script = "return redis.call('incr', KEYS[1])";
        assertThat(table.execute("EVAL", script, "1", "n").await().getInteger()).isOne();
        assertThatThrownBy(() -> table.execute("EVAL_RO", script, "1", "n").await())
                .isInstanceOf(AittaException.Rejected.class);
        assertThatThrownBy(() -> table.execute("EVALSHA", "0".repeat(40), "0").await())
                .hasMessageContaining("NOSCRIPT");
        assertThat(table.get("n").await().orElseThrow().utf8()).isEqualTo("1");
    }

    @Test
    void errorsAreExceptions() {
        table.execute("SADD", "s", "a").await();

        assertThatThrownBy(() -> table.execute("LPOP", "s").await()).hasMessageStartingWith("WRONGTYPE");
        assertThatThrownBy(() -> table.get("s").await()).hasMessageContaining("holds a set");
        assertThatThrownBy(() -> table.execute("LPOP").await()).hasMessageContaining("wrong number of arguments");
        assertThatThrownBy(() -> table.execute().await()).hasMessageContaining("not a Redis command on keys");
        assertThatThrownBy(
                        () -> aitta.client().table("_meta").execute("DEL", "a").await())
                .isInstanceOf(AittaException.Rejected.class);
    }

    @Test
    void theCommandLinePrintsReplies() {
        var shell = new Shell(endpoints());
        shell.runLine("redis zadd z -inf a 2 -t").prints("2\n");
        shell.runLine("redis --consistency strong zrange z 0 -1").prints("a\n-t\n");
        shell.runLine("-o json redis zmscore z a b").prints("{\"reply\":[\"-inf\",null]}\n");
        shell.runLine("redis blpop nothing 0").prints(1, "(nil)\n");
    }
}
