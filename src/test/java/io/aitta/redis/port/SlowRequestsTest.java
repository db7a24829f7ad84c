package io.aitta.redis.port;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** With the default settings, a slow request delays its own partition and connection, and no other table. */
@Tag("slow")
class SlowRequestsTest extends RedisNodeFixture {
    @Test
    void anotherTableIsServedForAsLongAsAScriptRuns() {
        var pipelines = Stream.generate(this::connect).limit(5).toList();
        var bystander = inAnotherTable();
        var script = CompletableFuture.supplyAsync(() -> client.call("EVAL", "while true do end", "0"));
        long begun = System.nanoTime();
        int served = 0;
        long lastSentNanos = 0;
        while (!script.isDone()) {
            if (++served == 50) {
                // Together they have more commands than the node admits, and all of them wait for the script.
                pipelines.forEach(pipeline -> pipeline.write("INCR n\r\n".repeat(1000)));
            }
            long sent = System.nanoTime();
            assertThat(bystander.call("INCR", "n")).isEqualTo((long) served);
            lastSentNanos = sent - begun;
        }
        long scriptNanos = System.nanoTime() - begun;
        assertThat(script.join()).asString().contains("exceeded the time limit");
        assertThat(scriptNanos).isGreaterThan(4_500_000_000L);
        // A request that waited for the script would be the last one, and would have been sent soon after the
        // pipelines.
        assertThat(served).isGreaterThan(50);
        assertThat(lastSentNanos).isGreaterThan(1_500_000_000L);
        for (var pipeline : pipelines) {
            for (int i = 0; i < 1000; i++) {
                assertThat(pipeline.reply()).isInstanceOf(Long.class);
            }
        }
    }

    @Test
    void moreSlowReadsThanThreadsDoNotStopAnotherTable() throws Exception {
        client.call("SET", "long", "ab".repeat(1500));
        var readers = Stream.generate(this::connect).limit(200).toList();
        var bystander = inAnotherTable();
        bystander.call("SET", "k", "v");
        List<Long> nanos = new ArrayList<>();
        long begun = System.nanoTime();
        readers.forEach(reader -> reader.write("LCS long long LEN\r\n"));
        var replies = CompletableFuture.runAsync(() -> readers.forEach(RespClient::reply));
        while (!replies.isDone()) {
            long sent = System.nanoTime();
            assertThat(bystander.call("GET", "k")).isEqualTo("v");
            nanos.add(System.nanoTime() - sent);
        }
        replies.get();
        assertThat(Collections.max(nanos)).isLessThan((System.nanoTime() - begun) / 3);
    }

    @Test
    void theJavaClientsDefaultDeadlineAllowsForTheTimeLimit() {
        assertThatThrownBy(() -> aitta.client()
                        .table(table)
                        .execute("EVAL", "while true do end", "0")
                        .await())
                .hasMessageContaining("exceeded the time limit");
    }

    private RespClient inAnotherTable() {
        var other = connect();
        assertThat(other.call("SELECT", aitta.createTable(1).name())).isEqualTo("OK");
        return other;
    }
}
