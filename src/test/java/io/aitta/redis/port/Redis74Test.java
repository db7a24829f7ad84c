package io.aitta.redis.port;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.Await;
import java.util.List;
import org.junit.jupiter.api.Test;

/** Behavior that the differential tests cannot compare, because their Redis may be older. Replies are those of 7.4.7. */
class Redis74Test extends RedisNodeFixture {
    @Test
    void xreadWithPlusReadsTheLastExistingEntry() {
        expect(send(client, "XADD s 1 a 1", "XADD s 2 a 2", "XADD s 3 a 3"), "1-0", "2-0", "3-0");
        expect(send(client, "XREAD COUNT 5 STREAMS s {s}missing + +"), "[[s, [[3-0, [a, 3]]]]]");
        expect(send(client, "XDEL s 3", "XREAD BLOCK 0 STREAMS s +"), "1", "[[s, [[2-0, [a, 2]]]]]");
        client.call("XGROUP", "CREATE", "s", "g", "0");
        assertThat(client.call("XREADGROUP", "GROUP", "g", "c", "STREAMS", "s", "+"))
                .asString()
                .startsWith("-ERR The + ID is meaningless");
    }

    @Test
    void xreadWithPlusWaitsForTheFirstEntry() {
        var reader = connect();
        String id = reader.call("CLIENT", "ID").toString();
        send(reader, "XREAD BLOCK 0 STREAMS s +");
        Await.until(
                "the reader blocks",
                () -> client.call("CLIENT", "LIST", "ID", id).toString().contains("flags=b"));
        client.call("XADD", "s", "1", "a", "1");
        expect(reader, "[[s, [[1-0, [a, 1]]]]]");
    }

    @Test
    void theLagOfAGroupOmitsTrimmedEntries() {
        expect(send(client, "XADD s 1 a 1", "XADD s 2 a 2", "XADD s 3 a 3"), "1-0", "2-0", "3-0");
        expect(send(client, "XGROUP CREATE s g 0 ENTRIESREAD 0", "XTRIM s MAXLEN 1"), "OK", "2");
        assertThat(client.call("XINFO", "GROUPS", "s")).asString().endsWith("lag, 1]]");
        client.call("XGROUP", "SETID", "s", "g", "3", "ENTRIESREAD", "4");
        assertThat(client.call("XINFO", "GROUPS", "s")).asString().endsWith("lag, -1]]");
    }

    @Test
    void everyWriteIsOnDiskAtOnce() {
        long before = System.currentTimeMillis() / 1000;
        expect(send(client, "SET k v", "WAITAOF 1 0 0", "WAITAOF 0 0 -1"), "OK", "[1, 0]", "-ERR timeout is negative");
        assertThat((long) client.call("LASTSAVE")).isBetween(before, System.currentTimeMillis() / 1000);
    }

    @Test
    void clientsAreKilledByAge() {
        var old = connect();
        String id = old.call("CLIENT", "ID").toString();
        assertThat(client.call("CLIENT", "KILL", "ID", id, "MAXAGE", "1000")).isEqualTo(0L);
        assertThat(client.call("CLIENT", "KILL", "MAXAGE", "0")).isEqualTo("-ERR maxage should be greater than 0");
        Await.until(
                "the client is a second old",
                () -> client.call("CLIENT", "KILL", "ID", id, "MAXAGE", "1").equals(1L));
        assertThat(old.isClosed()).isTrue();
    }

    @Test
    void aKilledClientIsGoneAtOnce() {
        for (int i = 0; i < 20; i++) {
            String id = connect().call("CLIENT", "ID").toString();
            assertThat(client.call("CLIENT", "KILL", "ID", id)).isEqualTo(1L);
            assertThat(client.call("CLIENT", "KILL", "ID", id)).isEqualTo(0L);
        }
    }

    @Test
    void clusterClientsLearnFromTheFlagsHowToFindKeys() {
        var described = (List<?>) client.call("COMMAND", "INFO", "eval", "eval_ro", "zunionstore", "publish");
        assertThat(described.stream().map(command -> ((List<?>) command).get(2).toString()))
                .containsExactly("[movablekeys]", "[readonly, movablekeys]", "[write, movablekeys]", "[pubsub]");
        assertThat(client.call("COMMAND", "GETKEYS", "EVAL", "return 1", "0")).isEqualTo(List.of());
    }
}
