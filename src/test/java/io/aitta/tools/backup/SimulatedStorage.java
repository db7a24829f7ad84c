package io.aitta.tools.backup;

import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.Closeable;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.NoSuchFileException;
import java.util.List;
import java.util.NavigableMap;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.concurrent.ConcurrentSkipListMap;
import java.util.function.Consumer;

/** A bucket in memory. Like S3 it has no locks, and like some servers it may ignore conditional writes. */
final class SimulatedStorage implements BackupStorage {
    final NavigableMap<String, byte[]> files = new ConcurrentSkipListMap<>();

    volatile boolean overwrites;
    volatile boolean hasOverwritten;

    volatile OptionalLong freeBytes = OptionalLong.empty();

    /** Is called with a description before each request, and also after each one that changes a file. It may throw. */
    volatile Consumer<String> step = request -> {};

    /** Is called with the name of an upload before each write to it. */
    volatile Consumer<String> beforeWrite = name -> {};

    @Override
    public String locate(String name) {
        return "bucket/" + name;
    }

    @Override
    public List<String> list(String directory) {
        step.accept("list " + directory);
        String prefix = directory.isEmpty() ? "" : directory + "/";
        return files.keySet().stream()
                .filter(name -> name.startsWith(prefix))
                .map(name -> name.substring(prefix.length()).split("/")[0])
                .distinct()
                .toList();
    }

    @Override
    public boolean exists(String name) {
        step.accept("head " + name);
        return files.containsKey(name);
    }

    @Override
    public InputStream read(String name) throws IOException {
        step.accept("get " + name);
        byte[] content = files.get(name);
        if (content == null) {
            throw new NoSuchFileException(name);
        }
        return new ByteArrayInputStream(content);
    }

    @Override
    public Upload create(String name) {
        var content = new ByteArrayOutputStream();
        return new Upload() {
            @Override
            public void write(byte[] bytes) {
                beforeWrite.accept(name);
                content.writeBytes(bytes);
            }

            @Override
            public boolean commit() {
                step.accept("put " + name);
                if (files.containsKey(name) && !overwrites) {
                    return false;
                }
                hasOverwritten |= files.put(name, content.toByteArray()) != null && name.startsWith("log/");
                step.accept("stored " + name);
                return true;
            }

            @Override
            public void close() {}
        };
    }

    @Override
    public void delete(String name) {
        step.accept("delete " + name);
        files.remove(name);
        step.accept("deleted " + name);
    }

    @Override
    public void deleteDirectory(String name) {
        files.keySet().stream()
                .filter(file -> file.startsWith(name + "/"))
                .toList()
                .forEach(this::delete);
    }

    @Override
    public void abortUploads(String directory) {}

    @Override
    public Optional<Closeable> lock(String name) {
        return Optional.empty();
    }

    @Override
    public void close() {}

    @Override
    public OptionalLong freeBytes() {
        return freeBytes;
    }
}
