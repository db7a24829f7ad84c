package io.aitta.redis.port;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.Await;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

class BlockingTest extends RedisNodeFixture {
    private RespClient blocked(String... commands) {
        long before = blockedClients();
        var waiting = send(connect(), commands);
        Await.until("the client blocks", () -> blockedClients() > before);
        return waiting;
    }

    private long blockedClients() {
        return ((String) client.call("CLIENT", "LIST"))
                .lines()
                .filter(line -> line.contains(" flags=b db=0 table=" + table + " "))
                .count();
    }

    @Test
    void clientsAreServedInOrderAndLaterCommandsWait() {
        var first = blocked("BLPOP {q}a {q}b 0", "GET marker");
        var second = blocked("BLMOVE {q}b {q}c LEFT LEFT 0");
        var third = blocked("BLPOP {q}b 0");
        var chained = blocked("BLPOP {q}c 0");

        expect(send(client, "SET marker set", "RPUSH {q}b 1 2 3 4", "BLPOP {q}b 0"), "OK", "4", "[{q}b, 4]");
        expect(first, "[{q}b, 1]", "set");
        expect(second, "2");
        expect(third, "[{q}b, 3]");
        expect(chained, "[{q}c, 2]");
    }

    /** Until then, a client of another node could still get ahead of it. */
    @Test
    @Tag("slow")
    void aClientIsListedAsBlockedOnlyOnceItIsQueuedAtThePrimary() {
        var busy = connect();
        busy.send("EVAL", "while true do end", "1", "q");
        Await.until("the script is sent", () -> ((String) client.call("CLIENT", "LIST")).contains("cmd=eval"));
        var waiting = blocked("BLPOP q 0");

        assertThat((String) client.call("INFO", "clients")).doesNotContain("blocked_clients:0");
        assertThat((String) busy.reply()).contains("time limit");
        client.call("RPUSH", "q", "1");
        expect(waiting, "[q, 1]");
    }

    @Test
    void aWaitEndsByTimeoutDisconnectOrUnblockWithoutTakingAnything() {
        expect(send(client, "BLPOP q 0.01", "MULTI", "BLPOP q 0", "EXEC"), "null", "OK", "QUEUED", "[null]");
        blocked("BLPOP q 0", "BLPOP q 0").close();
        Await.until("the client is gone", () -> blockedClients() == 0);
        var unblocked = blocked("CLIENT ID", "BLPOP q 0");
        expect(send(client, "CLIENT UNBLOCK " + unblocked.reply()), "1");
        expect(unblocked, "null");

        expect(send(client, "RPUSH q 1", "BLPOP q 0"), "1", "[q, 1]");
    }

    @Test
    void afterAHalfCloseCommandsRunUntilOneBlocks() {
        var piped = connect();
        piped.write(
                "RPUSH {q} a b\r\nBLPOP {q} 0\r\nBLMOVE {q} {q}2 LEFT LEFT 0\r\nINCR n\r\nBLPOP {q} 0\r\nINCR n\r\n");
        piped.endRequests();

        expect(piped, "2", "[{q}, a]", "b", "1");
        assertThat(piped.isClosed()).isTrue();
        expect(send(client, "GET n", "RPUSH {q} c", "LPOP {q}"), "1", "1", "c");
    }

    /** The slow script keeps the pop from being evaluated until the node has seen the end of the connection. */
    @Test
    void anElementThatIsPoppedForAClosedConnectionIsPutBack() {
        var gone = blocked("BLPOP q 0");
        var busy = connect();
        busy.send("EVAL", "for i = 1, 3e7 do end redis.call('RPUSH', KEYS[1], 'first', 'second')", "1", "q");
        Await.until("the script is sent", () -> ((String) client.call("CLIENT", "LIST")).contains("cmd=eval"));
        gone.endRequests();

        assertThat(gone.isClosed()).as("closed without a reply").isTrue();
        Await.until(
                "the element is back",
                () -> client.call("LRANGE", "q", "0", "-1").equals(List.of("first", "second")));
    }

    @Test
    void anEntryWakesAllReadersButOneConsumerOfAGroup() {
        expect(send(client, "XADD s 1-0 f old", "XGROUP CREATE s g $"), "1-0", "OK");
        var readers = List.of(
                blocked("XREAD BLOCK 0 STREAMS s $"),
                blocked("XREAD BLOCK 0 STREAMS s 1-0"),
                blocked("XREADGROUP GROUP g first BLOCK 0 STREAMS s >"));
        var second = blocked("XREADGROUP GROUP g second BLOCK 0 STREAMS s >");

        client.call("XADD", "s", "2-0", "f", "new");
        readers.forEach(reader -> expect(reader, "[[s, [[2-0, [f, new]]]]]"));
        client.call("DEL", "s");
        assertThat((String) second.reply()).startsWith("-NOGROUP");
    }
}
