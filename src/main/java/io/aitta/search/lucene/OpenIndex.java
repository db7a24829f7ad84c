package io.aitta.search.lucene;

import io.aitta.kv.indexes.Schema;
import io.aitta.kv.indexes.SchemaField;
import io.aitta.kv.indexes.VectorOptions;
import java.io.Closeable;
import java.io.IOException;
import java.nio.file.Path;
import org.apache.lucene.index.ConcurrentMergeScheduler;
import org.apache.lucene.index.DirectoryReader;
import org.apache.lucene.index.IndexWriter;
import org.apache.lucene.index.IndexWriterConfig;
import org.apache.lucene.index.LogDocMergePolicy;
import org.apache.lucene.index.MergePolicy;
import org.apache.lucene.store.FSDirectory;
import org.apache.lucene.store.NRTCachingDirectory;
import org.apache.lucene.store.NoLockFactory;
import org.apache.lucene.util.IOUtils;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Lucene's writer and its newest reader for one index, configured for frequent refreshes. Not thread-safe. */
final class OpenIndex implements Closeable {

    private static final Logger LOG = LoggerFactory.getLogger(OpenIndex.class);

    /** An estimate of the heap of a writer with its readers, besides what Lucene reports. */
    private static final int BASE_BYTES = 256 << 10;

    /** The heap that the graph of one merge may take, in write buffers: 64 MiB in a heap of 1 GiB. */
    private static final int GRAPH_BUFFERS = 4;

    private static final double MIB = 1 << 20;

    /** Merges on at most one thread for each index, which exists only during a merge. */
    private static final class Merges extends ConcurrentMergeScheduler {
        Merges() {
            setMaxMergesAndThreads(6, 1);
            // A throttled merge of vectors takes so long that the small segments behind it would stall the indexer.
            disableAutoIOThrottle();
        }

        @Override
        protected void handleMergeException(Throwable failure) {
            // Lucene closes the writer after such a failure, so the indexer fails too, and verifies the files.
            if (!(failure instanceof MergePolicy.MergeAbortedException)) {
                LOG.warn("A merge of a search index failed", failure);
            }
        }
    }

    final IndexWriter writer;
    private final NRTCachingDirectory directory;
    private final Merges merges = new Merges();
    private @Nullable DirectoryReader reader;

    OpenIndex(Path path, Schema schema, long bufferBytes) throws IOException {
        // A refresh after a single write creates a tiny segment, which is usually merged before it reaches the disk.
        // The node's data directory has a lock of its own.
        directory = new NRTCachingDirectory(FSDirectory.open(path, NoLockFactory.INSTANCE), 0.25, 1);
        var config = new IndexWriterConfig(null)
                .setCodec(new SchemaCodec(schema))
                .setRAMBufferSizeMB(bufferBytes / MIB)
                .setMergeScheduler(merges)
                .setMaxFullFlushMergeWaitMillis(0)
                .setCommitOnClose(false);
        limitGraphs(config, schema, bufferBytes);
        try {
            writer = new IndexWriter(directory, config);
        } catch (IOException | RuntimeException failure) {
            IOUtils.closeWhileHandlingException(directory);
            throw failure;
        }
    }

    /** A merge builds the HNSW graph of its segment on the heap, so the heap limits the documents of such a segment. */
    private static void limitGraphs(IndexWriterConfig config, Schema schema, long bufferBytes) {
        schema.fields().stream()
                .filter(field -> field.type() == SchemaField.Type.VECTOR)
                .map(SchemaField::vector)
                .filter(vector -> vector.algorithm() == VectorOptions.Algorithm.HNSW)
                // The lowest layer has up to 2 M neighbors for each vector, each with an id and a score.
                .mapToInt(vector -> 100 + 16 * vector.maxConnections())
                .max()
                .ifPresent(nodeBytes -> {
                    var policy = new LogDocMergePolicy();
                    policy.setMaxMergeDocs((int) (GRAPH_BUFFERS * bufferBytes / nodeBytes));
                    config.setMergePolicy(policy);
                });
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
        var old = reader;
        var newer = old == null ? reader() : DirectoryReader.openIfChanged(old, writer);
        if (old != null && newer != null) {
            reader = newer;
            old.close();
        }
        return newer != null;
    }

    long heapBytes() {
        return BASE_BYTES + writer.ramBytesUsed() + directory.ramBytesUsed();
    }

    boolean isMerging() {
        return merges.mergeThreadCount() > 0;
    }

    @Override
    public void close() throws IOException {
        IOUtils.close(reader, writer, directory);
    }
}
