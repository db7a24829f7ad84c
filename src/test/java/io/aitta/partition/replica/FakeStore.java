package io.aitta.partition.replica;

import com.google.protobuf.ByteString;
import io.aitta.common.SlotRange;
import io.aitta.kv.CommandTable;
import io.aitta.kv.ReadTime;
import io.aitta.kv.rows.DecodedEntry;
import io.aitta.kv.rows.RowReader;
import io.aitta.kv.space.LockedKeys;
import io.aitta.proto.record.v1.ApplyStateRecord;
import io.aitta.proto.record.v1.GetOperation;
import io.aitta.proto.record.v1.GetOutcome;
import io.aitta.proto.record.v1.RedisRequest;
import io.aitta.proto.record.v1.StoredValue;
import io.aitta.raft.Membership;
import io.aitta.storage.rocksdb.ReplicaStore;
import io.aitta.storage.rocksdb.StoreException;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.OptionalLong;
import java.util.stream.Stream;

/** A store whose applied index is set by the test. Every key has itself as its value, and the applied index as its version. */
public final class FakeStore implements ReplicaStore {
    /** These run during each read. */
    volatile Runnable beforeSnapshot = () -> {};

    volatile Runnable afterSnapshot = () -> {};

    private volatile long applied;
    private volatile boolean corrupt;

    public void reach(long index) {
        applied = index;
    }

    /** From now on, no value can be read. */
    public void corrupt() {
        corrupt = true;
    }

    public static byte[] key(String key) {
        return key.getBytes(StandardCharsets.UTF_8);
    }

    /** Returns the operations that get these keys. The empty key stands for a command on a collection. */
    public static List<GetOperation> gets(String... keys) {
        return Stream.of(keys)
                .map(key -> key.isEmpty()
                        ? GetOperation.newBuilder().setRedis(RedisRequest.getDefaultInstance())
                        : GetOperation.newBuilder().setKey(ByteString.copyFromUtf8(key)))
                .map(GetOperation.Builder::build)
                .toList();
    }

    /** Returns the outcome of a get that found this value. */
    public static GetOutcome got(String value, long version) {
        var stored = StoredValue.newBuilder()
                .setValue(ByteString.copyFromUtf8(value))
                .setVersion(version);
        return GetOutcome.newBuilder().setValue(stored).build();
    }

    @Override
    public ApplyStateRecord applyState() {
        return ApplyStateRecord.newBuilder().setAppliedIndex(applied).build();
    }

    @Override
    public List<GetOutcome> get(
            List<GetOperation> gets, CommandTable commands, ReadTime time, LockedKeys locked, Runnable onSnapshot) {
        beforeSnapshot.run();
        onSnapshot.run();
        afterSnapshot.run();
        if (corrupt) {
            throw new StoreException("a block is corrupt, as the test wants it");
        }
        return gets.stream()
                .map(get -> got(get.getKey().toStringUtf8(), applied))
                .toList();
    }

    @Override
    public RowReader rows() {
        throw new UnsupportedOperationException("rows");
    }

    @Override
    public void apply(long index, long term, DecodedEntry entry) {
        throw new UnsupportedOperationException("apply");
    }

    @Override
    public void bootstrap(SlotRange slots, boolean hasOrderedIndex) {}

    @Override
    public void skip(long index, long term, Membership membership) {
        throw new UnsupportedOperationException("skip");
    }

    @Override
    public void leave() {
        throw new UnsupportedOperationException("leave");
    }

    @Override
    public View view() {
        throw new UnsupportedOperationException("view");
    }

    @Override
    public Snapshot snapshot() {
        throw new UnsupportedOperationException("snapshot");
    }

    @Override
    public PinnedState pin() {
        throw new UnsupportedOperationException("pin");
    }

    @Override
    public long snapshotBytes() {
        throw new UnsupportedOperationException("copyBytes");
    }

    @Override
    public OptionalLong nextExpiryMillis() {
        return OptionalLong.empty();
    }

    @Override
    public Staging stage() {
        throw new UnsupportedOperationException("stage");
    }
}
