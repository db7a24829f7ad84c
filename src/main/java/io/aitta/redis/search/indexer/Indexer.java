package io.aitta.redis.search.indexer;

import com.google.protobuf.ByteString;
import io.aitta.common.HeapPool;
import io.aitta.common.Invariant;
import io.aitta.kv.rows.KeySpan;
import io.aitta.proto.record.v1.Change;
import io.aitta.redis.search.indexer.Index.Phase;
import java.util.ArrayDeque;
import java.util.Collection;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.function.LongSupplier;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/**
 * Brings the indexes of one replica up to date with its log, in short steps. The package documentation has the rules.
 * Not thread-safe. Not final, because the simulator breaks its rules to prove that it would notice.
 */
public class Indexer<D extends Documents> {

    /** When the next step is needed, unless an entry is applied or a search arrives before. */
    public enum Next {
        NOW,
        /** In about a second: a checkpoint, the closing of an index, or free disk space is awaited. */
        LATER,
        NEVER
    }

    /** The time that a step spends on work for which no search waits, and so the delay of a search that arrives then. */
    static final long SLICE_NANOS = 10_000_000;

    /** Writes to the keys of an index are slowed down while its pending keys would take longer than this. */
    static final long MAX_BACKLOG_NANOS = 500_000_000;

    /** Bounds the work that a crash loses, and the part of the binlog that the indexer needs. */
    static final long CHECKPOINT_NANOS = 30_000_000_000L;

    private final IndexFiles<D> files;
    private final LongSupplier clock;
    private final OpenIndexes<D> open;
    private final HeapPool.Charge pendingBytes;
    private final HeapPool.Charge definitionBytes;

    private Catalog<D> catalog = Catalog.unread();

    /** The indexes that may have work to do, in round-robin order. Invariant: all others have none. */
    private final Set<Index<D>> busy = new LinkedHashSet<>();

    /** The durable checkpoint; null until the first step has found or written one. */
    private @Nullable Checkpoint checkpoint;

    /** The indexes know of all changes up to this entry. Invariant: checkpoint <= followed <= the view's index. */
    private long followed;

    /** How many changes of the entry after {@link #followed} the indexes know too. */
    private int followedChanges;

    /** The index of the newest view. */
    private long seen;

    /** The indexes that the checkpoint in progress has yet to commit; null if none is in progress. */
    private @Nullable ArrayDeque<Index<D>> toCommit;

    private long checkpointNanos;
    private boolean hasUncommitted;
    private boolean isLogAhead;

    /**
     * @param documentMemory the node's memory for open indexes
     * @param pendingMemory the node's memory for pending keys. While it is full, changes wait in the binlog
     * @param definitionMemory the node's memory for definitions. A step fails if its definitions do not fit
     * @param clock monotonic, in nanoseconds
     */
    public Indexer(
            IndexFiles<D> files,
            HeapPool documentMemory,
            HeapPool pendingMemory,
            HeapPool definitionMemory,
            LongSupplier clock) {
        this.files = files;
        this.clock = clock;
        open = new OpenIndexes<>(documentMemory);
        pendingBytes = pendingMemory.newCharge();
        definitionBytes = definitionMemory.newCharge();
        checkpointNanos = clock.getAsLong();
    }

    /**
     * Serves the demands, and then does a slice of other work.
     *
     * @param view never older than that of an earlier step
     * @param demands the view must include all entries that were committed when these searches arrived
     */
    public Next step(ReplicaView view, Collection<? extends Demand<D>> demands) {
        if (!resume(view, !demands.isEmpty())) {
            return Next.NEVER;
        }
        reloadCatalog(view);
        follow(view, clock.getAsLong() + MAX_BACKLOG_NANOS);
        long until = clock.getAsLong() + 2 * MAX_BACKLOG_NANOS;
        boolean isAwaited = false;
        for (var demand : demands) {
            var index = catalog.find(demand.name());
            if (index.isEmpty()) {
                demand.onUnknown();
            } else if (!serve(index.get(), demand, view, until)) {
                // The work below may complete the index. Without disk space, a build pauses, and steps would only spin.
                isAwaited = view.hasDiskSpace();
            }
        }
        boolean hasWork = work(view);
        boolean isCheckpointing = continueCheckpoint(view);
        boolean hasClosedOne = open.closeIdle(clock.getAsLong());
        if (isAwaited || hasWork || isCheckpointing || hasClosedOne || isLogAhead) {
            return Next.NOW;
        }
        return busy.isEmpty() && open.size() == 0 && !isCheckpointOutdated() ? Next.NEVER : Next.LATER;
    }

