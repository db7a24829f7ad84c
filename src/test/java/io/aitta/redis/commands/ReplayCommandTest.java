package io.aitta.redis.commands;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.aitta.Await;
import io.aitta.SingleNodeFixture;
import io.aitta.proto.v1.RedisReply;
import io.aitta.redis.port.RespClient;
import java.time.Duration;
import java.util.List;
import java.util.function.Function;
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
    void thePositionIsNotAKeyAndSurvivesOnlyAFlushOfTheSource() {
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
    void eachSourceHasItsOwnPosition() {
        run("REPLAY run FROM 0 k 0 16383 0 7 2 INCR n");
        run("REPLAY run FROM 2 k 0 16383 " + Long.MIN_VALUE + " 3 2 INCR n");
        run("REPLAY run FROM 2 k 0 16383 3 3 2 INCR n");
        assertThat(run("REPLAY run FROM 1 k 0 16383 3 4 2 INCR n").getInteger()).isZero();
        assertThat(run("GET n").getText().toStringUtf8()).isEqualTo("2");
        assertThat(run("FOLLOW STATUS").getElementsList().stream().skip(1).map(RedisReply::getInteger))
                .containsExactly(7L, Long.MIN_VALUE, 3L);
        assertThatThrownBy(() -> run("REPLAY run FROM 1000 k 0 16383 0 1 0")).hasMessageContaining("0 to 999");
    }

    /** The key b has slot 3300, and the key a has slot 15495. */
    @Test
    void aSplitChildInheritsThePositionAndRejectsChangesDividedBeforeTheSplit() {
        var table = createTable("sharded", 1);
        Function<String, RedisReply> call =
                command -> table.execute(command.split(" ")).await();
        assertThatThrownBy(() -> call.apply("FOLLOW STOP")).hasMessageContaining("a key that selects the partition");
        call.apply("FOLLOW START run 0 KEY b");
        call.apply("REPLAY run FROM 0 b 0 16383 0 1 2 INCR a 1 5 SET {a}expired v PXAT 1000");
        splitTable("sharded", 2);

        assertThat(call.apply("REPLAY run FROM 0 b 0 16383 1 2 2 INCR b").getInteger())
                .isEqualTo(ReplayCommand.OTHER_SLOTS);
        assertThat(call.apply("FOLLOW SLOTS KEY a").getElementsList().stream().map(RedisReply::getInteger))
                .containsExactly(8192L, 16383L);
        assertThatThrownBy(() -> call.apply("REPLAY run FROM 0 a 8192 16383 1 2 3 DEL a b"))
                .hasMessageContaining("in several partitions");
        Await.pass(Duration.ofMillis(300)); // several rounds of the sweeper
        call.apply("REPLAY run FROM 0 a 8192 16383 0 1 2 INCR a 2 2 INCR a 2 2 PERSIST {a}expired");
        assertThat(call.apply("GET a").getText().toStringUtf8()).isEqualTo("2");
        assertThat(call.apply("EXISTS {a}expired").getInteger()).isOne();
        assertThat(call.apply("EXISTS b").getInteger()).isZero();
    }

    @Test
    void aScriptCannotStopTheReplicationFromRedis() {
        assertThatThrownBy(() -> run("EVAL return(redis.call('follow','stop')) 0"))
                .hasMessageContaining("no transaction or script");
    }
}
