package io.aitta.backup.restore;

import io.aitta.backup.BackupException;
import io.aitta.backup.Manifest.TableBackup;
import io.aitta.proto.v1.StoredScript;
import io.aitta.proto.v1.Table;
import io.aitta.proto.v1.User;
import io.aitta.transfer.Row;
import java.time.Instant;
import java.util.List;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.concurrent.CompletionStage;
import java.util.function.BiConsumer;
import java.util.function.Supplier;

/**
 * The paused table of a {@link Merge}, as the target of its restore. Where a restore would flush the table, the table is
 * replaced. The cluster carries the options and learners over, so those in the backup are not applied.
 */
final class MergeTarget implements RestoreTarget {
    private final Supplier<RestoreTarget> replace;
    private volatile RestoreTarget current;

    /** @param replace replaces the table, and returns the target for the new one */
    MergeTarget(RestoreTarget paused, Supplier<RestoreTarget> replace) {
        this.current = paused;
        this.replace = replace;
    }

    @Override
    public void flush(String table) {
        current = replace.get();
    }

    @Override
    public void create(String name, TableBackup like, int partitions, int replicas) {
        throw new BackupException("table '" + name + "' was dropped during its merge");
    }

    @Override
    public void alter(String name, TableBackup like) {}

    @Override
    public void setLearners(String table, String zone, int count) {}

    @Override
    public Optional<Table> table(String name) {
        return current.table(name);
    }

    @Override
    public List<String> tables() {
        return current.tables();
    }

    @Override
    public boolean isEmpty(String table) {
        return current.isEmpty(table);
    }

    @Override
    public void read(String table, BiConsumer<Row, OptionalLong> receiver) {
        current.read(table, receiver);
    }

    @Override
    public List<String> users() {
        return current.users();
    }

    @Override
    public Instant now() {
        return current.now();
    }

    @Override
    public int nodes() {
        return current.nodes();
    }

    @Override
    public void checkWrite(String table, int keyBytes, int valueBytes) {
        current.checkWrite(table, keyBytes, valueBytes);
    }

    @Override
    public CompletionStage<Boolean> write(String table, Row row, OptionalLong expiresAtMillis) {
        return current.write(table, row, expiresAtMillis);
    }

    @Override
    public void createIndexes(String table, List<List<String>> commands) {
        current.createIndexes(table, commands);
    }

    @Override
    public void storeScript(StoredScript script) {
        current.storeScript(script);
    }

    @Override
    public boolean isOrWas(String clusterId) {
        return current.isOrWas(clusterId);
    }

    @Override
    public String clusterId() {
        return current.clusterId();
    }

    @Override
    public void createUser(User user) {
        current.createUser(user);
    }
}
