package io.aitta.kv;

import com.google.protobuf.ByteString;
import io.aitta.common.Invariant;
import io.aitta.kv.RemovalHistory.Removal;
import io.aitta.kv.rows.LiveImportState;
import io.aitta.proto.record.v1.Change;
import io.aitta.proto.record.v1.Following;
import io.aitta.proto.record.v1.Publication;
import io.aitta.proto.v1.ValueType;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;

/**
 * What the operations of one log entry have written and published, in order. Its guarantee is atomicity: an operation
 * is committed as a whole, and then raises the revision by at most one, or is rolled back without a trace. Only the
 * removals of committed operations reach the {@link RemovalHistory}. Not thread-safe.
 */
final class WriteSet {
    /** Invariant: only a {@link #RUNNING} operation adds anything, and it ends before the next one begins. */
    private enum State {
        /** No operation has begun, or the last one is committed. Invariant: a commit is final. */
        COMMITTED,

        RUNNING,

        /** The last operation is undone. Ending it again, in either way, changes nothing. */
        ROLLED_BACK
    }

    private final RemovalHistory.OfPartition history;
    private final Optional<Following> followingAtStart;
    private final List<Change> changes = new ArrayList<>();
    private final List<Publication> published = new ArrayList<>(0);

    /** The keys and buckets that the current operation has removed. {@link #commit} adds them to the history. */
    private final List<Removal> removals = new ArrayList<>(0);

    /** What {@link #commit} does for the current operation. */
    private final List<Runnable> onCommit = new ArrayList<>(0);

    private State state = State.COMMITTED;

    /** The revision of the last committed write. */
    private long revision;

    /** Where the current operation begins in {@link #changes}. */
    private int changesAtBegin;

    private int publishedAtBegin;

    /**
     * Whether the current operation counts as a write. That is independent of its changes: the deletion of a missing
     * key is a write without a change, and the deletion of a stale expiry index entry is a change but no write.
     */
    private boolean hasWritten;

    /**
     * If the current operation has deleted all keys, the highest version that one of them may have had; otherwise 0.
     */
    private long flushedVersion;

    WriteSet(LogTail before, RemovalHistory.OfPartition history) {
        this.history = history;
        followingAtStart = before.following();
        revision = before.revision();
    }

    void begin() {
        Invariant.check(state != State.RUNNING, "an operation begins before the previous one has ended");
        state = State.RUNNING;
        changesAtBegin = changes.size();
        publishedAtBegin = published.size();
    }

    void commit() {
        Invariant.check(state != State.COMMITTED, "a commit has no operation");
        if (hasWritten) {
            revision++;
        }
        for (var removal : removals) {
            history.add(removal);
        }
        if (flushedVersion != 0) {
            history.raiseFloor(flushedVersion);
        }
        onCommit.forEach(Runnable::run);
        end(State.COMMITTED);
    }

    void rollBack() {
        Invariant.check(state != State.COMMITTED, "a committed operation is rolled back");
        changes.subList(changesAtBegin, changes.size()).clear();
        published.subList(publishedAtBegin, published.size()).clear();
        end(State.ROLLED_BACK);
    }

    private void end(State next) {
        state = next;
        hasWritten = false;
        removals.clear();
        onCommit.clear();
        flushedVersion = 0;
    }

    // ---- the current operation ---------------------------------------------------------------------------------

    void countAsWrite() {
        checkRunning();
        hasWritten = true;
    }

    /**
     * Invariant: a change that watchers see belongs to a write, and has the revision of that write as its version.
     * Watchers and fencing tokens rely on that.
     */
    void add(Change change) {
        checkRunning();
        Invariant.check(
                change.getKind() == Change.Kind.KIND_UNSPECIFIED || hasWritten && change.getVersion() == revision + 1,
                "a change with version %d is not part of the write after revision %d",
                change.getVersion(),
                revision);
        changes.add(change);
    }

    void publish(Publication message) {
        checkRunning();
        published.add(message);
    }

    void onCommit(Runnable action) {
        checkRunning();
        onCommit.add(action);
    }

    void removed(Removal removal) {
        removals.add(removal);
    }

    /** @param newestVersion the highest version that a removed key may have had */
    void removedAll(long newestVersion) {
        flushedVersion = newestVersion;
    }

    /**
     * Adds a change that the table's coordinator has committed. Its version is above that of its key, but other keys may
     * have been written with higher versions while the key was locked.
     */
    void addCommitted(Change change) {
        checkRunning();
        changes.add(change);
    }

    /** Raises the revision to that of the coordinator, so that later writes get higher versions than its changes. */
    void raiseRevision(long committed) {
        checkRunning();
        revision = Math.max(revision, committed);
    }

    private void checkRunning() {
        Invariant.check(state == State.RUNNING, "a write is not part of an operation");
    }

    /**
     * Saves log space by clearing the metadata of the previous change, if the current operation made that change to the
     * same collection. An operation's changes are applied together, so only the last metadata matters. Three types are
     * excepted: watchers get a string's length with each change, a hash's metadata determines its entry in the expiry
     * index, and an export needs the metadata of a JSON document to put its text together.
     *
     * @return the number of bytes that were cleared
     */
    int dropSupersededMetadata(ByteString key) {
        int last = changes.size() - 1;
        var previous = last >= changesAtBegin ? changes.get(last) : Change.getDefaultInstance();
        if (previous.getKind() == Change.Kind.FIELDS_CHANGED
                && previous.getType() != ValueType.VALUE_TYPE_STRING
                && previous.getType() != ValueType.VALUE_TYPE_HASH
                && previous.getType() != ValueType.VALUE_TYPE_JSON
                && !previous.getValue().isEmpty()
                && previous.getKey().equals(key)) {
            changes.set(last, previous.toBuilder().clearValue().build());
            return previous.getValue().size();
        }
        return 0;
    }

    boolean hasWritten() {
        return hasWritten;
    }

    boolean hasPublished() {
        return published.size() > publishedAtBegin;
    }

    /** The changes of the current operation. */
    List<Change> ownChanges() {
        return changes.subList(changesAtBegin, changes.size());
    }

    /** Removes and returns the changes of the current operation, which still counts as a write, and keeps its removals. */
    List<Change> takeOwnChanges() {
        checkRunning();
        var taken = List.copyOf(ownChanges());
        ownChanges().clear();
        return taken;
    }

    // ---- the whole entry ---------------------------------------------------------------------------------------

    List<Change> changes() {
        return changes;
    }

    List<Publication> published() {
        return published;
    }

    long revision() {
        return revision;
    }

    /** The partition's {@link LiveImportState} after the changes so far. */
    Optional<Following> following() {
        var following = followingAtStart;
        for (var change : changes) {
            following = LiveImportState.after(following, change);
        }
        return following;
    }

    /** See {@link RemovalHistory.OfPartition#mayHaveRemoved}. The current operation does not count. */
    boolean mayHaveRemoved(ByteString key, long afterRevision) {
        return history.mayHaveRemoved(key, afterRevision);
    }
}
