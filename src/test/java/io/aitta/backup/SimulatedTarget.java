package io.aitta.backup;

import com.google.protobuf.ByteString;
import io.aitta.backup.Manifest.TableBackup;
import io.aitta.backup.restore.RestoreTarget;
import io.aitta.client.AittaException;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.StoredScript;
import io.aitta.proto.v1.Table;
import io.aitta.proto.v1.User;
import io.aitta.transfer.Row;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.TimeUnit;
import java.util.function.BiConsumer;

/** A cluster in memory, into which strings are restored. */
final class SimulatedTarget implements RestoreTarget {
    static final String REJECTION = "the simulated target rejects this write";

    /** By table, all keys with their values. */
    final Map<String, Map<String, String>> content = new TreeMap<>();

    /** Whether the next write is acknowledged, but lost. */
    boolean losesWrite;

    /** The number of writes that were sent. */
    long writes;

    /** The number of the write that is rejected, from 0. The rejection is late, so later writes overtake it. */
    long rejectedWrite = -1;

    @Override
    public Optional<Table> table(String name) {
        return Optional.of(Table.newBuilder()
                        .setName(name)
                        .setPartitions(SimulatedNode.MAX_PARTITIONS)
                        .setReplicas(1)
                        .build())
                .filter(table -> content.containsKey(name));
    }

    @Override
    public List<String> tables() {
        return List.copyOf(content.keySet());
    }

    @Override
    public boolean isEmpty(String table) {
        return content.get(table).isEmpty();
    }

    @Override
    public void read(String table, BiConsumer<Row, OptionalLong> receiver) {
        content.get(table)
                .forEach((key, value) -> receiver.accept(
                        new Row(ByteString.copyFromUtf8(key), ByteString.copyFromUtf8(value), OptionalLong.empty()),
                        OptionalLong.empty()));
    }

    @Override
    public List<String> users() {
        return List.of();
    }

    @Override
    public Instant now() {
        return Instant.EPOCH;
    }

    @Override
    public int nodes() {
        return 1;
    }

    @Override
    public void create(String name, TableBackup like, int partitions, int replicas) {
        content.put(name, new TreeMap<>());
    }

    @Override
    public void alter(String name, TableBackup like) {}

    @Override
    public void checkWrite(String table, int keyBytes, int valueBytes) {}

    @Override
    public void flush(String table) {
        content.get(table).clear();
    }

    @Override
    public CompletionStage<Boolean> write(String table, Row row, OptionalLong expiresAtMillis) {
        if (writes++ == rejectedWrite) {
            return CompletableFuture.supplyAsync(
                    () -> {
                        throw new AittaException.Rejected(
                                AittaException.Rejected.Kind.BAD_INPUT, ErrorReason.VALUE_TOO_LARGE, REJECTION);
                    },
                    CompletableFuture.delayedExecutor(20, TimeUnit.MILLISECONDS));
        }
        if (!losesWrite) {
            content.get(table).put(row.key().toStringUtf8(), row.value().toStringUtf8());
        }
        losesWrite = false;
        return CompletableFuture.completedStage(true);
    }

    @Override
    public void createIndexes(String table, List<List<String>> commands) {
        throw new AssertionError("the simulated tables have no indexes");
    }

    @Override
    public void setLearners(String table, String zone, int count) {}

    @Override
    public void storeScript(StoredScript script) {}

    @Override
    public boolean isOrWas(String clusterId) {
        return false;
    }

    @Override
    public String clusterId() {
        return "target";
    }

    @Override
    public void createUser(User user) {}
}
