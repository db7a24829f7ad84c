package io.aitta.storage.rocksdb;

import com.google.common.base.Throwables;
import io.aitta.common.CorruptDataException;
import io.aitta.common.Exceptions;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import org.rocksdb.RocksDBException;
import org.rocksdb.Status;

/**
 * Collects corruption reports from a node's store and journal. Only the first report is kept, until the node restarts:
 * all replicas share the same files, so later ones add nothing. Thread-safe; never blocks.
 */
public final class Corruption {
    private final CompletableFuture<String> first = new CompletableFuture<>();

    /**
     * The message of the first cause of a failure that indicates corrupt data. Empty for other failures, such as a full
     * disk, an I/O error, or data of another release.
     */
    public static Optional<String> evidenceIn(Throwable failure) {
        return Throwables.getCausalChain(failure).stream()
                .filter(cause -> cause instanceof CorruptDataException
                        || cause instanceof RocksDBException rocks
                                && rocks.getStatus() != null
                                && rocks.getStatus().getCode() == Status.Code.Corruption)
                .map(cause -> Exceptions.messageOf(cause).strip())
                .findFirst();
    }

    /**
     * Reports the failure if corrupt data has caused it.
     *
     * @param what names the affected component in the report, such as "the store"
     */
    public void check(String what, Throwable failure) {
        evidenceIn(failure).ifPresent(evidence -> report(what, evidence));
    }

    /** @param what names the corrupt component in the report, such as "the store" */
    public void report(String what, @Nullable String evidence) {
        first.complete(what + " is corrupt (" + evidence + ")");
    }

    public boolean isFound() {
        return first.isDone();
    }

    /**
     * @param listener called with the first report on the reporting thread, or immediately if there already is one.
     *     Must not block
     */
    public void whenFound(Consumer<String> listener) {
        first.thenAccept(listener);
    }
}
