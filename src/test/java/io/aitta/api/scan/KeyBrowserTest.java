package io.aitta.api.scan;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.catchThrowable;

import io.aitta.api.ApiException;
import io.aitta.api.FakePartitions;
import io.aitta.api.FakeTopology;
import io.aitta.api.OpenServer;
import io.aitta.api.Routing;
import io.aitta.api.TestCalls;
import io.aitta.proto.v1.BrowseKeysRequest;
import io.aitta.proto.v1.BrowseKeysResponse;
import io.aitta.proto.v1.BrowsedKey;
import io.aitta.proto.v1.ErrorReason;
import java.time.Duration;
import java.util.ArrayList;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class KeyBrowserTest {
    private final FakePartitions partitions = new FakePartitions();
    private final FakeTopology topology = new FakeTopology();
    private final KeyBrowser browser = OpenServer.keyBrowser(partitions, new Routing(topology));

    KeyBrowserTest() {
        topology.publish(FakeTopology.of(3, "default", 16));
    }

    @Test
    void pagingReturnsEveryKeyOnce() {
        put("user:", 25, "v");
        put("other:", 5, "v");
        var seen = new ArrayList<String>();
        String after = "";
        do {
            var page = page(BrowseKeysRequest.newBuilder()
                    .setTable("default")
                    .setPrefix("user:")
                    .setLimit(10)
                    .setAfter(after));
            assertThat(page.getKeysCount()).isLessThanOrEqualTo(10);
            page.getKeysList().forEach(key -> seen.add(key.getKey()));
            after = page.getNext();
        } while (!after.isEmpty());
        assertThat(seen).hasSize(25).doesNotHaveDuplicates().allMatch(key -> key.startsWith("user:"));
    }

    @Test
    void anOrderedPageIsFullEvenIfOnePartitionHasAllKeys() {
        put("{t}", 70, "v");
        assertThat(page(BrowseKeysRequest.newBuilder()
                                .setTable("default")
                                .setOrdered(true)
                                .setLimit(50))
                        .getKeysList())
                .extracting(BrowsedKey::getKey)
                .hasSize(50)
                .isSorted();
    }

    @Test
    void aPageHasAHundredKeysAtMost() {
        put("k", 150, "v");
        assertThat(page(BrowseKeysRequest.newBuilder().setTable("default")).getKeysCount())
                .isEqualTo(100);
    }

    @Test
    void aLongValueIsTruncatedAndShownWithItsSize() {
        put("k", 1, "v".repeat(1_000));
        BrowsedKey key =
                page(BrowseKeysRequest.newBuilder().setTable("default")).getKeys(0);
        assertThat(key.getValue()).isEqualTo("v".repeat(128));
        assertThat(key.getShortened()).isTrue();
        assertThat(key.getValueSize()).isEqualTo(1_000);
        assertThat(key.hasRemainingMillis()).isFalse();
    }

    @ParameterizedTest
    @CsvSource({
        "nowhere, '', 10, '', TABLE_NOT_FOUND, ''",
        "default, '', 101, '', BAD_OPTION, limit",
        "default, '', 10, '!', BAD_CURSOR, after",
        "default, '', 10, 'AAAA', BAD_CURSOR, after",
        "default, '\\q', 10, '', BAD_RANGE, prefix",
    })
    void anInvalidRequestIsRejectedWithItsReason(
            String table, String prefix, int limit, String after, ErrorReason reason, String field) {
        var failure = catchThrowable(() -> page(BrowseKeysRequest.newBuilder()
                .setTable(table)
                .setPrefix(prefix)
                .setLimit(limit)
                .setAfter(after)));
        assertThat(failure).isInstanceOf(ApiException.class);
        var rejected = (ApiException) failure;
        assertThat(rejected.reason()).isEqualTo(reason);
        assertThat(rejected.field().orElse("")).isEqualTo(field);
    }

    private void put(String prefix, int keys, String value) {
        for (int i = 0; i < keys; i++) {
            partitions.scans.put(prefix + i, value);
        }
    }

    private BrowseKeysResponse page(BrowseKeysRequest.Builder request) {
        return browser.browseKeys(request.build(), TestCalls.within(Duration.ofSeconds(30)))
                .toCompletableFuture()
                .join();
    }
}
