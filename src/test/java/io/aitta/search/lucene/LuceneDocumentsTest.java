package io.aitta.search.lucene;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.aitta.kv.MemoryRedis;
import io.aitta.kv.indexes.SchemaParser;
import io.aitta.kv.rows.KeySpan;
import io.aitta.kv.rows.RowReader;
import io.aitta.proto.record.v1.ApplyStateRecord;
import io.aitta.search.indexer.BuildPosition;
import io.aitta.search.indexer.Checkpoint;
import io.aitta.search.indexer.Definition;
import io.aitta.search.indexer.ReplicaView;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class LuceneDocumentsTest implements ReplicaView {

    private static final Definition INDEX = new Definition(
            7, bytes("i"), SchemaParser.parse("SCHEMA t TEXT v VECTOR FLAT 6 TYPE INT8 DIM 2 DISTANCE_METRIC L2"));

    private final MemoryRedis redis = new MemoryRedis();

    @TempDir
    Path directory;

    private static ByteString bytes(String text) {
        return ByteString.copyFromUtf8(text);
    }

    private LuceneFiles files() {
        return new LuceneFiles(directory, 1 << 20);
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
