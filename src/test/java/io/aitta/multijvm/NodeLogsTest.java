package io.aitta.multijvm;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Files;
import java.nio.file.Path;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

class NodeLogsTest {
    private static final Logger log = LoggerFactory.getLogger(NodeLogsTest.class);

    private final ExecutorService nodeThread = Executors.newSingleThreadExecutor();
    private Path file;

    @BeforeEach
    void startNode(@TempDir Path dir) {
        file = dir.resolve("n1.log");
        NodeLogs.into(file, () -> nodeThread.execute(() -> log.info("started")));
    }

    @AfterEach
    void stopNode() {
        nodeThread.shutdownNow();
    }

    @Test
    void anInterruptedThreadStillLogs() throws Exception {
        nodeThread
                .submit(() -> {
                    Thread.currentThread().interrupt();
                    log.info("interrupted");
                })
                .get();

        assertThat(file).content().containsSubsequence("started", "interrupted");
    }

    /** JUnit fails a test if a file appears in its temporary directory while that directory is being deleted. */
    @Test
    void aThreadThatOutlivesItsNodeDoesNotRecreateTheLog() throws Exception {
        nodeThread.submit(() -> log.info("stopped")).get();
        Files.delete(file);

        nodeThread.submit(() -> log.info("late")).get();

        assertThat(file).doesNotExist();
    }
}
