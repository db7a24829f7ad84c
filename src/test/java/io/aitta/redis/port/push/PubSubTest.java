package io.aitta.redis.port.push;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.Await;
import io.aitta.redis.port.RedisNodeFixture;
import java.util.HashSet;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

class PubSubTest extends RedisNodeFixture {
    @Test
    void channelsPatternsAndShardChannelsGetTheirMessages() {
        var subscriber = send(connect(), "SUBSCRIBE a1", "PSUBSCRIBE a?", "SSUBSCRIBE a1", "PING");
        expect(subscriber, "[subscribe, a1, 1]", "[psubscribe, a?, 2]", "[ssubscribe, a1, 1]", "[pong, ]");
        assertThat((String) subscriber.call("GET", "k")).startsWith("-ERR Can't execute 'get'");

        expect(send(client, "PUBLISH a1 x", "SPUBLISH a1 y", "PUBSUB NUMSUB a1"), "2", "1", "[a1, 1]");
        expect(subscriber, "[message, a1, x]", "[pmessage, a?, a1, x]", "[smessage, a1, y]");

        expect(send(subscriber, "UNSUBSCRIBE", "RESET"), "[unsubscribe, a1, 1]", "RESET");
        expect(send(client, "PUBLISH a1 x"), "0");
    }

    @Test
    void aTransactionPublishesOnlyIfItCommitsAndItsReplyComesFirst() {
        client.call("HELLO", "3");
        client.call("SUBSCRIBE", "b");
        expect(send(client, "WATCH k", "SET k 1", "MULTI", "PUBLISH b no", "EXEC"), "OK", "OK", "OK", "QUEUED", "null");
        send(client, "MULTI", "PUBLISH b yes", "INCR k", "EXEC");
        expect(client, "OK", "QUEUED", "QUEUED", "[1, 2]", "[message, b, yes]");
    }

    @Test
    void aScriptLearnsHowManySubscribersItsMessageHas() {
        String publish = "return {redis.call('publish', 'd1', 'x'), redis.call('spublish', 'd1', 'y')}";
        var subscriber = send(connect(), "SUBSCRIBE d1", "PSUBSCRIBE d? e?", "SSUBSCRIBE d1");
        expect(subscriber, "[subscribe, d1, 1]", "[psubscribe, d?, 2]", "[psubscribe, e?, 3]", "[ssubscribe, d1, 1]");
        var second = connect();
        second.call("SUBSCRIBE", "d1");

        assertThat(client.call("EVAL", publish, "0")).isEqualTo(List.of(3L, 1L));
        expect(subscriber, "[message, d1, x]", "[pmessage, d?, d1, x]", "[smessage, d1, y]");

        subscriber.call("PUNSUBSCRIBE", "d?");
        assertThat(client.call("EVAL", publish, "0")).isEqualTo(List.of(2L, 1L));
        subscriber.close();
        second.close();
        Await.until("nobody is counted", () -> client.call("EVAL", publish, "0").equals(List.of(0L, 0L)));
    }

    @Test
    void messagesOfScriptsTransactionsAndPlainCommandsKeepTheirOrder() {
        var subscriber = connect();
        subscriber.call("SUBSCRIBE", "f");
        String script = "EVAL \"redis.call('publish', 'f', ARGV[1])\" 0 ";
        send(client, "PUBLISH f 0", script + 1, "MULTI", "PUBLISH f 2", script + 3, "EXEC", "PUBLISH f 4");
        for (int i = 0; i < 5; i++) {
            expect(subscriber, "[message, f, " + i + "]");
        }
    }

    @Test
    @Tag("slow")
    void scriptsAndGrpcClientsPublish() {
        var subscriber = connect();
        subscriber.call("SUBSCRIBE", "c");
        client.call("EVAL", "redis.call('publish', 'c', 'first') redis.call('publish', 'c', 'second')", "0");
        aitta.client().table(table).execute("PUBLISH", "c", "third").join();
        expect(subscriber, "[message, c, first]", "[message, c, second]", "[message, c, third]");
    }

    @Test
    @Tag("slow")
    void aSubscriberThatDoesNotReadIsDisconnectedAndOthersMissNothing() {
        connect().call("SUBSCRIBE", "flood");
        var reader = connect();
        reader.call("SUBSCRIBE", "flood");
        String payload = "x".repeat(500_000);
        Object receivers = 2L;
        for (int i = 0; i < 200 && receivers.equals(2L); i++) {
            receivers = client.call("PUBLISH", "flood", i + payload);
            assertThat(reader.reply()).isEqualTo(List.of("message", "flood", i + payload));
        }
        assertThat(receivers).isEqualTo(1L);
    }

    @Test
    void keyspaceNotificationsBeginWithTheSubscriptionAndIncludeExpiry() {
        send(client, "CONFIG SET notify-keyspace-events K$x", "CONFIG GET notify-*", "SET k early");
        expect(client, "OK", "[notify-keyspace-events, $xK]", "OK");
        String channel = "__keyspace@" + table + "__:k";
        var subscriber = connect();
        subscriber.call("SUBSCRIBE", channel);

        send(client, "DEL k", "SET k v PX 20");
        expect(subscriber, "[message, " + channel + ", set]", "[message, " + channel + ", expired]");
    }

    /** One command adds so many keys that the next has to wait for an entry that only removes expired ones. */
    @Test
    void everyKeyOfAFloodGetsItsExpiredEvent() {
        client.call("CONFIG", "SET", "notify-keyspace-events", "Ex");
        var subscriber = connect();
        subscriber.call("SUBSCRIBE", "__keyevent@" + table + "__:expired");
        String flood = "for i = 1, 2500 do redis.call('set', KEYS[1] .. i, 'v', 'px', 1) end return 1";
        var expired = new HashSet<Object>();
        for (int round = 0; round < 3; round++) {
            assertThat(client.call("EVAL", flood, "1", "{flood}" + round + "-")).isEqualTo(1L);
        }
        while (expired.size() < 7_500) {
            assertThat(expired.add(subscriber.reply())).isTrue();
        }
    }

    @Test
    void aSubscriberWithASlowPatternIsDisconnected() {
        var hostile = connect();
        hostile.call("PSUBSCRIBE", "*" + "z".repeat(2000));
        connect().call("PSUBSCRIBE", "*zz");
        assertThat(client.call("PUBLISH", "z".repeat(4096), "x")).isEqualTo(1L);
        assertThat(hostile.isClosed()).isTrue();
    }
}
