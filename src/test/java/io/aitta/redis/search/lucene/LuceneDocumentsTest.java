package io.aitta.redis.search.lucene;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import com.sun.management.ThreadMXBean;
import io.aitta.Await;
import io.aitta.kv.MemoryRedis;
import io.aitta.kv.rows.KeySpan;
import io.aitta.kv.rows.RowReader;
import io.aitta.proto.record.v1.ApplyStateRecord;
import io.aitta.redis.commands.Arguments;
import io.aitta.redis.search.MemoryIndex;
import io.aitta.redis.search.indexer.BuildPosition;
import io.aitta.redis.search.indexer.Checkpoint;
import io.aitta.redis.search.indexer.Definition;
import io.aitta.redis.search.indexer.ReplicaView;
import io.aitta.redis.search.query.Searches;
import io.aitta.redis.search.schema.Schema;
import io.aitta.redis.search.schema.SchemaParser;
import io.aitta.storage.rocksdb.ReplicaStore.Page;
import java.io.IOException;
import java.lang.management.ManagementFactory;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Optional;
import java.util.Random;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

class LuceneDocumentsTest implements ReplicaView {

    private static final Definition INDEX = new Definition(
            7, bytes("i"), SchemaParser.parse("SCHEMA t TEXT v VECTOR FLAT 6 TYPE INT8 DIM 2 DISTANCE_METRIC L2"));

    private final MemoryRedis redis = new MemoryRedis();

    private final IndexingMemory memory = new IndexingMemory(1 << 20, 1 << 20, 64 << 20);

    @TempDir
    Path directory;

    private static ByteString bytes(String text) {
        return ByteString.copyFromUtf8(text);
    }

    private LuceneFiles files() {
        return new LuceneFiles(directory, memory);
    }

    private LuceneDocuments committed(String... keys) {
        var documents = files().documentsOf(INDEX);
        documents.recover();
        for (String key : keys) {
            redis.call("hset " + key + " t word v xy");
            documents.update(bytes(key), this);
        }
        documents.commit(BuildPosition.DONE);
        return documents;
    }

    private static int count(LuceneDocuments documents) throws IOException {
        documents.refresh();
        var reader = documents.acquireReader();
        int count = reader.numDocs();
        reader.decRef();
        documents.close();
        return count;
    }

    @Test
    void aReopenedIndexHasOnlyWhatWasCommitted() throws IOException {
        var documents = committed("a", "b", "c");
        documents.delete(new KeySpan(bytes("a"), bytes("c")));
        assertThat(count(documents)).isEqualTo(1);

        var reopened = files().documentsOf(INDEX);
        assertThat(reopened.recover()).contains(BuildPosition.DONE);
        assertThat(count(reopened)).isEqualTo(3);
    }

    @Test
    void aFlippedByteInAnyFileMakesTheIndexStartEmpty() throws IOException {
        for (int number = 0; ; number++) {
            committed("a", "b").close();
            List<Path> paths;
            try (var listed = Files.list(directory.resolve("7"))) {
                paths = listed.sorted().toList();
            }
            if (number == paths.size()) {
                assertThat(number).as("files").isGreaterThan(2);
                return;
            }
            flipMiddleByte(paths.get(number));
            var reopened = files().documentsOf(INDEX);
            assertThat(reopened.recover()).as("%s", paths.get(number)).isEmpty();
            assertThat(count(reopened)).isZero();
        }
    }

    @Test
    void aCorruptCheckpointCountsAsMissing() throws IOException {
        files().writeCheckpoint(new Checkpoint(1, 2, 3));
        assertThat(files().readCheckpoint()).contains(new Checkpoint(1, 2, 3));
        flipMiddleByte(directory.resolve("checkpoint"));
        assertThat(files().readCheckpoint()).isEmpty();
    }

