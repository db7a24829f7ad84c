package io.aitta.tools.transfer.redis;

import com.google.protobuf.ByteString;
import io.aitta.proto.v1.RedisReply;
import java.io.Closeable;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletionStage;

/**
 * Everything outside the process that a {@link LiveImport} uses: the clock, Redis, the tables and the progress file.
 * {@link LocalImportHost} is the real one, and the tests have a simulated one. Only the importing thread calls it.
 */
interface ImportHost extends RedisInfo.Queries, Closeable {
    /** A connection to Redis that receives all the time, whether or not the import reads. */
    interface Feed extends Closeable {
        /** What Redis has sent. After the last byte of a broken connection, each read throws. */
        InputStream in();

        /** Returns whether a read would not block, after waiting at most this long for that. */
        boolean await(long millis) throws IOException;

        void send(List<ByteString> command) throws IOException;

        /** Sends a command that has no reply, now and then once a second. */
        void repeat(List<ByteString> command) throws IOException;
    }

    /** A table in Aitta. Calls fail with an {@code AittaException}. */
    interface Table {
        String name();

        CompletionStage<RedisReply> execute(List<ByteString> command);

        void flush();

        /** Whether it has a key that has not expired. */
        boolean hasKeys();

        /** As {@link io.aitta.tools.transfer.IndexDefinitions#read}. */
        List<List<String>> indexes();
    }

    /** As {@link System#nanoTime}. */
    long nanos();

    void sleep(long millis);

    Feed openFeed(RedisAddress server) throws IOException;

    Table openTable(String name);

    Path progressFile();

    /**
     * Reserves the progress file until {@link #close}, and reads it.
     *
     * @throws TransferFailure if another process has reserved the file
     */
    Optional<ImportState.Progress> takeProgress() throws IOException;

    /** Replaces the progress file atomically and durably. */
    void saveProgress(ImportState.Progress progress) throws IOException;

    void deleteProgress() throws IOException;
}
