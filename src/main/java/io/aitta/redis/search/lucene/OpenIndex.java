package io.aitta.redis.search.lucene;

import io.aitta.platform.config.OwnerOnly;
import io.aitta.redis.search.schema.DocumentReader;
import io.aitta.redis.search.schema.Schema;
import io.aitta.redis.search.schema.SchemaField;
import io.aitta.redis.search.schema.VectorOptions;
import java.io.Closeable;
import java.io.IOException;
import java.nio.file.Path;
import org.apache.lucene.index.DirectoryReader;
import org.apache.lucene.index.IndexWriter;
import org.apache.lucene.index.IndexWriterConfig;
import org.apache.lucene.index.LogDocMergePolicy;
import org.apache.lucene.store.FSDirectory;
import org.apache.lucene.store.NRTCachingDirectory;
import org.apache.lucene.store.NoLockFactory;
import org.apache.lucene.util.IOUtils;
import org.jspecify.annotations.Nullable;

/** Lucene's writer and its newest reader for one index, configured for frequent refreshes. Not thread-safe. */
final class OpenIndex implements Closeable {

    /** An estimate of the heap of a writer with its readers, besides what Lucene reports. */
    private static final int BASE_BYTES = 256 << 10;

    /** An estimate of the heap that the reader of one segment takes for each field. Lucene does not report it. */
    private static final int READER_FIELD_BYTES = 1 << 10;

    /** The heap that the graph of one merge may take, in write buffers: 64 MiB in a heap of 1 GiB. */
    private static final int GRAPH_BUFFERS = 4;

    private static final double MIB = 1 << 20;

    final IndexWriter writer;

    /** All changes of documents go through this object. */
    final RecentWrites writes;

    /** Only an open index has its paths parsed, because they take up to 64 times the heap of their text. */
    final DocumentReader sources;

    private final long sourcesBytes;
    private final NRTCachingDirectory directory;
    private final Merges merges;
    private @Nullable DirectoryReader reader;

    OpenIndex(Path path, Schema schema, IndexingMemory memory) throws IOException {
        sources = new DocumentReader(schema);
        sourcesBytes = DocumentReader.heapBytes(schema);
        int graphBytes = graphBytesPerDocument(schema);
        merges = new Merges(memory.graphMerges, graphBytes);
        // A refresh after a single write creates a tiny segment, which is usually merged before it reaches the disk.
        // The node's data directory has a lock of its own.
        directory = new NRTCachingDirectory(
                FSDirectory.open(OwnerOnly.createDirectories(path), NoLockFactory.INSTANCE), 0.25, 1);
        var config = new IndexWriterConfig(null)
                .setCodec(new SchemaCodec(schema))
                .setRAMBufferSizeMB(memory.bufferBytes / MIB)
                .setMergeScheduler(merges)
                .setMaxFullFlushMergeWaitMillis(0)
                .setCommitOnClose(false);
        if (graphBytes > 0) {
            var policy = new LogDocMergePolicy();
            policy.setMaxMergeDocs((int) (GRAPH_BUFFERS * memory.bufferBytes / graphBytes));
            config.setMergePolicy(policy);
        }
        try {
            writer = new IndexWriter(directory, config);
        } catch (IOException | RuntimeException failure) {
            IOUtils.closeWhileHandlingException(directory);
            throw failure;
        }
        // In a heap of 1 GiB, these are 4 MiB: about 16,000 keys.
        writes = new RecentWrites(writer, schema, memory.bufferBytes / 4);
    }

    /** The heap of the largest HNSW graph, or 0. A merge builds the graphs of its segment one after the other. */
    private static int graphBytesPerDocument(Schema schema) {
        return schema.fields().stream()
                .filter(field -> field.type() == SchemaField.Type.VECTOR)
                .map(SchemaField::vector)
                .filter(vector -> vector.algorithm() == VectorOptions.Algorithm.HNSW)
                // The lowest layer has up to 2 M neighbors for each vector, each with an id and a score.
                .mapToInt(vector -> 100 + 16 * vector.maxConnections())
                .max()
                .orElse(0);
    }

    /** The reader as of the last {@link #refresh}. */
    DirectoryReader reader() throws IOException {
        if (reader == null) {
            reader = DirectoryReader.open(writer);
        }
        return reader;
    }

    /** Returns whether there is a new reader. */
    boolean refresh() throws IOException {
        writes.flush();
        var old = reader;
        var newer = old == null ? reader() : DirectoryReader.openIfChanged(old, writer);
        if (old != null && newer != null) {
            reader = newer;
            old.close();
        }
        return newer != null;
    }

    long heapBytes() {
        long bytes = BASE_BYTES + sourcesBytes + writes.heapBytes() + writer.ramBytesUsed() + directory.ramBytesUsed();
        if (reader != null) {
            for (var segment : reader.leaves()) {
                bytes += (long) READER_FIELD_BYTES
                        * segment.reader().getFieldInfos().size();
            }
        }
        return bytes;
    }

    boolean isMerging() {
        return merges.mergeThreadCount() > 0;
    }

    @Override
    public void close() throws IOException {
        IOUtils.close(reader, writes, writer, directory);
    }
}
