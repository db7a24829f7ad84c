package io.aitta.redis.port.push;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.aitta.redis.port.RedisNodeFixture;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Tests that a client cannot publish messages that subscribers take for the server's own. */
class ReservedChannelsTest extends RedisNodeFixture {
    private static final String SCRIPT = "return redis.call(ARGV[1], ARGV[2], 'forged')";

    @ParameterizedTest
    @ValueSource(
            strings = {
                "__keyevent@0__:expired",
                "__keyspace@0__:session",
                "__keyevent@orders__:del",
                "__keymadeup@0__:expired",
                "__redis__:invalidate",
                "__sentinel__:hello",
                "+switch-master",
                "+sdown"
            })
    void noWayOfPublishingReachesAReservedChannel(String channel) {
        var subscriber = connect();
        subscriber.call("SUBSCRIBE", channel);
        subscriber.call("SSUBSCRIBE", channel);
        subscriber.call("SUBSCRIBE", table);
        String error = "the channel '" + channel + "' is reserved";

        for (String publish : List.of("PUBLISH", "SPUBLISH")) {
            assertThat(client.call(publish, channel, "forged")).asString().contains(error);
            assertThat(client.call("EVAL", SCRIPT, "0", publish, channel))
                    .asString()
                    .contains(error);
            send(client, "MULTI", "SET key 1", publish + " " + channel + " forged");
            expect(client, "OK", "QUEUED", "QUEUED");
            assertThat(client.call("EXEC")).asString().contains(error);
            assertThatThrownBy(() -> aitta.client()
                            .table(table)
                            .execute(publish, channel, "forged")
                            .await())
                    .hasMessageContaining(error);
        }

        client.call("PUBLISH", table, "last");
        assertThat(subscriber.reply()).isEqualTo(List.of("message", table, "last"));
    }

    @Test
    void aWriterMayPublishTheNotificationsOfItsOwnTable() {
        String channel = "__keyevent@" + table + "__:expired";
        var subscriber = connect();
        subscriber.call("SUBSCRIBE", channel);
        assertThat(client.call("PUBLISH", channel, "key")).isEqualTo(1L);
        assertThat(client.call("EVAL", SCRIPT, "0", "PUBLISH", channel)).isEqualTo(1L);
        expect(subscriber, "[message, " + channel + ", key]", "[message, " + channel + ", forged]");

        client.call("SELECT", "0");
        assertThat(client.call("PUBLISH", "__keyspace@0__:" + table, "set")).isInstanceOf(Long.class);
        assertThat(client.call("PUBLISH", channel, "key")).asString().contains("the selected table is 'default'");
    }

    @ParameterizedTest
    @ValueSource(strings = {"+358401234567", "__keys_changed", "keyspace@0__:key"})
    void similarNamesAreNotReserved(String channel) {
        assertThat(client.call("PUBLISH", channel, "hello")).isInstanceOf(Long.class);
    }
}
