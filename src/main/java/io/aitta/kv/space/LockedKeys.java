package io.aitta.kv.space;

import com.google.protobuf.ByteString;
import io.aitta.common.RecoveryEpochs;
import io.aitta.kv.rows.RowLayout;
import io.aitta.kv.rows.RowReader;
import io.aitta.proto.record.v1.Locks;
import io.aitta.proto.record.v1.RowsRequest;
import io.aitta.proto.v1.TurnNumber;
import java.util.Arrays;
import java.util.TreeSet;
import java.util.function.BiPredicate;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/**
 * The keys that a partition has locked for its table's coordinator. Immutable.
 *
 * <p>A lock guards the key's value row. That is enough for collections too, because every command reads or writes a
 * collection's header before it relies on the rows of the elements. So no command has to declare the keys that it uses.
 */
public final class LockedKeys {
    public static final LockedKeys NONE = new LockedKeys(Locks.getDefaultInstance());

    private final Locks locks;
    private final TreeSet<byte[]> valueRows = new TreeSet<>(Arrays::compareUnsigned);
    private final boolean isEmpty;

    public LockedKeys(Locks locks) {
        this.locks = locks;
        isEmpty = !holdsAny(locks);
        locks.getKeysList().forEach(key -> valueRows.add(RowLayout.value(key)));
    }

    /** Whether a lock state has any locked key, and is not only a fence. */
    public static boolean holdsAny(Locks locks) {
        return locks.getAll() || locks.getKeysCount() > 0;
    }

    public Locks message() {
        return locks;
    }

    public boolean isEmpty() {
        return isEmpty;
    }

    public boolean isAll() {
        return locks.getAll();
    }

    /** Whether some keys are locked, and the locks belong to this turn. */
    public boolean areHeldBy(TurnNumber turn) {
        return !isEmpty && locks.getTurn().equals(turn);
    }

    /**
     * Whether a replica with these locks may serve the coordinator's read. A replica that went through a forced recovery
     * since the grant may have kept only some of the turn's locks.
     */
    public boolean permit(RowsRequest read, long appliedTerm) {
        return areHeldBy(read.getTurn())
                && !(read.hasRecoveryEpoch() && RecoveryEpochs.ofTerm(appliedTerm) > read.getRecoveryEpoch());
    }

    public boolean contains(ByteString key) {
        return !isEmpty && (isAll() || valueRows.contains(RowLayout.value(key)));
    }

    /** Whether a key that meets the condition may be locked. */
    public boolean containsAny(Predicate<ByteString> condition) {
        return isAll() || locks.getKeysList().stream().anyMatch(condition);
    }

    /** Returns {@code rowKey} unchanged, or throws {@link KeyLocked} if the row is locked. */
    public byte[] check(byte[] rowKey) {
        if (!isEmpty && (isAll() || valueRows.contains(rowKey))) {
            throw new KeyLocked();
        }
        return rowKey;
    }

    /** Throws {@link KeyLocked} if a row from {@code from} (inclusive) to {@code to} (exclusive) is locked. */
    public void checkRange(byte[] from, byte[] to) {
        if (isEmpty) {
            return;
        }
        byte[] first = valueRows.ceiling(from);
        if (isAll() || first != null && Arrays.compareUnsigned(first, to) < 0) {
            throw new KeyLocked();
        }
    }

    /** The rows as a read that respects these locks sees them: reading a locked row throws {@link KeyLocked}. */
    public RowReader guard(RowReader rows) {
        if (isEmpty) {
            return rows;
        }
        return new RowReader() {
            @Override
            public byte @Nullable [] get(byte[] key) {
                return rows.get(check(key));
            }

            @Override
            public boolean visit(byte[] from, byte[] to, boolean reverse, BiPredicate<byte[], byte[]> visitor) {
                checkRange(from, to);
                return rows.visit(from, to, reverse, visitor);
            }

            @Override
            public Failure corrupt(String evidence) {
                return rows.corrupt(evidence);
            }
        };
    }
}
