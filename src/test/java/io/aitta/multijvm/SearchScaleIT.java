package io.aitta.multijvm;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.Await;
import io.aitta.redis.port.RespClient;
import java.time.Duration;
import java.util.List;
import java.util.Random;
import java.util.function.IntFunction;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;

/** Many small indexes, and one large index, on a node with a heap of 1 GiB. It prints how long each step takes. */
@Tag("nightly")
@Timeout(3 * 3600)
@Tag("forked")
class SearchScaleIT {

    private static final int INDEXES = Integer.getInteger("aitta.search.indexes", 500);
    private static final int MEGABYTES = Integer.getInteger("aitta.search.megabytes", 50);
    private static final int DOCUMENT_BYTES = 2_000;
    private static final Duration LIMIT = Duration.ofHours(1);

    @RegisterExtension
    final Stage stage = new Stage();

    private Cluster cluster;
    private RespClient redis;

    private void start() {
        // Unlike other tests, this one needs the collector and the compiler of a node in production.
        var jvm = Cluster.jvmOptions("1g").stream()
                .filter(option -> !option.contains("SerialGC") && !option.contains("TieredStopAtLevel"))
                .toList();
        cluster = stage.cluster(Cluster.Plan.forked(1).withJvmOptions(jvm).with("aitta.table.default-partitions=1"))
                .start();
        redis = new RespClient(cluster.node(1).redisAddress());
    }

    private void restart() {
        redis.close();
        cluster.stop(cluster.node(1));
        cluster.restart(cluster.node(1));
        cluster.awaitWhole();
        redis = new RespClient(cluster.node(1).redisAddress());
    }

    @Test
    void thousandsOfSmallIndexesFitIntoTheHeap() {
        start();
        Runnable searchAll = () -> {
            for (int i = 0; i < INDEXES; i++) {
                awaitCount("i" + i, "@tag:{even} word", 5);
            }
        };
        timed(INDEXES + " indexes were created and got 10 documents each", () -> {
            pipeline(INDEXES, i -> ("FT.CREATE i" + i + " PREFIX 1 t" + i + ": SCHEMA tag TAG text TEXT").split(" "));
            pipeline(
                    10 * INDEXES,
                    i -> ("HSET t" + i / 10 + ":" + i + " text word tag " + (i % 2 == 0 ? "even" : "odd")).split(" "));
        });
        timed("each was searched", searchAll);
        timed("each was searched again", searchAll);
        timed("the node was restarted", this::restart);
        timed("each was searched after the restart", searchAll);
        report();
    }

    @Test
    void anIndexMayBeLargerThanTheHeap() {
        start();
        int documents = (int) (MEGABYTES * 1_000_000L / DOCUMENT_BYTES);
        var random = new Random(1);
        timed(
                documents + " documents were written",
                () -> pipeline(documents, i ->
                        new String[] {"HSET", "d:" + i, "n", "" + i, "tag", "t" + i % 10, "text", text(random)}));
        Runnable search = () -> awaitCount("large", "@tag:{t0}", (documents + 9) / 10);
        timed("the index was built", () -> {
            pipeline(1, i -> "FT.CREATE large PREFIX 1 d: SCHEMA n NUMERIC tag TAG text TEXT".split(" "));
            search.run();
        });
        timed("the node was restarted", this::restart);
        timed("the first search after the restart was served", search);
        report();
    }

    /** Words from a vocabulary of 100,000, the first of which are much more frequent than the others. */
    private static String text(Random random) {
        var text = new StringBuilder();
        while (text.length() < DOCUMENT_BYTES) {
            text.append(Integer.toString(50_000 + (int) Math.pow(100_000, random.nextDouble()), 36))
                    .append("wo ");
        }
        return text.toString();
    }

    private void pipeline(int count, IntFunction<String[]> command) {
        for (int from = 0; from < count; from += 200) {
            int to = Math.min(count, from + 200);
            for (int i = from; i < to; i++) {
                redis.send(command.apply(i));
            }
            for (int i = from; i < to; i++) {
                assertThat(redis.reply().toString()).doesNotStartWith("-");
            }
        }
    }

    private void awaitCount(String index, String query, long count) {
        Await.until("index " + index + " is ready", LIMIT, () -> {
            var reply = redis.call("FT.SEARCH", index, query, "LIMIT", "0", "0");
            if (reply.toString().startsWith("-TRYAGAIN")) {
                return false;
            }
            assertThat(reply).isEqualTo(List.of(count));
            return true;
        });
    }

    private void timed(String what, Runnable work) {
        long begun = System.nanoTime();
        work.run();
        stage.say("%s in %.1f s", what, (System.nanoTime() - begun) / 1e9);
    }

    private void report() {
        var node = cluster.node(1);
        redis.close();
        stage.say("live heap: %d MiB; disk: %d MiB", node.liveHeapBytes() >> 20, node.diskBytes() >> 20);
        assertThat(node.log()).doesNotContain("OutOfMemoryError", "search indexer of");
    }
}
