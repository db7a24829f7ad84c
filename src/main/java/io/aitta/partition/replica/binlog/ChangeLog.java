package io.aitta.partition.replica.binlog;

import io.aitta.kv.rows.EffectsCodec;
import io.aitta.kv.rows.KeySpan;
import io.aitta.proto.record.v1.ApplyStateRecord;
import io.aitta.proto.record.v1.Change;
import io.aitta.proto.record.v1.Effects;
import io.aitta.proto.record.v1.StoredChanges;
import io.aitta.raft.Command;
import io.aitta.raft.Entry;
import io.aitta.storage.journal.History;
import io.aitta.storage.journal.JournalException;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.TimeUnit;

/**
 * The applied entries of one replica, for watches, incremental backups and snapshot transfers. The newest entries are
 * read from the {@link LogCache} and older entries from the binlog, both without a message to the replica.
 *
 * <p>Thread-safe. The public methods block while the binlog is read or replayed, so they are for the threads that do
 * bulk work. They throw {@link JournalException} if that fails or takes more than {@link #TIMEOUT_SECONDS}.
 */
public final class ChangeLog {
    private static final int TIMEOUT_SECONDS = 5;

    /** @param lookedAtTo the index up to which entries were searched, which is the {@code after} of the next call */
    public record Changes(List<Changed> entries, long lookedAtTo) {
        public long bytes() {
            return entries.stream()
                    .mapToLong(entry -> entry.changes().getSerializedSize())
                    .sum();
        }
    }

    /** The changes that the log entry at {@code index} made in the requested key span. */
    public record Changed(long index, StoredChanges changes) {
        /**
         * Whether a reader must get this entry: it has changes in the span, or is a split. A split concerns all
         * readers, whatever their span, because it tells them which partition has the later changes of some keys.
         */
        public boolean isRelevant() {
            return changes.getChangesCount() > 0 || changes.hasSplit();
        }

        /** The same entry with only its changes in a span. A range deletion is clipped to the span. */
        public Changed within(KeySpan span) {
            if (span.equals(KeySpan.ALL)) {
                return this;
            }
            var inSpan = changes.toBuilder().clearChanges().clearAppliedWrites();
            for (var change : changes.getChangesList()) {
                if (change.getKind() == Change.Kind.RANGE_DELETED) {
                    var part = new KeySpan(change.getKey(), change.getTo()).intersection(span);
                    if (!part.isEmpty()) {
                        inSpan.addChanges(change.toBuilder().setKey(part.from()).setTo(part.to()));
                    }
                } else if (span.contains(change.getKey())) {
                    inSpan.addChanges(change);
                }
            }
            return new Changed(index, inSpan.build());
        }
    }

    /** The entries on disk. */
    public interface Source {
        /** See {@link History#keptAfter}. */
        long keptAfter();

        /** See {@link ChangeLog#oldestAfter}. */
        CompletionStage<List<Entry>> entriesAfter(long after, ApplyStateRecord upTo);
    }

    /**
     * The binlog to read from. The future is incomplete, so that readers wait, while the binlog may disagree with the
     * store: before the binlog is replayed, and while a snapshot is being installed.
     */
    private volatile CompletableFuture<Source> source = new CompletableFuture<>();

    private final LogCache.Tail recent;

    public ChangeLog(LogCache.Tail recent) {
        this.recent = recent;
    }

    /**
     * The changes that entries after {@code after} made in a span, in the log's order. Entries without changes in the
     * span are left out. One call searches about {@link History#CHUNK_BYTES}, so the result may be empty although more
     * changes follow.
     *
     * @param upTo an apply state that the replica's store has had; later entries are left out
     * @param maxBytes maximum size. Only the changes of a single entry, which are never divided, may be larger
     * @return empty if the entry after {@code after} is no longer retained
     */
    public Optional<Changes> changes(long after, ApplyStateRecord upTo, KeySpan span, int maxBytes) {
        if (after >= upTo.getAppliedIndex()) {
            return Optional.of(new Changes(List.of(), after));
        }
        var entries = await(oldestAfter(after, upTo));
        if (entries.isEmpty() || entries.get(0).index().value() != after + 1) {
            return Optional.empty();
        }
        var found = new ArrayList<Changed>();
        long bytes = 0;
        long lookedAtTo = after;
        for (var entry : entries) {
            var inSpan = changesOf(entry).within(span);
            if (inSpan.isRelevant()) {
                bytes += inSpan.changes().getSerializedSize();
                if (bytes > maxBytes && !found.isEmpty()) {
                    break;
                }
                found.add(inSpan);
            }
            lookedAtTo = inSpan.index();
        }
        return Optional.of(new Changes(found, lookedAtTo));
    }

    private static Changed changesOf(Entry entry) {
        var changes = StoredChanges.newBuilder();
        if (entry.command() instanceof Command.Data data) {
            var effects = EffectsCodec.decode(data.batch());
            changes.setTimestampMillis(effects.getTimestampMillis()).addAllChanges(EffectsCodec.forWatchers(effects));
            if (effects.hasSplit()) {
                changes.setSplit(effects.getSplit());
            }
            if (effects.hasAppliedWrites()) {
                var writes = effects.getAppliedWrites();
                changes.setAppliedWrites(writes.toBuilder()
                        .setFirstChange(countVisible(effects, 0, writes.getFirstChange()))
                        .setChanges(countVisible(effects, writes.getFirstChange(), writes.getChanges())));
            }
        }
        return new Changed(entry.index().value(), changes.build());
    }

    /** Counts how many of an entry's {@code count} changes from position {@code first} on are visible to watchers. */
    private static int countVisible(Effects effects, int first, int count) {
        return (int) effects.getChangesList().subList(first, first + count).stream()
                .filter(change -> change.getKind() != Change.Kind.KIND_UNSPECIFIED)
                .count();
    }

    /** The index after which all entries are retained; {@link Long#MAX_VALUE} if there are none. */
    public long keptAfter() {
        return await(source).keptAfter();
    }

    /**
     * The oldest retained entries after {@code after} and up to an apply state, about {@link History#CHUNK_BYTES} of
     * them. They are consecutive. Empty if there are none. Does not block.
     */
    public CompletionStage<List<Entry>> oldestAfter(long after, ApplyStateRecord upTo) {
        var resident =
                recent.readIfEndsWith(after + 1, upTo.getAppliedIndex(), upTo.getAppliedTerm(), History.CHUNK_BYTES);
        return resident.isEmpty()
                ? source.thenCompose(binlog -> binlog.entriesAfter(after, upTo))
                : CompletableFuture.completedFuture(resident);
    }

    private static <T> T await(CompletionStage<T> read) {
        try {
            return read.toCompletableFuture()
                    .copy()
                    .orTimeout(TIMEOUT_SECONDS, TimeUnit.SECONDS)
                    .join();
        } catch (CompletionException failure) {
            throw new JournalException("the binlog was not read: " + failure.getCause(), failure.getCause());
        }
    }

    // ---- for the replica's thread -------------------------------------------------------------------------------

    /** Clears the cached entries, and makes readers wait until {@link #open} is called. */
    public synchronized void suspend() {
        recent.clear();
        if (source.isDone()) {
            source = new CompletableFuture<>();
        }
    }

    /** Lets readers use the binlog. Does nothing if it is open already and {@link #suspend} was not called since. */
    public void open(Source binlog) {
        source.complete(binlog);
    }
}
