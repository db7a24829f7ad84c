package io.aitta.tools.backup;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.redis.port.RespClient;
import io.aitta.tools.backup.restore.Restore;
import io.aitta.tools.transfer.IndexDefinitions;
import java.io.IOException;
import java.nio.file.Path;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.OptionalLong;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Backups have the definitions of search indexes, and a restored table builds them again. */
class IndexBackupTest extends BackupFixture {

    @TempDir
    Path root;

    @TempDir
    Path temporary;

    private static Object call(String table, String line) {
        try (var redis = new RespClient(aitta.redisAddress())) {
            redis.call("SELECT", table);
            return redis.call(line.split(" "));
        }
    }

    private void restore(String table, String as, OptionalInt number) throws IOException {
        var options = new Restore.Options(
                new Manifest.Scope(Optional.of(table), true),
                Optional.of(as),
                number,
                OptionalLong.empty(),
                OptionalLong.empty(),
                OptionalInt.empty(),
                true,
                temporary,
                false);
        new Restore(BackupRepository.in(root), target, options, state -> {}).run();
    }

    @Test
    void aRestoreHasTheIndexesOfTheFullOrIncrementalBackup() throws IOException {
        var books = createTable("indexed-books", 1);
        call("indexed-books", "FT.CREATE first PREFIX 1 \u00ff SCHEMA t TAG");
        call("indexed-books", "HSET \u00ff1 t x");
        schedule(root);
        var ofFull = IndexDefinitions.read(books);
        call("indexed-books", "FT.ALTER first SCHEMA ADD n NUMERIC");
        call("indexed-books", "FT.ALIASADD alias first");
        call("indexed-books", "HSET \u00ff2 n 2");
        schedule(root);
        var ofIncrement = IndexDefinitions.read(books);

        restore("indexed-books", "indexed-books", OptionalInt.of(1));
        assertThat(IndexDefinitions.read(books)).isEqualTo(ofFull);
        assertThat(call("indexed-books", "FT.SEARCH first * NOCONTENT").toString())
                .isEqualTo("[1, \u00ff1]");

        restore("indexed-books", "indexed-copy", OptionalInt.empty());
        assertThat(IndexDefinitions.read(aitta.client().table("indexed-copy"))).isEqualTo(ofIncrement);
        assertThat(call("indexed-copy", "FT.SEARCH alias -@t:{x} NOCONTENT").toString())
                .isEqualTo("[1, \u00ff2]");

        createTable("indexed-split", 2);
        restore("indexed-books", "indexed-split", OptionalInt.empty());
        assertThat(IndexDefinitions.read(aitta.client().table("indexed-split"))).isEqualTo(ofIncrement);
    }
}
