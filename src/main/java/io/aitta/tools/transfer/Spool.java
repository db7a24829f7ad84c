package io.aitta.tools.transfer;

import static java.nio.file.StandardOpenOption.CREATE;
import static java.nio.file.StandardOpenOption.DELETE_ON_CLOSE;
import static java.nio.file.StandardOpenOption.READ;
import static java.nio.file.StandardOpenOption.WRITE;

import java.io.Closeable;
import java.io.EOFException;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.Path;

/** A temporary file for bytes that may not fit into the heap. It is gone when it is closed. Not thread-safe. */
public final class Spool implements Closeable {
    private final FileChannel file;
    private long size;

    public Spool(Path path) throws IOException {
        file = FileChannel.open(path, CREATE, READ, WRITE, DELETE_ON_CLOSE);
    }

    /** The number of bytes that were appended since the last {@link #clear}. */
    public long size() {
        return size;
    }

    public void append(ByteBuffer bytes) throws IOException {
        while (bytes.hasRemaining()) {
            size += file.write(bytes, size);
        }
    }

    /** Fills the rest of the buffer with the bytes at a position. */
    public void read(long position, ByteBuffer into) throws IOException {
        int start = into.position();
        while (into.hasRemaining()) {
            if (file.read(into, position + into.position() - start) < 0) {
                throw new EOFException("the temporary file is truncated");
            }
        }
    }

    public void clear() throws IOException {
        if (size > 0) {
            file.truncate(0);
            size = 0;
        }
    }

    @Override
    public void close() throws IOException {
        file.close();
    }
}
