package io.aitta.redis.search.lucene;

import com.google.protobuf.ByteString;
import com.google.protobuf.TextFormat;
import java.util.concurrent.Semaphore;
import java.util.function.LongConsumer;

/**
 * Limits the heap that a node's indexing takes for a short time, besides that of its open indexes: the documents that
 * are being indexed, and the graphs that are being merged. Thread-safe.
 */
public final class IndexingMemory {

    /** The heap at which one index writes its buffered documents to a segment. */
    final long bufferBytes;

    /** A permit for each index that may merge large HNSW graphs at one time. */
    final Semaphore graphMerges = new Semaphore(2, true);

    private final Semaphore largeDocument = new Semaphore(1, true);
    private final long smallDocumentBytes;
    private final long maxDocumentBytes;

    /**
     * @param smallDocumentBytes what each thread may take for a document. Larger documents are indexed one at a time
     * @param maxDocumentBytes a document that needs more makes its indexer fail. The document is not skipped, because
     *     replicas with different heaps would then give different results
     */
    public IndexingMemory(long bufferBytes, long smallDocumentBytes, long maxDocumentBytes) {
        this.bufferBytes = bufferBytes;
        this.smallDocumentBytes = smallDocumentBytes;
        this.maxDocumentBytes = maxDocumentBytes;
    }

    Claim claimFor(ByteString key) {
        return new Claim(key);
    }

    /** The heap of one document. Not thread-safe. */
    final class Claim implements LongConsumer, AutoCloseable {
        private final ByteString key;
        private long bytes;
        private boolean isLarge;

        private Claim(ByteString key) {
            this.key = key;
        }

        long bytes() {
            return bytes;
        }

        /** Waits if the document turns out to be large while another thread indexes a large document. */
        @Override
        public void accept(long moreBytes) {
            bytes += moreBytes;
            if (bytes > maxDocumentBytes) {
                throw new IllegalStateException("indexing the key '"
                        + TextFormat.escapeBytes(key.substring(0, Math.min(key.size(), 100))) + "' needs more than "
                        + (maxDocumentBytes >> 20) + " MiB of heap; delete the key, or give the node more memory");
            } else if (bytes > smallDocumentBytes && !isLarge) {
                largeDocument.acquireUninterruptibly();
                isLarge = true;
            }
        }

        @Override
        public void close() {
            if (isLarge) {
                isLarge = false;
                largeDocument.release();
            }
        }
    }
}