    // ---- recovery -----------------------------------------------------------------------------------------------

    /** Finds the entry from which to follow the log. Returns false while the store is replaying up to that entry. */
    private boolean resume(ReplicaView view, boolean isViewNewest) {
        var known = checkpoint != null ? checkpoint : files.readCheckpoint().orElse(null);
        boolean isStoreBehind = known != null && view.index() < known.seenIndex();
        if (known == null || isOfOtherHistory(known, view) || isStoreBehind && isViewNewest) {
            startOver(view);
        } else if (isStoreBehind) {
            return false;
        } else if (checkpoint == null) {
            checkpoint = known;
            followed = known.index();
        }
        Invariant.check(followed <= view.index(), "the view of entry %d follows entry %d", view.index(), followed);
        seen = view.index();
        return true;
    }

    boolean isOfOtherHistory(Checkpoint known, ReplicaView view) {
        return view.recoveryEpoch() > known.recoveryEpoch()
                || view.recoveryEpoch() < known.recoveryEpoch() && view.index() >= known.seenIndex();
    }

    /** Deletes all indexes, so that they are built from the store. */
    private void startOver(ReplicaView view) {
        discard();
        files.deleteAll();
        followed = view.index();
        followedChanges = 0;
        writeCheckpoint(followed, view);
    }

    /** Closes all indexes without a commit, and releases all memory. */
    public final void discard() {
        catalog.all().forEach(this::remove);
        catalog = Catalog.unread();
        toCommit = null;
        pendingBytes.set(0);
        definitionBytes.set(0);
    }

    private Index<D> create(Definition definition) {
        definitionBytes.set(definitionBytes.bytes() + definition.heapBytes());
        if (definitionBytes.pool().isFull()) {
            throw new IllegalStateException("the definitions of the node's search indexes need more than "
                    + (definitionBytes.pool().limitBytes() >> 20)
                    + " MiB of heap; drop indexes, or give the node more memory");
        }
        return new Index<>(definition, files.documentsOf(definition), clock);
    }

    private void remove(Index<D> index) {
        index.documents().close();
        open.forget(index);
        busy.remove(index);
        pendingBytes.set(pendingBytes.bytes() - index.pendingBytes());
        definitionBytes.set(definitionBytes.bytes() - index.definition().heapBytes());
    }

    private void reloadCatalog(ReplicaView view) {
        if (catalog.revision != view.applied().getIndexesRevision()) {
            var before = catalog;
            catalog = before.reload(view, this::create);
            var dropped = before.missingFrom(catalog);
            dropped.forEach(this::remove);
            busy.addAll(catalog.missingFrom(before));
            if (before.revision < 0 || !dropped.isEmpty()) {
                files.deleteAllBut(catalog.all().stream()
                        .map(index -> index.definition().id())
                        .collect(Collectors.toSet()));
            }
        }
    }

    /** Has an index verified, and built again if its files are corrupt. */
    public final void suspect(ByteString name) {
        catalog.find(name).ifPresent(index -> {
            index.suspect();
            open.forget(index);
            busy.add(index);
        });
    }

    // ---- following the log --------------------------------------------------------------------------------------

