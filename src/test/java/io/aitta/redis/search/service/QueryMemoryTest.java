package io.aitta.redis.search.service;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.aitta.common.HeapShare;
import io.aitta.common.SizeLimits;
import io.aitta.kv.space.WorkMemory;
import io.aitta.redis.search.fields.QueryBudget;
import org.junit.jupiter.api.Test;

/** A waiting query asks whether it is late, so that question stands for the passing of time. */
class QueryMemoryTest {
    private final WorkMemory largeReads = new WorkMemory(500);
    private final QueryMemory memory = new QueryMemory(100, largeReads);

    @Test
    void aQueryThatOutgrowsThePoolLeavesItToTheOthers() {
        var large = memory.claim(() -> true);
        large.add(90);
        large.add(900);
        memory.claim(() -> true).add(80);
        assertThat(memory.usedBytes()).isEqualTo(80);
        assertThat(largeReads.usedBytes()).isEqualTo(990);
    }

    @Test
    void aQueryWaitsForMemoryUntilItIsLate() {
        var first = memory.claim(() -> true);
        first.add(400);
        assertThatThrownBy(() -> memory.claim(() -> true).add(300)).isInstanceOf(WorkMemory.Exhausted.class);
        try (var patient = memory.claim(() -> {
            first.close();
            return false;
        })) {
            patient.add(300);
            assertThat(largeReads.usedBytes()).isEqualTo(300);
        }
        assertThat(largeReads.usedBytes()).isZero();
    }

    @Test
    void aQueryMayHoldTheLargestReplyBesideAFullWindow() {
        int replyBytes = SizeLimits.DEFAULT_REQUEST;
        long limit = SearchResources.of(HeapShare.SEARCH.bytesOf(1 << 30), largeReads)
                .queryBytes(replyBytes);
        var budget = new QueryBudget(() -> 0, 1, bytes -> {}, limit, replyBytes);
        assertThat(limit).isGreaterThan(replyBytes + budget.windowBytes());
    }
}
