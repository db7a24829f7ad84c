package io.aitta.redis.search.lucene;

import com.google.common.util.concurrent.Uninterruptibles;
import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.io.IOException;
import java.time.Duration;
import java.util.concurrent.Semaphore;
import org.apache.lucene.index.ConcurrentMergeScheduler;
import org.apache.lucene.index.MergePolicy;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Merges the segments of one index, on threads that exist only during a merge. A merge builds the HNSW graph of its
 * segment on the heap, so only a few indexes of a node may merge large graphs at one time.
 */
final class Merges extends ConcurrentMergeScheduler {

    private static final Logger LOG = LoggerFactory.getLogger(Merges.class);

    /** Smaller graphs need no permit, so that the merges of tiny segments never wait. */
    private static final int LARGE_GRAPH_BYTES = 1 << 20;

    /** How soon a waiting merge notices that its index is being closed. */
    private static final Duration ABORT_CHECK = Duration.ofMillis(100);

    private final Semaphore permits;
    private final int graphBytesPerDocument;

    /** Not this object's monitor, which Lucene takes on the indexer's thread. */
    private final Object lock = new Object();

    /**
     * Invariant: the index has one permit exactly while this number is positive. Its merges share the permit, because
     * Lucene pauses a large merge until a smaller one has finished.
     */
    @GuardedBy("lock")
    private int largeMerges;

    Merges(Semaphore permits, int graphBytesPerDocument) {
        this.permits = permits;
        this.graphBytesPerDocument = graphBytesPerDocument;
        setMaxMergesAndThreads(6, 1);
        // A throttled merge of vectors takes so long that the small segments behind it would stall the indexer.
        disableAutoIOThrottle();
    }

    @Override
    protected void doMerge(MergeSource source, MergePolicy.OneMerge merge) throws IOException {
        boolean isLarge = (long) graphBytesPerDocument * merge.totalNumDocs() >= LARGE_GRAPH_BYTES;
        boolean hasPermit = isLarge && awaitPermit(merge);
        try {
            // An aborted merge must run too, so that the writer stops waiting for it.
            super.doMerge(source, merge);
        } finally {
            if (hasPermit) {
                returnPermit();
            }
        }
    }

    /** Returns false if the merge was aborted. */
    private boolean awaitPermit(MergePolicy.OneMerge merge) {
        synchronized (lock) {
            while (largeMerges == 0 && !Uninterruptibles.tryAcquireUninterruptibly(permits, ABORT_CHECK)) {
                if (merge.isAborted()) {
                    return false;
                }
            }
            largeMerges++;
            return true;
        }
    }

    private void returnPermit() {
        synchronized (lock) {
            if (--largeMerges == 0) {
                permits.release();
            }
        }
    }

    @Override
    protected void handleMergeException(Throwable failure) {
        // Lucene closes the writer after such a failure, so the indexer fails too, and verifies the files.
        if (!(failure instanceof MergePolicy.MergeAbortedException)) {
            LOG.warn("A merge of a search index failed", failure);
        }
    }
}