    private void follow(ReplicaView view, long untilNanos) {
        while (followed < view.index()
                && (pendingBytes.bytes() == 0 || !pendingBytes.pool().isFull())) {
            var page = view.logAfter(followed).orElse(null);
            if (page == null) {
                onGap(view);
            } else {
                Invariant.check(page.through() > followed && page.through() <= view.index(), "a page is out of range");
                notePage(page);
            }
            if (clock.getAsLong() - untilNanos >= 0) {
                break;
            }
        }
        isLogAhead = followed < view.index();
    }

    /** May stop within an entry, because each of its thousands of keys may be pending in thousands of indexes. */
    private void notePage(ReplicaView.Page page) {
        for (var entry : page.entries()) {
            Invariant.check(followedChanges == 0 || entry.index() == followed + 1, "a partly read entry is missing");
            followed = entry.index() - 1;
            while (followedChanges < entry.changes().size()) {
                if (pendingBytes.bytes() > 0 && pendingBytes.pool().isOverdrawn()) {
                    return;
                }
                note(entry.index(), entry.changes().get(followedChanges++));
            }
            followedChanges = 0;
        }
        followed = page.through();
    }

    private void onGap(ReplicaView view) {
        startOver(view);
        reloadCatalog(view);
    }

    void note(long entry, Change change) {
        if (change.getKind() == Change.Kind.RANGE_DELETED) {
            var span = new KeySpan(copy(change.getKey()), copy(change.getTo()));
            catalog.all().stream()
                    .filter(index -> index.definition().schema().prefixes().stream()
                            .anyMatch(prefix ->
                                    !KeySpan.ofPrefix(prefix).intersection(span).isEmpty()))
                    .forEach(index -> charging(index, () -> index.deleted(entry, span)));
        } else if (change.getKind() != Change.Kind.KIND_UNSPECIFIED) {
            boolean isExpiryOnly = change.getKind() == Change.Kind.EXPIRY_CHANGED;
            var covering = catalog.byPrefix.matching(change.getKey());
            var key = covering.isEmpty() ? change.getKey() : copy(change.getKey());
            for (var index : covering) {
                charging(index, () -> index.changed(entry, key, isExpiryOnly));
            }
        }
    }

    private static ByteString copy(ByteString view) {
        return ByteString.copyFrom(view.asReadOnlyByteBuffer());
    }

    /** Runs an action that may change the pending work of an index. */
    private void charging(Index<D> index, Runnable action) {
        long before = index.pendingBytes();
        action.run();
        pendingBytes.set(pendingBytes.bytes() + index.pendingBytes() - before);
        hasUncommitted |= index.isDirty();
        if (index.hasPending() || index.phase() != Phase.BUILT) {
            busy.add(index);
        } else {
            busy.remove(index);
        }
    }

    // ---- indexing -----------------------------------------------------------------------------------------------

    /** Returns whether the index is current. */
    private boolean serve(Index<D> index, Demand<D> demand, ReplicaView view, long untilNanos) {
        boolean[] isCurrent = {false};
        charging(index, () -> {
            advance(index, view, clock.getAsLong() + SLICE_NANOS);
            while (!isCurrent[0] && index.phase() == Phase.BUILT && hasFollowed(view)) {
                index.catchUp(view, untilNanos);
                isCurrent[0] = !index.hasPending() && index.refresh(view);
                if (clock.getAsLong() - untilNanos >= 0) {
                    break;
                }
            }
        });
        if (isCurrent[0]) {
            demand.onCurrent(index);
        } else {
            demand.onBehind(index);
        }
        open.used(index, clock.getAsLong());
        return isCurrent[0];
    }

    boolean hasFollowed(ReplicaView view) {
        return followed == view.index();
    }

