package io.aitta.redis.search.schema;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.kv.MemoryRedis;
import io.aitta.kv.rows.IndexRows;
import io.aitta.proto.record.v1.StoredIndex;
import java.util.List;
import org.junit.jupiter.api.Test;

/** The stored total size of the definitions must not drift, or a table would reject indexes after many changes. */
class DefinitionSizeTest {
    private final MemoryRedis redis = new MemoryRedis();

    @Test
    void theStoredTotalIsThatOfTheDefinitionsAfterEveryKindOfChange() {
        for (String command : List.of(
                "ft.create a SCHEMA t TAG",
                "ft.create longer SCHEMA t TEXT",
                "ft.alter a SCHEMA ADD n NUMERIC",
                "ft.aliasadd x a",
                "ft.aliasadd y a",
                "ft.aliasupdate x longer",
                "ft.aliasdel y",
                "ft.dropindex x",
                "ft.dropindex a")) {
            assertThat(redis.call(command)).as(command).isEqualTo("OK");
            long[] expected = {0};
            IndexCommands.forEachDefinition(
                    redis.state,
                    words -> expected[0] += 256
                            + words.stream().mapToLong(word -> word.size() + 2).sum());
            var total = IndexRows.get(redis.state, IndexRows.TOTAL).map(StoredIndex::getTotalBytes);
            assertThat(total.orElse(0L)).as(command).isEqualTo(expected[0]);
        }
        assertThat(IndexRows.get(redis.state, IndexRows.TOTAL)).isEmpty();
    }
}
