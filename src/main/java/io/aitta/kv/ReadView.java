package io.aitta.kv;

import com.google.protobuf.ByteString;
import io.aitta.kv.rows.Expiry;
import io.aitta.kv.rows.KeySpan;
import io.aitta.kv.space.KeySpace;
import io.aitta.kv.space.KeyspaceEvent;
import io.aitta.kv.space.MeteredRows;
import io.aitta.kv.space.NeedsEvaluator;
import io.aitta.proto.record.v1.Change;
import io.aitta.proto.record.v1.Following;
import io.aitta.proto.record.v1.Publication;
import io.aitta.proto.record.v1.StoredValue;
import io.aitta.proto.record.v1.WatchedKey;
import java.util.List;
import java.util.Optional;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/**
 * The keys as a read sees them, on any replica: at one time, and from rows that do not change. A command that tries to
 * write has a bug. It fails with an {@link IllegalStateException}, which affects no other request.
 */
final class ReadView extends KeySpace {
    private final long revision;
    private final ReadTime time;
    private final boolean declinesExpired;

    /** @param revision the rows include all writes up to this revision, and perhaps later ones */
    ReadView(MeteredRows rows, long revision, long nowMillis) {
        this(rows, revision, ReadTime.at(nowMillis), false);
    }

    /** @param declinesExpired whether to throw {@link NeedsEvaluator} at an expired key or field: see {@link ReadAttempts} */
    ReadView(MeteredRows rows, long revision, ReadTime time, boolean declinesExpired) {
        super(rows, 0);
        this.revision = revision;
        this.time = time;
        this.declinesExpired = declinesExpired;
    }

    /** A view of values that have been read already. Reading anything else is a bug. */
    ReadView(Function<ByteString, Optional<StoredValue>> values, long nowMillis) {
        super(values);
        this.revision = 0;
        this.time = ReadTime.at(nowMillis);
        this.declinesExpired = false;
    }

    @Override
    protected void onValueRead(StoredValue value) {
        if (declinesExpired && Expiry.hasPassed(Expiry.dueMillis(value), time.millis())) {
            throw new NeedsEvaluator(false);
        }
        time.check(value);
    }

    @Override
    public boolean isReadOnly() {
        return true;
    }

    @Override
    public long revision() {
        return revision;
    }

    @Override
    public long clockMillis() {
        return time.millis();
    }

    @Override
    public boolean isReplaying() {
        return false;
    }

    @Override
    public boolean hasWritten() {
        return false;
    }

    @Override
    public boolean isTrial() {
        return false;
    }

    @Override
    public boolean mayHaveChanged(WatchedKey watched) {
        if (watched.getVersion() == 0) {
            throw new NeedsEvaluator(false);
        }
        return differsFrom(watched);
    }

    /** Does nothing, because a read shows no time. */
    @Override
    public void tick() {}

    @Override
    public long readTime() {
        throw new NeedsEvaluator(true);
    }

    // ---- only on the primary -----------------------------------------------------------------------------------

    @Override
    public void put(ByteString key, ByteString value, long expiresAtMillis, KeyspaceEvent event) {
        throw onlyOnPrimary();
    }

    @Override
    public void putCollection(Change.Builder change) {
        throw onlyOnPrimary();
    }

    @Override
    public void deleteCollection(Change.Builder change, @Nullable List<ByteString> names) {
        throw onlyOnPrimary();
    }

    @Override
    public boolean expire(ByteString key, long expiresAtMillis, boolean writesSameTime) {
        throw onlyOnPrimary();
    }

    @Override
    public void delete(ByteString key, KeyspaceEvent event) {
        throw onlyOnPrimary();
    }

    @Override
    public void deleteRange(KeySpan span) {
        throw onlyOnPrimary();
    }

    @Override
    public int publish(Publication message) {
        throw onlyOnPrimary();
    }

    @Override
    public Optional<Following> following() {
        throw onlyOnPrimary();
    }

    @Override
    public void setFollowing(Following next) {
        throw onlyOnPrimary();
    }

    @Override
    public void ignoringExpiry(Runnable writes) {
        throw onlyOnPrimary();
    }

    private static IllegalStateException onlyOnPrimary() {
        return new IllegalStateException("a read has tried to write, or to use the state of the primary");
    }
}
