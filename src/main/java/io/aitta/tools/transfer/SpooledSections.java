package io.aitta.tools.transfer;

import com.google.protobuf.ByteString;
import io.aitta.kv.types.Element;
import io.aitta.redis.rdb.Section;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Consumer;

/**
 * Holds the sections of one value, which may be larger than the heap. When their elements exceed a limit, each section
 * appends its elements to a {@link Spool}, as one block. Memory then has only the position of each block: 4 MB for a
 * list of 1 TB. The sections throw {@link UncheckedIOException} if the file fails. Not thread-safe.
 */
public final class SpooledSections implements AutoCloseable {
    /** The size of a {@link Block} in memory, with its reference. */
    private static final int BLOCK_HEAP_BYTES = 32;

    private record Block(long position, int bytes) {}

    private final Spool spool;
    private final long maxBufferedBytes;

    /** The sections that have elements in memory. */
    private final List<Spooled> buffering = new ArrayList<>();

    private long bufferedBytes;
    private long blockCount;

    /** @param maxBufferedBytes counted by {@link Element#bytes}. The smallest elements take seven times that in the heap */
    public SpooledSections(Path path, long maxBufferedBytes) throws IOException {
        this.maxBufferedBytes = maxBufferedBytes;
        spool = new Spool(path);
    }

    public Section newSection() {
        return new Spooled();
    }

    /** The memory that the positions of the blocks take. */
    long indexBytes() {
        return blockCount * BLOCK_HEAP_BYTES;
    }

    /** Frees the space of all sections, which must not be used again. */
    public void clear() throws IOException {
        spool.clear();
        buffering.clear();
        bufferedBytes = 0;
        blockCount = 0;
    }

    @Override
    public void close() throws IOException {
        spool.close();
    }

    private Block write(List<Element> elements) throws IOException {
        // Element.bytes() allows more for each item than the two numbers need.
        var bytes = ByteBuffer.allocate(
                Math.toIntExact(elements.stream().mapToLong(Element::bytes).sum()));
        for (Element element : elements) {
            bytes.putInt(element.items().size());
            element.items().forEach(item -> item.copyTo(bytes.putInt(item.size())));
        }
        var block = new Block(spool.size(), bytes.flip().remaining());
        spool.append(bytes);
        blockCount++;
        return block;
    }

    private void read(Block block, Consumer<Element> receiver) throws IOException {
        var bytes = ByteBuffer.allocate(block.bytes);
        spool.read(block.position, bytes);
        bytes.flip();
        while (bytes.hasRemaining()) {
            var items = new ByteString[bytes.getInt()];
            for (int i = 0; i < items.length; i++) {
                items[i] = ByteString.copyFrom(bytes, bytes.getInt());
            }
            receiver.accept(new Element(List.of(items)));
        }
    }

    private final class Spooled implements Section {
        private final List<Block> blocks = new ArrayList<>();
        private List<Element> buffered = new ArrayList<>();
        private long size;

        @Override
        public void add(Element element) {
            if (buffered.isEmpty()) {
                buffering.add(this);
            }
            buffered.add(element);
            size++;
            bufferedBytes += element.bytes();
            if (bufferedBytes > maxBufferedBytes) {
                buffering.forEach(Spooled::spill);
                buffering.clear();
                bufferedBytes = 0;
            }
        }

        private void spill() {
            try {
                blocks.add(write(buffered));
            } catch (IOException e) {
                throw new UncheckedIOException(e);
            }
            buffered = new ArrayList<>();
        }

        @Override
        public long size() {
            return size;
        }

        @Override
        public void forEach(Consumer<Element> receiver) {
            try {
                for (Block block : blocks) {
                    read(block, receiver);
                }
            } catch (IOException e) {
                throw new UncheckedIOException(e);
            }
            buffered.forEach(receiver);
        }
    }
}
