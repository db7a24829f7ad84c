package io.aitta.redis.port;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** Commands without keys take effect only if their transaction commits. */
@Tag("slow")
class AbortedTransactionTest extends RedisNodeFixture {
    @Test
    void anAbortedTransactionChangesNothingAboutItsConnection() {
        var other = connect();
        for (String command : new String[] {
            "CLIENT SETNAME changed",
            "CLIENT SETINFO lib-name changed",
            "CLIENT TRACKING ON",
            "CLIENT REPLY OFF",
            "HELLO 3 SETNAME changed",
            "SUBSCRIBE channel",
            "READONLY"
        }) {
            expect(send(client, "WATCH k"), "OK");
            other.call("INCR", "k");
            expect(send(client, "MULTI", "SET k 0", command, "EXEC"), "OK", "QUEUED", "QUEUED", "null");
            assertThat((String) client.call("CLIENT", "INFO"))
                    .as(command)
                    .contains(" sub=0 ", " resp=2", " redir=-1", " flags=N ")
                    .doesNotContain("changed");
        }
    }

    @Test
    void commandsWithoutKeysRunInOrderAndBeforeThePipelineContinues() {
        send(
                client,
                "MULTI",
                "CLIENT GETNAME",
                "SET k 1",
                "CLIENT SETNAME a",
                "CLIENT GETNAME",
                "EXEC",
                "CLIENT GETNAME");
        expect(client, "OK", "QUEUED", "QUEUED", "QUEUED", "QUEUED", "[null, OK, OK, a]", "a");
    }

    @Test
    void aReadThatTrackingWouldMissRejectsItsTransaction() {
        expect(send(client, "MULTI", "SET k 1", "CLIENT TRACKING ON", "GET k"), "OK", "QUEUED", "QUEUED", "QUEUED");
        assertThat(String.valueOf(client.call("EXEC"))).contains("send it before MULTI");
        expect(send(client, "GET k", "CLIENT GETREDIR"), "null", "-1");
    }
}
