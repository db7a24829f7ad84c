package io.aitta.redis.search.indexer;

import com.google.protobuf.ByteString;
import io.aitta.common.SlotRange;
import io.aitta.kv.Queries;
import io.aitta.kv.rows.KeySpan;
import io.aitta.kv.space.KeySpace;
import io.aitta.kv.space.MeteredRows;
import io.aitta.kv.space.TimeLimit;
import io.aitta.kv.space.WorkMemory;
import io.aitta.redis.search.fields.DocumentMapper;
import io.aitta.redis.search.indexer.IndexerSimulation.Bug;
import io.aitta.redis.search.schema.DocumentReader;
import io.aitta.redis.search.schema.Schema;
import io.aitta.redis.search.schema.Source;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Random;
import java.util.Set;

/** Index files in memory. Any operation may be the one at which the power fails. */
final class SimulatedFiles implements IndexFiles<SimulatedFiles.MapDocuments> {

    static final class PowerCut extends RuntimeException {
        private static final long serialVersionUID = 1L;
    }

    record Document(String values, long staleMillis, long expiresMillis) {}

    private record Commit(Map<ByteString, Document> documents, BuildPosition position, boolean isCorrupt) {}

    private final Random random;
    private final Bug bug;
    private final Map<Long, Commit> commits = new HashMap<>();

    /** Deleted commits that a power cut may bring back, because their directory has not been synced. */
    private final Map<Long, Commit> undead = new HashMap<>();

    private Optional<Checkpoint> checkpoint = Optional.empty();

    /** One of this many operations fails; 0 for none. */
    int failureOdds;

    long updates;

    SimulatedFiles(Random random, Bug bug) {
        this.random = random;
        this.bug = bug;
    }

    private void mayFail() {
        if (failureOdds > 0 && random.nextInt(failureOdds) == 0) {
            throw new PowerCut();
        }
    }

    void cutPower() {
        if (random.nextBoolean()) {
            undead.forEach(commits::putIfAbsent);
        }
        undead.clear();
    }

    /** Makes a commit lose its documents, or the checkpoint unreadable. */
    void corrupt() {
        var ids = new ArrayList<>(commits.keySet());
        if (ids.isEmpty() || random.nextInt(4) == 0) {
            checkpoint = Optional.empty();
        } else {
            commits.compute(
                    ids.get(random.nextInt(ids.size())), (id, commit) -> new Commit(Map.of(), commit.position(), true));
        }
    }

    @Override
    public Optional<Checkpoint> readCheckpoint() {
        return checkpoint;
    }

    @Override
    public void writeCheckpoint(Checkpoint next) {
        mayFail();
        undead.clear();
        checkpoint = Optional.of(next);
        mayFail();
    }

    @Override
    public void deleteAll() {
        checkpoint = Optional.empty();
        mayFail();
        commits.clear();
        undead.clear();
    }

    @Override
    public void deleteAllBut(Set<Long> ids) {
        mayFail();
        List.copyOf(commits.keySet()).stream()
                .filter(id -> !ids.contains(id))
                .forEach(id -> undead.put(id, commits.remove(id)));
    }

    @Override
    public MapDocuments documentsOf(Definition definition) {
        return new MapDocuments(definition);
    }

    private static KeySpace keysOf(ReplicaView view) {
        var memory = new WorkMemory(Long.MAX_VALUE).claim();
        var rows = MeteredRows.ofRead(view.rows(), SlotRange.ALL, new TimeLimit(Long.MAX_VALUE, () -> 0), memory);
        return Queries.keys(rows, 0, 0);
    }

    /** The document that a key has in a view. */
    static Optional<Document> read(Schema schema, ByteString key, ReplicaView view) {
        var keys = keysOf(view);
        if (!(new DocumentReader(schema).read(keys, key, view.nowMillis(), bytes -> {})
                instanceof Source.Values values)) {
            return Optional.empty();
        }
        var texts = values.fields().stream()
                .map(field ->
                        field.definition().name() + "=" + field.texts().get(0).toStringUtf8())
                .toList();
        long expires = DocumentMapper.expiresAt(keys.get(key).orElseThrow());
        return Optional.of(new Document(texts.toString(), values.staleMillis(), expires));
    }

    final class MapDocuments implements Documents {
        private final Definition definition;

        /** Null while the index is closed. */
        private Map<ByteString, Document> written;

        Map<ByteString, Document> visible = Map.of();

        MapDocuments(Definition definition) {
            this.definition = definition;
        }

        private Map<ByteString, Document> open() {
            mayFail();
            if (written == null) {
                var commit = commits.get(definition.id());
                written = new HashMap<>(commit == null ? Map.of() : commit.documents());
            }
            return written;
        }

        @Override
        public Optional<BuildPosition> recover() {
            var commit = commits.get(definition.id());
            if (commit != null && commit.isCorrupt() && bug != Bug.TRUSTS_CORRUPT_FILES) {
                undead.put(definition.id(), commits.remove(definition.id()));
                return Optional.empty();
            }
            return Optional.ofNullable(commit).map(Commit::position);
        }

        @Override
        public void update(ByteString key, ReplicaView view) {
            updates++;
            open().compute(
                            key,
                            (same, old) -> read(definition.schema(), key, view).orElse(null));
        }

        @Override
        public void updateExpiry(ByteString key, ReplicaView view) {
            keysOf(view)
                    .get(key)
                    .ifPresent(row -> open().computeIfPresent(
                                    key,
                                    (same, old) -> new Document(
                                            old.values(), old.staleMillis(), DocumentMapper.expiresAt(row))));
        }

        @Override
        public void delete(KeySpan span) {
            open().keySet().removeIf(span::contains);
        }

        @Override
        public void refresh() {
            visible = Map.copyOf(open());
        }

        @Override
        public List<ByteString> staleKeys(long nowMillis) {
            return visible.keySet().stream()
                    .filter(key -> visible.get(key).staleMillis() <= nowMillis && bug != Bug.KEEPS_EXPIRED_FIELDS)
                    .sorted(ByteString.unsignedLexicographicalComparator())
                    .limit(2)
                    .toList();
        }

        @Override
        public void commit(BuildPosition position) {
            commits.put(definition.id(), new Commit(Map.copyOf(open()), position, false));
            mayFail();
        }

        @Override
        public long heapBytes() {
            return written == null ? 0 : 100 + written.size();
        }

        @Override
        public boolean isMerging() {
            return false;
        }

        @Override
        public void close() {
            written = null;
            visible = Map.of();
        }
    }
}
