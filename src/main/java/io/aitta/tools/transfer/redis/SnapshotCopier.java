package io.aitta.tools.transfer.redis;

import com.google.common.collect.Lists;
import com.google.protobuf.ByteString;
import io.aitta.client.AittaException;
import io.aitta.client.AittaException.Unavailable;
import io.aitta.common.KeyHash;
import io.aitta.common.SlotMap;
import io.aitta.common.SlotRange;
import io.aitta.kv.ByteText;
import io.aitta.proto.v1.BackupEnd;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.Partition;
import io.aitta.proto.v1.TurnNumber;
import io.aitta.redis.codec.ListIndex;
import io.aitta.redis.codec.RedisEdit;
import io.aitta.tools.transfer.Checkpoint;
import io.aitta.tools.transfer.PartitionRows;
import io.aitta.tools.transfer.PartitionStream;
import io.aitta.tools.transfer.Pump;
import java.io.Closeable;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.function.BiConsumer;
import java.util.stream.Collectors;

/** Writes snapshots of whole partitions, and of outdated keys, to a {@link RedisCopy}. */
final class SnapshotCopier implements Closeable {
    private static final int OUTDATED_KEYS_PER_PASS = 4_096;

    private static final int KEYS_READ_AT_ONCE = 16;

    /**
     * The first copy keeps the index of a list only if the list has more items than this. A shorter list is cheap to
     * copy again, and millions of them would displace the indexes of the long lists.
     */
    private static final int SHORT_LIST_ITEMS = 128;

    private final ExportedTable table;
    private final RedisCopy copy;
    private final RedisDatabase redis;
    private final ExportProgress progress;
    private final PartitionRows snapshot;

    SnapshotCopier(ExportedTable table, RedisCopy copy, ExportProgress progress) {
        this.table = table;
        this.copy = copy;
        this.redis = copy.redis;
        this.progress = progress;
        this.snapshot = new PartitionRows(progress.host::temporaryFile, PartitionRows.Use.COMMANDS, this::keepIndex);
    }

    /**
     * Copies the partition that begins at the next slot. A key that Redis rejects only becomes outdated here. It is
     * reported when it is copied again, so that a resumed run continues with that key.
     *
     * @return the newest turn that had reached the partition
     */
    TurnNumber copyNextPartition() throws IOException {
        int partition = table.partitions().stream()
                .filter(one -> one.getFirstSlot() == copy.state().nextSlot())
                .findAny()
                .orElseThrow(
                        () -> new Unavailable(ErrorReason.WRONG_PARTITION, "the topology does not show a split yet"))
                .getPartition();
        BackupEnd end;
        try (var stream =
                new PartitionStream(table.client(), table.request(partition).build())) {
            end = receiveSnapshot(stream);
        }
        var next = copy.state().afterCopy(partition, end);
        long keys = writeSnapshot((key, reason) -> {});
        snapshot.clear();
        copy.commit(next.plusRows(keys));
        return end.getNewestTurn();
    }

    void copyOutdatedKeys() throws IOException {
        var keys = redis.outdatedKeys(OUTDATED_KEYS_PER_PASS);
        if (keys.isEmpty()) {
            return;
        }
        var owners = new SlotMap(table.partitions().stream()
                .collect(Collectors.toMap(
                        Partition::getPartition, one -> new SlotRange(one.getFirstSlot(), one.getLastSlot()))));
        var rejected = new HashMap<ByteString, String>();
        for (var some : Lists.partition(keys, KEYS_READ_AT_ONCE)) {
            var streams = some.stream()
                    .map(key -> new PartitionStream(
                            table.client(),
                            table.request(owners.partitionOf(key.toByteArray()))
                                    .setKey(key)
                                    .build()))
                    .toList();
            try {
                for (int i = 0; i < some.size(); i++) {
                    copyKey(some.get(i), streams.get(i), i > 0, rejected);
                }
            } finally {
                streams.forEach(PartitionStream::close);
            }
        }
        redis.flush().forEach(rejected::putIfAbsent);
        if (!rejected.isEmpty()) {
            var first = rejected.entrySet().iterator().next();
            throw new TransferFailure(copy.address + " cannot store the key '" + ByteText.QUOTED.write(first.getKey())
                    + "' (" + first.getValue() + "). Use a newer server, or delete or change the key in the table;"
                    + " --resume continues from here");
        }
    }

    /** @param hasWaited whether the stream was opened before other keys were copied, so that it may have expired */
    private void copyKey(ByteString key, PartitionStream stream, boolean hasWaited, Map<ByteString, String> rejected)
            throws IOException {
        BackupEnd end;
        try {
            end = receiveSnapshot(stream);
        } catch (AittaException e) {
            if (hasWaited && e.reason() == ErrorReason.SCAN_EXPIRED) {
                // The key stays outdated until a later pass.
                return;
            }
            throw e;
        }
        if (!new SlotRange(end.getFirstSlot(), end.getLastSlot()).contains(KeyHash.slotOf(key.toByteArray()))) {
            // A split has just moved the key to another partition. It stays outdated until a later pass.
            return;
        }
        if (RedisDatabase.isReserved(key)) {
            if (!snapshot.isEmpty()) {
                // Without --follow, the new name may be in a partition that has been copied already.
                throw new TransferFailure("the table has the key '" + key.toStringUtf8() + "', which the export needs"
                        + " for its own state in Redis; " + (copy.state().follows() ? "rename or delete" : "delete")
                        + " the key, and continue with --resume");
            }
        } else {
            // The old index is of an earlier time than the copy. If the key is a list, the copy has a new index.
            copy.lists.put(key, new ListIndex());
            if (snapshot.isEmpty()) {
                redis.add(RedisEdit.delete(key));
            }
            writeSnapshot(rejected::putIfAbsent);
        }
        copy.copiedAgain(key, end.getPosition().getIndex());
    }

    private BackupEnd receiveSnapshot(PartitionStream stream) throws IOException {
        if (progress.next(stream).getBegin().getTableEpoch() != copy.state().tableEpoch()) {
            throw table.replaced();
        }
        return snapshot.receive(() -> progress.next(stream));
    }

    /**
     * Writes the buffered snapshot to Redis, and returns the number of its keys. The last rows stay in the pending
     * batch, which the caller must apply.
     *
     * @param onRejected gets each key that Redis has rejected, with the reason
     */
    private long writeSnapshot(BiConsumer<ByteString, String> onRejected) throws IOException {
        var keys = new KeyReplacer(redis, onRejected);
        Pump.Sink<PartitionRows.Key> sink = (key, row) -> {
            try {
                keys.add(key, row);
            } catch (IOException e) {
                throw new UncheckedIOException(e);
            }
            return CompletableFuture.completedStage(true);
        };
        var pump = new Pump<PartitionRows.Key>(sink, Checkpoint.none(), failure -> false, totals -> {
            progress.canStopped();
            if (!copy.state().hasAllSlots()) {
                progress.listener.copied(copy.state().rows() + totals.rows(), progress.bytes() + totals.bytes());
            }
        });
        pump.run(snapshot);
        keys.finishKey();
        progress.addBytes(pump.totals().bytes());
        return pump.totals().rows();
    }

    private void keepIndex(ByteString key, ListIndex index) {
        if (copy.state().hasAllSlots() || index.size() > SHORT_LIST_ITEMS) {
            copy.lists.put(key, index);
        }
    }

    @Override
    public void close() throws IOException {
        snapshot.close();
    }
}