    /**
     * Works on the busy indexes round-robin for one time slice, and returns whether any of them can continue at once.
     */
    private boolean work(ReplicaView view) {
        long until = clock.getAsLong() + SLICE_NANOS;
        for (int left = busy.size(); left > 0 && !busy.isEmpty(); left--) {
            var index = busy.iterator().next();
            busy.remove(index);
            charging(index, () -> advance(index, view, until));
            open.used(index, clock.getAsLong());
            if (clock.getAsLong() - until >= 0) {
                break;
            }
        }
        return busy.stream()
                .anyMatch(index -> index.hasPending() || index.phase() != Phase.BUILDING || view.hasDiskSpace());
    }

    /** While an index is being built, its pending keys get only half of the time, so that writes cannot starve the build. */
    private void advance(Index<D> index, ReplicaView view, long untilNanos) {
        index.verify(followed);
        if (index.phase() == Phase.BUILDING && view.hasDiskSpace()) {
            index.build(view, index.hasPending() ? untilNanos - SLICE_NANOS / 2 : untilNanos);
        }
        index.catchUp(view, untilNanos);
    }

    // ---- checkpoints --------------------------------------------------------------------------------------------

    private boolean isCheckpointOutdated() {
        return hasUncommitted || checkpointIndex() < followed;
    }

    /** Commits one index, or ends the checkpoint. Returns whether the checkpoint is still in progress. */
    private boolean continueCheckpoint(ReplicaView view) {
        if (toCommit == null) {
            if (clock.getAsLong() - checkpointNanos < CHECKPOINT_NANOS || !isCheckpointOutdated()) {
                return false;
            }
            hasUncommitted = false;
            toCommit = new ArrayDeque<>(catalog.all());
        }
        for (var index = toCommit.poll(); index != null; index = toCommit.poll()) {
            if (index.isDirty() && catalog.contains(index)) {
                index.commit();
                return true;
            }
        }
        toCommit = null;
        writeCheckpoint(committedThrough(), view);
        return false;
    }

    long committedThrough() {
        return catalog.all().stream().mapToLong(Index::committedThrough).reduce(followed, Math::min);
    }

    private void writeCheckpoint(long index, ReplicaView view) {
        var next = new Checkpoint(index, view.index(), view.recoveryEpoch());
        files.writeCheckpoint(next);
        checkpoint = next;
        checkpointNanos = clock.getAsLong();
    }

    /** Commits all work, so that the next indexer need not repeat it, and releases all memory. */
    public final void close() {
        try {
            if (checkpoint != null && catalog.revision >= 0) {
                open.all().forEach(Index::close);
                files.writeCheckpoint(new Checkpoint(committedThrough(), seen, checkpoint.recoveryEpoch()));
            }
        } finally {
            discard();
        }
    }

    // ---- the state, for the shell -------------------------------------------------------------------------------

    public final Collection<Index<D>> indexes() {
        return catalog.all();
    }

    /** Whether the definitions have been read, so that {@link #indexes} is complete. */
    public final boolean hasStarted() {
        return catalog.revision >= 0;
    }

    /** Whether the last step has left entries unread, for lack of time or memory. */
    public final boolean isLogAhead() {
        return isLogAhead;
    }

    public final long followed() {
        return followed;
    }

    /** A restart needs the entries after this one; 0 before the first step. */
    public final long checkpointIndex() {
        return checkpoint == null ? 0 : checkpoint.index();
    }

    public final int openIndexes() {
        return open.size();
    }

    /** Whether work continues on other threads between the steps. */
    public final boolean isMerging() {
        return open.isMerging();
    }

    /** The prefixes of all indexes. */
    public final PrefixMap<?> indexedKeys() {
        return catalog.byPrefix;
    }

    /** The keys whose writes must be slowed down; empty if the indexer keeps up. */
    public final Optional<PrefixMap<?>> laggingKeys() {
        if (isLogAhead) {
            return Optional.of(catalog.byPrefix);
        }
        List<Index<D>> lagging = busy.stream()
                .filter(index -> index.backlogNanos() > MAX_BACKLOG_NANOS)
                .toList();
        return lagging.isEmpty() ? Optional.empty() : Optional.of(Catalog.prefixesOf(lagging));
    }
}
