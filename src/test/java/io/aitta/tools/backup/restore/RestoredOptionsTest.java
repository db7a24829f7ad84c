package io.aitta.tools.backup.restore;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.proto.v1.CreateTableRequest;
import io.aitta.proto.v1.PipelineOrder;
import io.aitta.proto.v1.ReadConsistency;
import io.aitta.proto.v1.RedisMode;
import io.aitta.proto.v1.TableOptions;
import io.aitta.tools.backup.BackupCreator;
import io.aitta.tools.backup.BackupFixture;
import io.aitta.tools.backup.BackupRepository;
import io.aitta.tools.backup.Manifest;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** A restored table has the options that it had at the backup. */
@Timeout(60)
class RestoredOptionsTest extends BackupFixture {
    private static final TableOptions UNUSUAL = TableOptions.newBuilder()
            .setDefaultTimeToLiveMillis(3_600_000)
            .setDefaultReadConsistency(ReadConsistency.READ_CONSISTENCY_SESSION)
            .setMaxValueBytes(1_000)
            .setKeyspaceEvents("Ex")
            .setRedisMode(RedisMode.REDIS_MODE_STANDALONE)
            .setPipelineOrder(PipelineOrder.PIPELINE_ORDER_PARTITION)
            .setPreviousValues(true)
            .build();

    @TempDir
    private Path root;

    private List<String> warnings = List.of();

    @Test
    void aNewTableGetsEveryOption() throws IOException {
        var all = UNUSUAL.toBuilder().setOrderedIndex(true).build();
        assertThat(all.getAllFields())
                .as("a new option needs a value in this test")
                .containsOnlyKeys(TableOptions.getDescriptor().getFields());
        aitta.client()
                .admin()
                .createTable(CreateTableRequest.newBuilder()
                        .setName("t")
                        .setSinglePartition(true)
                        .setOptions(all)
                        .build());
        backUp();
        dropTable("t");

        assertThat(restoredOptions()).isEqualTo(all);
    }

    @Test
    void anExistingTableLosesLaterOptionsExceptItsRedisMode() throws IOException {
        createTable("t", 1);
        backUp();
        alterTable("t", UNUSUAL.toBuilder());

        assertThat(restoredOptions())
                .isEqualTo(TableOptions.newBuilder()
                        .setDefaultTimeToLiveMillis(0)
                        .setDefaultReadConsistency(ReadConsistency.READ_CONSISTENCY_STRONG)
                        .setMaxValueBytes(0)
                        .setKeyspaceEvents("")
                        .setRedisMode(RedisMode.REDIS_MODE_STANDALONE)
                        .setOrderedIndex(false)
                        .setPreviousValues(false)
                        .build());
        assertThat(warnings)
                .first()
                .asString()
                .contains("table 't'", "keyspace_events was 'Ex'")
                .doesNotContain("redis_mode");
    }

    @Test
    void aWarningNamesEachIndexAndAliasThatTheBackupLacks() throws IOException {
        createSinglePartition();
        var table = aitta.client().table("t");
        table.execute("FT.CREATE", "kept", "SCHEMA", "f", "TAG").await();
        backUp();
        table.execute("FT.CREATE", "products", "SCHEMA", "f", "TEXT").await();
        table.execute("FT.ALIASADD", "shop", "kept").await();

        restoredOptions();
        assertThat(warnings)
                .filteredOn(warning -> warning.contains("search"))
                .satisfiesExactly(
                        index -> assertThat(index).contains("table 't' loses its search index 'products'"),
                        alias -> assertThat(alias).contains("table 't' loses its search alias 'shop'"));
    }

    @Test
    void aRedisClusterStaysOneIfItsBackupIsNotSharded() throws IOException {
        createSinglePartition();
        backUp();
        dropTable("t");
        createTable("t", 2);

        assertThat(restoredOptions().getRedisMode()).isEqualTo(RedisMode.REDIS_MODE_CLUSTER);
        assertThat(warnings).anyMatch(warning -> warning.contains("no longer splits by itself"));
    }

    private static void createSinglePartition() {
        aitta.client()
                .admin()
                .createTable(CreateTableRequest.newBuilder()
                        .setName("t")
                        .setSinglePartition(true)
                        .build());
    }

    @Test
    void aBackupHasNoPipelineOrderUnlessItWasSet() throws IOException {
        createTable("t", 1);
        backUp();
        dropTable("t");

        assertThat(restoredOptions().hasPipelineOrder()).isFalse();
    }

    private void backUp() throws IOException {
        new BackupCreator(BackupRepository.in(root), source, Manifest.Scope.CLUSTER, now -> {}, trouble -> {}).run();
    }

    private TableOptions restoredOptions() throws IOException {
        warnings = new Restore(BackupRepository.in(root), target, Restore.Options.DEFAULT, now -> {})
                .run()
                .warnings();
        return target.table("t").orElseThrow().getOptions();
    }
}
