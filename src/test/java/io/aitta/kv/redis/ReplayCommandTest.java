package io.aitta.kv.redis;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.aitta.Await;
import io.aitta.SingleNodeFixture;
import io.aitta.api.redis.RespClient;
import io.aitta.proto.v1.RedisReply;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

class ReplayCommandTest extends SingleNodeFixture {
    private static RedisReply run(String command) {
        return aitta.client().table("default").execute(command.split(" ")).await();
    }

    @BeforeEach
    void follow() {
        run("FOLLOW START run 0");
    }

    @Test
    void eachChangeIsAppliedOnceAndAnErrorUndoesAll() {
        run("REPLAY run 0 1 2 INCR n");
        run("REPLAY run 0 1 2 INCR n 2 2 INCR n");
        assertThatThrownBy(() -> run("REPLAY run 2 3 2 INCR n 3 2 LPOP n")).hasMessageContaining("WRONGTYPE");
        assertThat(run("REPLAY run 3 4 2 INCR n").getInteger()).as("a gap").isZero();
        assertThat(run("REPLAY other 2 4 2 INCR n").getInteger()).isZero();
        assertThat(run("GET n").getText().toStringUtf8()).isEqualTo("2");
    }

    @Test
    void anExpiredKeyIsKeptForALateChange() {
        run("REPLAY run 0 1 5 SET k v PXAT 1000");
        assertThat(run("EXISTS k").getInteger()).isZero();
        Await.pass(Duration.ofMillis(400)); // several rounds of the sweeper
        run("REPLAY run 1 2 2 PERSIST k");
        assertThat(run("EXISTS k").getInteger()).isOne();
    }

    @Test
    void thePositionIsNoKeyAndOnlyAFlushOfTheSourceKeepsIt() {
        run("REPLAY run 0 1 2 INCR n 2 1 FLUSHALL");
        assertThat(aitta.client().table("default").get("aitta:following").await())
                .isEmpty();
        assertThat(run("FOLLOW START other 0").getInteger()).isZero();
        assertThat(run("FOLLOW STOP other").getInteger()).isZero();
        assertThat(run("FOLLOW STATUS").getElements(1).getInteger()).isEqualTo(2);
        aitta.client().table("default").flush().await();
        assertThat(run("FOLLOW STATUS").getKind()).isEqualTo(RedisReply.Kind.NIL);
    }

    @Test
    void noKeyStopsTheRemovalOfExpiredKeys() {
        run("FOLLOW STOP");
        aitta.client().table("default").set("aitta:following", "run 0").await();
        assertThat(run("REPLAY run 0 1 2 INCR n").getInteger()).isZero();
        try (var subscriber = new RespClient(aitta.redisAddress())) {
            subscriber.call("CONFIG", "SET", "notify-keyspace-events", "Ex");
            subscriber.call("SUBSCRIBE", "__keyevent@0__:expired");
            run("SET k v PX 300");
            assertThat(subscriber.reply()).isEqualTo(List.of("message", "__keyevent@0__:expired", "k"));
        } finally {
            restartVersions(); // recreates the table, without the setting
        }
    }

    @Test
    void aScriptCannotStopTheFollowing() {
        assertThatThrownBy(() -> run("EVAL return(redis.call('follow','stop')) 0"))
                .hasMessageContaining("no transaction or script");
    }
}
