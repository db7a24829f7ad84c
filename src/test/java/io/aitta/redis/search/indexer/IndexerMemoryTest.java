package io.aitta.redis.search.indexer;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.aitta.common.HeapPool;
import io.aitta.proto.record.v1.Change;
import io.aitta.redis.search.indexer.SimulatedFiles.MapDocuments;
import java.util.List;
import java.util.Random;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;

/** The heap of a node's indexers is bounded, however many indexes, keys and tables there are. */
class IndexerMemoryTest {

    private final SimulatedLog log = new SimulatedLog(new Random(1));
    private final HeapPool documents = new HeapPool(1_000);
    private final HeapPool pending = new HeapPool(10_000);
    private final HeapPool definitions = new HeapPool(100_000);
    private long mostPending;
    private int noted;

    private Indexer<MapDocuments> newIndexer() {
        var files = new SimulatedFiles(new Random(1), IndexerSimulation.Bug.NONE);
        return new Indexer<>(files, documents, pending, definitions, () -> 0) {
            @Override
            void note(long entry, Change change) {
                super.note(entry, change);
                noted++;
                mostPending = Math.max(mostPending, pending.usedBytes());
            }
        };
    }

    private void catchUp(Indexer<?> indexer) {
        for (int steps = 0; indexer.step(log.viewAt(log.lastIndex(), true), List.of()) == Indexer.Next.NOW; steps++) {
            assertThat(steps).isLessThan(1000);
        }
    }

    private static String words(int count) {
        return IntStream.range(0, count).mapToObj(i -> "w" + i).collect(Collectors.joining(" "));
    }

    @Test
    void anEntryWithManyKeysOfManyIndexesIsFollowedInParts() {
        IntStream.range(0, 20).forEach(i -> log.write("ft.create i" + i + " SCHEMA f TAG"));
        var indexer = newIndexer();
        catchUp(indexer);
        log.write("mset " + words(1000));
        catchUp(indexer);
        assertThat(noted).isEqualTo(500);
        assertThat(mostPending).isLessThan(3 * pending.limitBytes());
    }

    @Test
    void manyBusyReplicasDoNotEachKeepAnIndexOpen() {
        log.write("ft.create i SCHEMA f TAG");
        log.write("hset k f v");
        IntStream.range(0, 50).forEach(replica -> catchUp(newIndexer()));
        assertThat(documents.usedBytes()).isBetween(documents.limitBytes(), 2 * documents.limitBytes());
    }

    @Test
    void definitionsThatExceedTheirMemoryFailTheIndexerUntilTheyAreDropped() {
        log.write("ft.create small SCHEMA f TAG");
        log.write("ft.create large STOPWORDS 1000 " + words(1000) + " SCHEMA f TAG");
        catchUp(newIndexer());
        var second = newIndexer();
        assertThatThrownBy(() -> catchUp(second)).hasMessageContaining("drop indexes");
        second.discard();
        log.write("ft.dropindex large");
        catchUp(newIndexer());
    }
}
