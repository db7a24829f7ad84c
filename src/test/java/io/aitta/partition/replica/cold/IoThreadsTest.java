package io.aitta.partition.replica.cold;

import static io.aitta.partition.replica.cold.IoThreads.Priority.BACKGROUND;
import static io.aitta.partition.replica.cold.IoThreads.Priority.REQUEST;
import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.Await;
import io.aitta.partition.replica.cold.IoThreads.Priority;
import java.util.Collections;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.Semaphore;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;

class IoThreadsTest {
    private final IoThreads threads = new IoThreads(4);
    private final Semaphore disk = new Semaphore(0);
    private final List<Priority> begun = new CopyOnWriteArrayList<>();

    private void submit(Priority priority, int reads) {
        for (int i = 0; i < reads; i++) {
            threads.execute(priority, () -> {
                begun.add(priority);
                disk.acquireUninterruptibly();
            });
        }
    }

    @AfterEach
    void allReadsComplete() {
        disk.release(100);
        Await.until("the threads are idle", () -> threads.running() == 0 && threads.waiting() == 0);
    }

    @Test
    void backgroundWorkLeavesHalfOfTheThreadsToRequests() {
        submit(BACKGROUND, 10);
        submit(REQUEST, 10);

        Await.until("all threads read", () -> begun.size() == 4);
        assertThat(begun).containsExactlyInAnyOrder(BACKGROUND, BACKGROUND, REQUEST, REQUEST);
        assertThat(threads.running()).isEqualTo(4);
        assertThat(threads.waiting()).isEqualTo(16);
    }

    @Test
    void requestsGoFirstButBackgroundWorkDoesNotStarve() {
        submit(REQUEST, 4);
        submit(BACKGROUND, 1);
        submit(REQUEST, 20);
        Await.until("all threads read", () -> begun.size() == 4);

        disk.release(4);

        Await.until("the next reads have begun", () -> begun.size() == 8);
        assertThat(Collections.frequency(begun, BACKGROUND)).isOne();
    }
}
