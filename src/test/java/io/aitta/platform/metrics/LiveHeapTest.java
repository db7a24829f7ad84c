package io.aitta.platform.metrics;

import static org.assertj.core.api.Assertions.assertThat;

import java.lang.ref.Reference;
import java.util.concurrent.atomic.AtomicLong;
import org.junit.jupiter.api.Test;

class LiveHeapTest {
    private final AtomicLong afterCollection = new AtomicLong();
    private final LiveHeap heap = new LiveHeap(afterCollection::get);

    @Test
    void theHeapCountsAsFullOnlyIfNoCollectionHasFreedItForAMinute() {
        sample(990, LiveHeap.SAMPLES - 1);
        assertThat(heap.bytes()).isZero();
        sample(100, 1);
        sample(990, LiveHeap.SAMPLES - 1);
        assertThat(heap.bytes()).isEqualTo(100);
        sample(990, 1);
        assertThat(heap.bytes()).isEqualTo(990);
    }

    @Test
    void theJvmReportsTheLiveHeapAfterItsLastCollection() {
        var survivor = new byte[16 << 20];
        System.gc();
        assertThat(new LiveHeap.LastCollection().getAsLong())
                .isBetween((long) survivor.length, Runtime.getRuntime().totalMemory());
        Reference.reachabilityFence(survivor);
    }

    private void sample(long bytes, int times) {
        afterCollection.set(bytes);
        for (int i = 0; i < times; i++) {
            heap.sample();
        }
    }
}
