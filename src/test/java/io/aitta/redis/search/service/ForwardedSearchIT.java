package io.aitta.redis.search.service;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.Await;
import io.aitta.redis.port.RespClient;
import io.aitta.testkit.AittaExtension;
import io.aitta.testkit.TestNode;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;

/** Searches through a node that is not the primary. */
@Timeout(360)
class ForwardedSearchIT {
    @RegisterExtension
    static final AittaExtension aitta = AittaExtension.inProcessCluster(3).withLinks();

    private TestNode primary;
    private TestNode secondary;
    private RespClient redis;

    @BeforeEach
    void createAnIndex() {
        String table = aitta.createTable(1).name();
        primary = aitta.primaryOf(table, "k");
        secondary = aitta.nodes().stream()
                .filter(node -> node != primary)
                .findFirst()
                .orElseThrow();
        redis = new RespClient(secondary.redisAddress());
        Await.until("the node knows the table", () -> call("SELECT " + table).equals("OK"));
        assertThat(call("FT.CREATE i SCHEMA n NUMERIC")).isEqualTo("OK");
        for (int n = 0; n < 5; n++) {
            assertThat(call("HSET k" + n + " n " + n)).isEqualTo(1L);
        }
        Await.until("the index is built", () -> call("FT.SEARCH i *") instanceof List);
    }

    @AfterEach
    void disconnect() {
        redis.close();
    }

    private Object call(String line) {
        return redis.call(line.split(" "));
    }

    @Test
    void eachSearchOfATransactionGetsItsOwnReply() {
        call("HSET k0 n 9");
        call("MULTI");
        call("FT.SEARCH i @n>4 DIALECT 2");
        call("FT.TAGVALS i x");
        call("FT.AGGREGATE i * GROUPBY 0 REDUCE SUM 1 @n AS sum");
        assertThat(call("EXEC")).hasToString("[[1, k0, [n, 9]], -No such field, [1, [sum, 19]]]");
    }

    @Test
    void aDropWithDocumentsContinuesThroughAFailover() {
        for (int part = 0; part < 10; part++) {
            assertThat(redis.call(
                            "EVAL", "for i = 1, 500 do redis.call('HSET', ARGV[1] .. i, 'n', i) end", "0", part + ":"))
                    .isNull();
        }
        // With the delay, the eleven steps take at least two seconds.
        aitta.links().delay(Duration.ofMillis(100));
        redis.send("FT.DROPINDEX", "i", "DD");
        Await.pass(Duration.ofMillis(700));
        primary.kill();
        aitta.links().delay(Duration.ZERO);

        assertThat(redis.reply()).isEqualTo("OK");
        assertThat(call("DBSIZE")).isEqualTo(0L);
        assertThat(call("FT._LIST")).isEqualTo(List.of());
    }

    @Test
    void aCursorDoesNotSkipAPageThatIsLostBetweenNodes() {
        var first = (List<?>) call("FT.AGGREGATE i * SORTBY 1 @n WITHCURSOR COUNT 1");
        String id = first.get(1).toString();
        assertThat(call("FT.CURSOR READ i " + id)).asString().startsWith("[[5, [n, 1]]");

        // The reset is timed for the response. If a slow machine misses the response, the page arrives.
        aitta.links().delay(Duration.ofMillis(300));
        redis.send("FT.CURSOR", "READ", "i", id);
        Await.pass(Duration.ofMillis(230));
        aitta.links().delay(Duration.ZERO);
        aitta.links().reset(primary, secondary);

        assertThat(redis.reply()).asString().containsAnyOf("-Cursor not found", "[[5, [n, 2]]");
    }
}