    /** An index whose fields all have the same path and type. The key {@code k} gets an array as its member v. */
    private LuceneDocuments ofArray(int fields, String path, String type, String element, int elements) {
        String array = String.join(",", Collections.nCopies(elements, element));
        assertThat(redis.call("json.set", "k", "$", "{\"v\":[" + array + "]}")).hasToString("OK");
        var schema = new StringBuilder("ON JSON SCHEMA");
        for (int i = 0; i < fields; i++) {
            schema.append(" " + path + " AS f" + i + " " + type);
        }
        return files().documentsOf(new Definition(8, bytes("j"), SchemaParser.parse(schema.toString())));
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
            1024 | 1    | VECTOR FLAT 6 TYPE INT8 DIM 32768 DISTANCE_METRIC L2 | 1 | 32768 | 1048576 elements
            1024 | 1    | NUMERIC         | 1       | 100000 | 100000 indexed values
            1    | 5000 | NUMERIC         | 1       | 100000 | 100000 indexed values
            1    | 5000 | NUMERIC         | null    | 100000 | too large for the paths
            1024 | 1    | TAG             | ""      | 100000 | 100000 indexed values
            1024 | 1    | TAG SEPARATOR , | ",,,,," | 10000  | 100000 indexed values
            1024 | 1    | TEXT            | ""      | 100000 | 100000 indexed values
            1024 | 1    | GEO             | "1,1"   | 10000  | 100000 indexed values
            """)
    void aValueThatIsSelectedManyTimesIsAnIndexingFailureBeforeItFillsTheHeap(
            int fields, int branches, String type, String element, int elements, String error) throws IOException {
        String path = "$[" + String.join(",", Collections.nCopies(branches, "'v'")) + "]";
        var documents = ofArray(fields, path, type, element, elements);
        var threads = (ThreadMXBean) ManagementFactory.getThreadMXBean();
        long before = threads.getCurrentThreadAllocatedBytes();
        documents.update(bytes("k"), this);
        assertThat(threads.getCurrentThreadAllocatedBytes() - before)
                .as("allocated bytes, including garbage")
                .isLessThan(256 << 20);
        assertThat(documents.state().getError()).contains(error);
        assertThat(documents.state().getInvalidKeysList()).containsExactly(bytes("k"));
        assertThat(count(documents)).isZero();
    }

    @Test
    void aValidDocumentThatTheHeapCannotHoldIsAnErrorAndIsNotSkipped() throws IOException {
        var documents = ofArray(40, "$.v", "TEXT", '"' + "word ".repeat(20_000) + '"', 1);
        assertThatThrownBy(() -> documents.update(bytes("k"), this))
                .hasMessageContaining("the key 'k' needs more than 64 MiB of heap; delete the key");
        redis.call("del k");
        documents.update(bytes("k"), this);
        assertThat(count(documents)).isZero();
    }

    @Test
    void onlyLargeDocumentsWaitForEachOther() throws Exception {
        var documents = ofArray(1, "$.v", "NUMERIC", "1", 10_000);
        var large = new Thread(() -> documents.update(bytes("k"), this));
        try (var other = memory.claimFor(bytes("other"))) {
            other.accept(2 << 20);
            assertThat(count(committed("small"))).isEqualTo(1);
            large.start();
            Await.until("the large document waits", () -> large.getState() == Thread.State.WAITING);
        }
        large.join();
        assertThat(count(documents)).isEqualTo(1);
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void aMergeOfALargeGraphWaitsForAPermitOrForTheIndexToClose(boolean closes) {
        var schema = SchemaParser.parse("SCHEMA v VECTOR HNSW 8 TYPE INT8 DIM 3 DISTANCE_METRIC L2 M 512");
        var documents = files().documentsOf(new Definition(9, bytes("g"), schema));
        memory.graphMerges.drainPermits();
        for (int i = 101; i <= 300; i++) {
            redis.call("hset k" + i + " v " + i);
            documents.update(bytes("k" + i), this);
            if (i % 20 == 0) {
                documents.refresh();
            }
        }
        Await.until("the merge waits", memory.graphMerges::hasQueuedThreads);
        if (closes) {
            documents.close();
        }
        memory.graphMerges.release();
        Await.until("the merge has ended", () -> !documents.isMerging());
        documents.close();
        assertThat(memory.graphMerges.availablePermits()).isEqualTo(1);
    }

    private static final Schema GRAPH =
            SchemaParser.parse("SCHEMA n NUMERIC t TEXT v VECTOR HNSW 6 TYPE INT8 DIM 8 DISTANCE_METRIC L2");

    private LuceneDocuments withGraph() {
        return files().documentsOf(new Definition(9, bytes("g"), GRAPH));
    }

    private void write(LuceneDocuments documents, String command) {
        redis.call(command);
        documents.update(bytes(command.split(" ", -1)[1]), this);
    }

    /** The keys of the hits, and whatever the options add. */
    private List<String> search(LuceneDocuments documents, String query, String options) throws IOException {
        documents.refresh();
        var reader = documents.acquireReader();
        var words = Stream.concat(Stream.of("ft.search", "g", query, "NOCONTENT"), Stream.of(options.split(" ")));
        var reply = new Searches(1 << 20, () -> 0)
                .run(
                        new Arguments(
                                "ft.search",
                                words.map(LuceneDocumentsTest::bytes).toList()),
                        MemoryIndex.view("g", GRAPH, reader, redis),
                        false,
                        MemoryIndex.ampleBudget(),
                        "table",
                        () -> () -> {});
        reader.decRef();
        return reply.getElementsList().stream()
                .skip(1)
                .map(part -> part.getText().toStringUtf8())
                .toList();
    }

    @ParameterizedTest
    @ValueSource(strings = {"hincrby k0 views 1", "hincrby k0 n 1", "copy k0"})
    void aRepeatedVectorHidesNoOther(String change) throws IOException {
        var documents = withGraph();
        var random = new Random(3);
        var vectors = new ArrayList<String>();
        for (int i = 0; i < 200; i++) {
            vectors.add(new String(random.ints(8, 'a', 'z').toArray(), 0, 8));
            write(documents, "hset k" + i + " v " + vectors.get(i));
            write(documents, change.startsWith("copy") ? "hset c" + i + " v " + vectors.get(0) : change);
        }
        int equal = change.startsWith("copy") ? 10 : 1;
        String first = "DIALECT 2 PARAMS 2 q " + vectors.get(0);
        var nearest = search(documents, "*=>[KNN " + equal + " @v $q]", first);
        assertThat(search(documents, "@v:[VECTOR_RANGE 0 $q]", first))
                .hasSize(equal)
                .isEqualTo(nearest);
        int found = 0;
        for (int i = 0; i < vectors.size(); i++) {
            found += search(documents, "*=>[KNN 10 @v $q]", "DIALECT 2 PARAMS 2 q " + vectors.get(i))
                            .contains("k" + i)
                    ? 1
                    : 0;
        }
        documents.close();
        assertThat(found).isGreaterThan(197);
    }

    @Test
    void anUnchangedDocumentIsNotIndexedAgainButMovesInTheOrderOfWrites() throws IOException {
        var documents = withGraph();
        write(documents, "hset a n 1");
        write(documents, "hset b n 1");
        write(documents, "hincrby a views 1");
        assertThat(search(documents, "*", "DIALECT 2")).containsExactly("b", "a");
        var reader = documents.acquireReader();
        assertThat(reader.maxDoc()).isEqualTo(2);
        reader.decRef();
        documents.close();
    }

    @Test
    void theNewestVersionOfEachKeyIsVisibleAndCommitted() throws IOException {
        var documents = withGraph();
        var random = new Random(1);
        for (int step = 1; step <= 300; step++) {
            String key = "k" + random.nextInt(3);
            switch (random.nextInt(8)) {
                case 0 -> write(documents, "del " + key);
                case 1 -> {
                    redis.call("del " + key);
                    documents.delete(KeySpan.ofPrefix(bytes(key)));
                }
                case 2 -> {
                    redis.call("pexpire " + key + " 1");
                    documents.updateExpiry(bytes(key), this);
                }
                default -> write(documents, "hset " + key + " n " + random.nextInt(2));
            }
            if (step % 150 == 0) {
                documents.commit(BuildPosition.DONE);
                documents.close();
            }
            if (step % 15 == 0) {
                redis.nowMillis += 2;
                var expected =
                        Stream.of("k0", "k1", "k2").filter(each -> "1".equals(redis.call("hget " + each + " n")));
                assertThat(search(documents, "@n:[1 1]", "DIALECT 2"))
                        .as("step %d", step)
                        .containsExactlyInAnyOrderElementsOf(expected.toList());
            }
        }
        documents.close();
    }

    @Test
    void deletedDocumentsCountNeitherInScoresNorInTheSize() throws IOException {
        var documents = withGraph();
        write(documents, "hset a t oat");
        write(documents, "hset b t rye");
        var before = search(documents, "oat", "WITHSCORES");
        write(documents, "hset b t oat,oat,oat");
        write(documents, "hset c t rye");
        write(documents, "del b");
        assertThat(documents.count()).isEqualTo(2);
        assertThat(search(documents, "oat", "WITHSCORES")).isEqualTo(before);
        documents.close();
    }

    @Test
    void longKeysWithExpiredFieldsAreListedInPortions() {
        redis.table.setMaxKeyBytes(8192);
        var documents = committed();
        for (int i = 0; i < 100; i++) {
            String key = "k".repeat(8000) + i;
            redis.call("hset " + key + " t word v xy");
            write(documents, "hpexpire " + key + " 1000 fields 1 t");
        }
        redis.nowMillis += 2000;
        documents.refresh();
        var first = documents.staleKeys(redis.nowMillis);
        assertThat(first.size()).isBetween(50, 70);

        first.forEach(key -> documents.update(key, this));
        documents.refresh();
        assertThat(documents.staleKeys(redis.nowMillis).size()).isEqualTo(100 - first.size());
        documents.close();
    }

    private static void flipMiddleByte(Path file) throws IOException {
        byte[] content = Files.readAllBytes(file);
        content[content.length / 2] ^= 1;
        Files.write(file, content);
    }

    @Override
    public ApplyStateRecord applied() {
        return redis.state.applied.build();
    }

    @Override
    public RowReader rows() {
        return redis.state;
    }

    @Override
    public long nowMillis() {
        return redis.nowMillis;
    }

    @Override
    public Optional<Page> logAfter(long index) {
        throw new AssertionError("documents do not read the log");
    }

    @Override
    public boolean hasDiskSpace() {
        return true;
    }
}
