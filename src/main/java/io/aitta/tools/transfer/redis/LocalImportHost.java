package io.aitta.tools.transfer.redis;

import static java.util.Objects.requireNonNull;

import com.google.protobuf.ByteString;
import io.aitta.client.AittaTable;
import io.aitta.proto.v1.RedisReply;
import io.aitta.tools.transfer.IndexDefinitions;
import io.aitta.tools.transfer.RowWriter;
import io.aitta.tools.transfer.Sidecar;
import io.aitta.tools.transfer.TableRows;
import java.io.IOException;
import java.nio.channels.FileChannel;
import java.nio.channels.OverlappingFileLockException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/** The real clock, sockets, files and tables of a live import. Not thread-safe. */
final class LocalImportHost implements ImportHost {
    private final Sidecar<ImportState.Progress> sidecar;
    private final Path lockFile;
    private final Function<String, AittaTable> tables;
    private final RedisConnections connections = new RedisConnections();

    /** Null unless this process has locked {@link #lockFile}. */
    private @Nullable FileChannel lock;

    LocalImportHost(Path progressFile, Function<String, AittaTable> tables) {
        sidecar = new Sidecar<>(progressFile, ImportState.Progress.class);
        lockFile = progressFile.resolveSibling(progressFile.getFileName() + ".lock");
        this.tables = tables;
    }

    @Override
    public long nanos() {
        return System.nanoTime();
    }

    @Override
    public void sleep(long millis) {
        LockSupport.parkNanos(TimeUnit.MILLISECONDS.toNanos(millis));
    }

    @Override
    public String query(RedisAddress server, String... command) throws IOException {
        return connections.query(server, command);
    }

    @Override
    public Feed openFeed(RedisAddress server) throws IOException {
        var socket = RedisConnections.connect(server);
        try {
            return SpooledFeed.start(
                    socket, requireNonNull(sidecar.file().toAbsolutePath().getParent()));
        } catch (IOException e) {
            socket.close();
            throw e;
        }
    }

    @Override
    public Table openTable(String name) {
        return new ClientTable(tables.apply(name));
    }

    private record ClientTable(AittaTable table) implements Table {
        @Override
        public String name() {
            return table.name();
        }

        @Override
        public CompletionStage<RedisReply> execute(List<ByteString> command) {
            return RowWriter.execute(table, command);
        }

        @Override
        public void flush() {
            table.flush().await();
        }

        @Override
        public List<List<String>> indexes() {
            return IndexDefinitions.read(table);
        }

        @Override
        public boolean hasKeys() {
            return TableRows.hasKeys(table);
        }
    }

    @Override
    public Path progressFile() {
        return sidecar.file();
    }

    /** The lock is on a file of its own, because each save replaces the progress file. */
    @Override
    public Optional<ImportState.Progress> takeProgress() throws IOException {
        var channel = FileChannel.open(lockFile, StandardOpenOption.CREATE, StandardOpenOption.WRITE);
        if (!tryLock(channel)) {
            channel.close();
            throw new TransferFailure("another import is using '" + sidecar.file()
                    + "'; stop that import with Ctrl-C, and run this command again");
        }
        lock = channel;
        return sidecar.read();
    }

    private static boolean tryLock(FileChannel channel) throws IOException {
        try {
            return channel.tryLock() != null;
        } catch (OverlappingFileLockException inThisProcess) {
            return false;
        }
    }

    @Override
    public void saveProgress(ImportState.Progress progress) throws IOException {
        sidecar.write(progress);
    }

    @Override
    public void deleteProgress() throws IOException {
        sidecar.delete();
    }

    @Override
    public void close() throws IOException {
        try (connections;
                var held = lock) {
            lock = null;
            if (held != null && !Files.exists(sidecar.file())) {
                Files.deleteIfExists(lockFile);
            }
        }
    }
}
