package io.aitta.redis.port.push;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.Await;
import io.aitta.redis.port.RedisNodeFixture;
import io.aitta.redis.port.RespClient;
import java.time.Duration;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** Client-side caching on a real node. {@link TrackingFaultsTest} has the faults and limits. */
class TrackingTest extends RedisNodeFixture {
    private RespClient writer;

    @BeforeEach
    void useResp3() {
        writer = connect();
        client.call("HELLO", "3");
    }

    private void track(String options) {
        expect(send(client, "CLIENT TRACKING ON " + options), "OK");
    }

    private void write(String... commands) {
        for (String command : commands) {
            assertThat(String.valueOf(send(writer, command).reply())).doesNotStartWith("-");
        }
    }

    @Test
    void aKeyThatWasReadIsInvalidatedOnce() {
        track("");
        expect(send(client, "MGET a b", "HLEN h"), "[null, null]", "0");
        write("SET unread 1", "SET a 1");
        expect(client, "[invalidate, [a]]");
        write("SET a 2", "HSET h f 1");
        expect(client, "[invalidate, [h]]");
    }

    @Test
    void aClientGetsTheInvalidationsOfItsOwnWriteBeforeTheReply() {
        track("");
        for (int i = 0; i < 20; i++) {
            expect(send(client, "STRLEN a"), String.valueOf(i));
            expect(send(client, "APPEND a x"), "[invalidate, [a]]", String.valueOf(i + 1));
        }
        expect(send(client, "SETNX a unchanged"), "0");
    }

    @Test
    void aScriptTracksItsDeclaredKeysAndIsRejectedIfItOnlyReadsAnother() {
        track("OPTOUT");
        String read = "return redis.call('get','a')";
        assertThat(client.call("EVAL", read, "1", "{a}other"))
                .asString()
                .contains("key 'a', which it does not declare");
        expect(send(client, "CLIENT CACHING NO"), "OK");
        assertThat(client.call("EVAL", read, "1", "{a}other")).isNull();
        assertThat(client.call("EVAL", "redis.call('incr','{a}b') " + read, "1", "{a}other"))
                .isNull();

        assertThat(client.call("EVAL_RO", read, "1", "a")).isNull();
        write("SET a 1");
        expect(client, "[invalidate, [a]]");
    }

    /** The commands of rueidis and valkey-go. */
    @Test
    void optInCoversTheNextTransactionOnly() {
        track("OPTIN");
        send(client, "CLIENT CACHING YES", "MULTI", "PTTL a", "GET a", "EXEC", "GET b");
        expect(client, "OK", "OK", "QUEUED", "QUEUED", "[-2, null]", "null");
        write("MSET b 1 a 1");
        expect(client, "[invalidate, [a]]");
    }

    @Test
    void optOutSkipsTheNextCommandOnly() {
        track("OPTOUT");
        send(client, "CLIENT CACHING NO", "CLIENT TRACKINGINFO", "GET a", "GET b");
        expect(client, "OK", "[flags, [on, optout, caching-no], redirect, 0, prefixes, []]", "null", "null");
        write("MSET a 1 b 1");
        expect(client, "[invalidate, [b]]");
    }

    @Test
    void aBroadcastHasAllKeysWithItsPrefixes() {
        track("BCAST PREFIX user: PREFIX cart:");
        write("SET user 1", "SET other 1", "SET user:1 1");
        expect(client, "[invalidate, [user:1]]");
        write("SET user:1 2");
        expect(client, "[invalidate, [user:1]]");
        assertThat(client.call("CLIENT", "TRACKING", "ON", "BCAST", "PREFIX", "us"))
                .asString()
                .startsWith("-ERR Prefix 'us' overlaps with an existing prefix 'user:'");
    }

    @Test
    void aBroadcastLacksTheKeysOfLeasesThemselves() {
        track("BCAST");
        try (var _ = aitta.client().table(table).lease(Duration.ofMinutes(1))) {
            write("SET a 1");
            expect(client, "[invalidate, [a]]");
        }
    }

    @Test
    void aResp2ClientGetsInvalidationsAsPubSubMessages() {
        var receiver = connect();
        var id = receiver.call("CLIENT", "ID");
        receiver.call("SUBSCRIBE", "__redis__:invalidate");
        track("REDIRECT " + id);
        expect(send(client, "CLIENT GETREDIR", "MGET a b"), id.toString(), "[null, null]");
        write("SET a 1");
        expect(receiver, "[message, __redis__:invalidate, [a]]");

        receiver.close();
        Await.until("the receiver is gone", () -> "".equals(writer.call("CLIENT", "LIST", "ID", id.toString())));
        write("SET b 1");
        expect(client, "[tracking-redir-broken, " + id + "]");
    }

    @Test
    void expiryInvalidatesTrackedKeys() {
        track("");
        // On a busy machine the key may expire before it is read.
        for (int millis = 200; ; millis *= 4) {
            String key = "lives" + millis;
            expect(send(client, "SET " + key + " 1 PX " + millis), "OK");
            if ("1".equals(client.call("GET", key))) {
                expect(client, "[invalidate, [" + key + "]]");
                return;
            }
            client = connect();
            client.call("HELLO", "3");
            track("");
        }
    }

    @Test
    void aFlushInvalidatesEverything() {
        write("SET a 1");
        track("");
        write("FLUSHDB");
        expect(client, "[invalidate, null]");
    }

    @Test
    void anInvalidationDoesNotWaitForABlockedCommand() {
        track("");
        expect(send(client, "GET a", "BLPOP queue 0", "PING"), "null");
        write("SET a 1");
        expect(client, "[invalidate, [a]]");
    }

    @Test
    void trackingOffAndResetForgetTheTrackedKeys() {
        track("");
        expect(send(client, "GET a", "CLIENT TRACKING OFF", "CLIENT TRACKING ON"), "null", "OK", "OK");
        expect(send(client, "GET b"), "null");
        write("MSET a 1 b 1");
        expect(client, "[invalidate, [b]]");
        expect(send(client, "RESET", "CLIENT GETREDIR"), "RESET", "-1");
    }

    @Test
    void wrongOptionsAreRejectedAndLeaveTrackingOff() {
        for (String options : new String[] {
            "NOLOOP", "PREFIX a", "BCAST OPTIN", "OPTIN OPTOUT", "REDIRECT 0", "BCAST PREFIX a PREFIX ab", "PREFIX"
        }) {
            assertThat(send(client, "CLIENT TRACKING ON " + options).reply())
                    .asString()
                    .startsWith("-ERR");
        }
        expect(send(client, "CLIENT TRACKINGINFO"), "[flags, [off], redirect, -1, prefixes, []]");
        assertThat(client.call("CLIENT", "CACHING", "YES")).asString().startsWith("-ERR");
    }
}
