package io.aitta.client;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import io.aitta.SingleNodeFixture;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** A value that is stored in chunks is one value for clients. */
@Timeout(60)
class LargeValuesTest extends SingleNodeFixture {
    private final AittaTable table = aitta.client().table("default");

    private static String text(int length) {
        var text = new StringBuilder();
        while (text.length() < length) {
            text.append(text.length()).append(' ');
        }
        return text.substring(0, length);
    }

    private ByteString get(String key) {
        return table.get(key).await().orElseThrow().bytes();
    }

    @Test
    void aCountIncludesTheElementsOfCollections() {
        var sharded = createTable("t", 2);
        for (int i = 0; i < 20; i++) {
            sharded.execute("HSET", "large:{tag}", "f" + i, text(5_000)).await();
        }
        sharded.set("small:{tag}", "1").await();

        for (var range : List.of(KeyRange.ofPrefix("large:"), KeyRange.ofTag("tag"))) {
            var count = sharded.count(range).await();
            assertThat(count.bytes()).isBetween(100_000L, 100_500L);
            assertThat(count.exact()).isTrue();
        }
    }

    /** They are too large to be packed into the rows of their keys, which are all read. */
    @Test
    void theSizeOfManyCollectionsWithATagIsEstimatedFromTheFirstOnes() {
        var sharded = createTable("t", 2);
        String fill = "for i = 1000, 1299 do redis.call('hset', i .. '{tag}', 'f', ARGV[1]) end";
        sharded.execute("EVAL", fill, "1", "{tag}", text(2_000)).await();

        var count = sharded.count(KeyRange.ofTag("tag")).await();

        assertThat(count.keys()).isEqualTo(300);
        assertThat(count.bytes()).isBetween(600_000L, 610_000L);
        assertThat(count.exact()).isFalse();
    }

    @Test
    void readsAndScansReturnWholeValuesAlsoAfterASplit() {
        var sharded = createTable("t", 1);
        var expected = new TreeMap<String, String>();
        for (int i = 0; i < 12; i++) {
            // Neighbours in one bucket, and keys in others.
            expected.put((i % 2 == 0 ? "{tag}" : "") + i, text(i * 5_000));
        }
        sharded.multiSet(expected).await();
        sharded.execute("SETRANGE", "{tag}sparse", "50000", "end").await();
        expected.put("{tag}sparse", "\0".repeat(50_000) + "end");
        splitTable("t", 2);

        for (var options : List.of(ScanOptions.DEFAULT, ScanOptions.DEFAULT.ordered())) {
            var scanned = new ArrayList<Map.Entry<String, String>>();
            try (var scan = sharded.scan(KeyRange.all(), options)) {
                scan.forEachRemaining(entry -> {
                    assertThat(entry.fields()).isZero();
                    scanned.add(Map.entry(
                            entry.key().toStringUtf8(), entry.value().bytes().toStringUtf8()));
                });
            }
            assertThat(scanned).containsExactlyInAnyOrderElementsOf(expected.entrySet());
        }
        assertThat(sharded.multiGet(expected.keySet().toArray(String[]::new)).await())
                .map(outcome -> ((ReadOutcome.Found) outcome).value().bytes().toStringUtf8())
                .containsExactlyElementsOf(expected.values());
        assertThat(sharded.count(KeyRange.all()).await().bytes())
                .isEqualTo(expected.entrySet().stream()
                        .mapToLong(entry ->
                                entry.getKey().length() + entry.getValue().length())
                        .sum());
        assertThat(sharded.exists("11").await()).isTrue();
    }

    @Test
    void aReadNeverMixesTheChunksOfTwoValues() {
        var values = List.of("a".repeat(60_000), "b".repeat(30_000), "small");
        table.set("k", values.get(0)).await();
        var writer = CompletableFuture.runAsync(() -> {
            for (int i = 0; i < 90; i++) {
                table.set("k", values.get(i % 3)).await();
            }
        });
        while (!writer.isDone()) {
            assertThat(get("k").toStringUtf8()).isIn(values);
        }
        writer.join();
    }

    @Test
    void aWatcherCanFollowTheValue() {
        try (var feed = table.watch(WatchTarget.key(ByteString.copyFromUtf8("k")))) {
            feed.standing().toCompletableFuture().join();
            var value = follow(feed, ByteString.EMPTY, Change.Kind.SET, "APPEND", "k", text(16_000));
            value = follow(feed, value, Change.Kind.PATCHED, "APPEND", "k", text(1_000));
            value = follow(feed, value, Change.Kind.PATCHED, "SETBIT", "k", "800000", "1");
            value = follow(feed, value, Change.Kind.SET, "SET", "k", text(40_000));
            value = follow(feed, value, Change.Kind.PATCHED, "SETRANGE", "k", "8190", "across");

            // Each change of an atomic request has its own length.
            table.execute("EVAL", "redis.call('append', KEYS[1], 'a') redis.call('append', KEYS[1], 'b')", "1", "k")
                    .await();
            var first = next(feed);
            assertThat(first.command()).isEqualTo("append");
            assertThat(first.length()).isEqualTo(40_001);
            assertThat(next(feed).patch(first.patch(value))).isEqualTo(get("k"));
            assertThatThrownBy(() -> first.patch(get("k"))).hasMessageContaining("read the key again");

            table.delete("k").await();
            assertThat(next(feed).kind()).isEqualTo(Change.Kind.DELETE);
            follow(feed, ByteString.EMPTY, Change.Kind.PATCHED, "SETRANGE", "k", "30000", "new");
        }
    }

    private ByteString follow(ChangeFeed feed, ByteString previous, Change.Kind kind, String... command) {
        table.execute(command).await();
        var change = next(feed);
        assertThat(change.kind()).isEqualTo(kind);
        var value = kind == Change.Kind.SET ? change.value() : change.patch(previous);
        assertThat(value).isEqualTo(get("k"));
        return value;
    }

    private static Change next(ChangeFeed feed) {
        return feed.poll(Duration.ofSeconds(30)).orElseThrow();
    }
}
