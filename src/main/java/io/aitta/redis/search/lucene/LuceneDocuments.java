package io.aitta.redis.search.lucene;

import com.google.protobuf.ByteString;
import io.aitta.common.Invariant;
import io.aitta.common.SlotRange;
import io.aitta.kv.Queries;
import io.aitta.kv.rows.KeySpan;
import io.aitta.kv.space.KeySpace;
import io.aitta.kv.space.MeteredRows;
import io.aitta.kv.space.TimeLimit;
import io.aitta.kv.space.WorkMemory;
import io.aitta.platform.config.Directories;
import io.aitta.proto.record.v1.IndexCommit;
import io.aitta.redis.search.fields.DocumentMapper;
import io.aitta.redis.search.fields.Fields;
import io.aitta.redis.search.indexer.BuildPosition;
import io.aitta.redis.search.indexer.Definition;
import io.aitta.redis.search.indexer.Documents;
import io.aitta.redis.search.indexer.ReplicaView;
import io.aitta.redis.search.schema.Source;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import org.apache.lucene.document.LongField;
import org.apache.lucene.index.DirectoryReader;
import org.apache.lucene.index.DocValues;
import org.apache.lucene.index.ReaderUtil;
import org.apache.lucene.search.IndexSearcher;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** One search index in a directory of its own. Methods throw {@link UncheckedIOException} if the disk fails. */
public final class LuceneDocuments implements Documents {

    private static final Logger LOG = LoggerFactory.getLogger(LuceneDocuments.class);

    private static final int MAX_STALE_KEYS = 4096;
    /** Stale keys become pending keys, which have 8 MiB in a heap of 1 GiB. 4,096 of the longest keys have 32 MiB. */
    private static final int MAX_STALE_BYTES = 512 << 10;

    private static final int MAX_INVALID_KEYS = 16;

    /** The indexer has no deadline, and {@link IndexingMemory} counts the heap of a document. */
    private static final TimeLimit NO_TIME_LIMIT = new TimeLimit(Long.MAX_VALUE, () -> 0);

    private static final WorkMemory NO_MEMORY_LIMIT = new WorkMemory(Long.MAX_VALUE);

    private interface Action<T> {
        T on(OpenIndex index) throws IOException;
    }

    private interface Change {
        void on(RecentWrites writes) throws IOException;
    }

    private final Path path;
    private final Definition definition;
    private final IndexingMemory heap;

    /** What the next commit will record. */
    private IndexCommit state;

    /** What the last commit has recorded; null if there is none. */
    private @Nullable IndexCommit committed;

    private @Nullable OpenIndex open;
    private long diskBytes;

    LuceneDocuments(Path path, Definition definition, IndexingMemory heap) {
        this.path = path;
        this.definition = definition;
        this.heap = heap;
        state = Commits.initial(definition.name());
    }

    private <T> T with(Action<T> action) {
        try {
            if (open == null) {
                open = new OpenIndex(path, definition.schema(), heap);
            }
            return action.on(open);
        } catch (IOException e) {
            throw new UncheckedIOException("the search index in " + path + " failed: " + e, e);
        }
    }

    private void write(Change change) {
        with(index -> {
            change.on(index.writes);
            return index;
        });
    }

    @Override
    public Optional<BuildPosition> recover() {
        committed = null;
        if (Files.exists(path)) {
            try {
                committed = Commits.readVerified(path, definition.name()).orElse(null);
            } catch (IOException | RuntimeException | InternalError corrupt) {
                LOG.warn("The search index in {} cannot be used, and is built again: {}", path, corrupt.toString());
            }
        }
        if (committed == null) {
            Directories.delete(path);
        }
        state = committed == null ? Commits.initial(definition.name()) : committed;
        diskBytes = Commits.bytesIn(path);
        return Optional.ofNullable(committed)
                .map(commit -> new BuildPosition(commit.getBuildBucket(), commit.getBuildFrom()));
    }

    // ---- changes ------------------------------------------------------------------------------------------------

    /** Expired keys are indexed too, because a live import may extend their lives. Queries filter them out. */
    private static KeySpace keysOf(ReplicaView view, WorkMemory.Claim memory) {
        var rows = MeteredRows.ofRead(view.rows(), SlotRange.ALL, NO_TIME_LIMIT, memory);
        return Queries.keys(rows, view.applied().getRevision(), 0);
    }

    @Override
    public void update(ByteString key, ReplicaView view) {
        try (var memory = NO_MEMORY_LIMIT.claim();
                var claim = heap.claimFor(key)) {
            var keys = keysOf(view, memory);
            var source = with(index -> index.sources.read(keys, key, view.nowMillis(), claim));
            if (source instanceof Source.Values values) {
                var header = keys.get(key).orElseThrow();
                noteExpiry(DocumentMapper.expiresAt(header));
                write(writes -> writes.update(key, header, values, claim.bytes()));
            } else {
                Invariant.checkKind(source, source instanceof Source.Absent || source instanceof Source.Invalid);
                write(writes -> writes.delete(key));
            }
            forgetInvalid(KeySpan.ofKey(key));
            if (source instanceof Source.Invalid invalid) {
                noteInvalid(key, invalid.reason());
            }
        }
    }

    @Override
    public void updateExpiry(ByteString key, ReplicaView view) {
        try (var memory = NO_MEMORY_LIMIT.claim()) {
            // If the key is missing, its deletion follows in the log.
            keysOf(view, memory).get(key).map(DocumentMapper::expiresAt).ifPresent(millis -> {
                noteExpiry(millis);
                write(writes -> writes.setNumber(key, Fields.EXPIRES, millis));
            });
        }
    }

    @Override
    public void delete(KeySpan span) {
        write(writes -> writes.delete(span));
        forgetInvalid(span);
    }

    private void noteExpiry(long millis) {
        if (millis != Long.MAX_VALUE && !state.getMayExpire()) {
            state = state.toBuilder().setMayExpire(true).build();
        }
    }

    private void noteInvalid(ByteString key, String reason) {
        var earlier = state.getInvalidKeysList();
        state = state.toBuilder()
                .setFailures(state.getFailures() + 1)
                .setFailedKey(key)
                .setError(reason)
                .clearInvalidKeys()
                .addAllInvalidKeys(earlier.subList(earlier.size() < MAX_INVALID_KEYS ? 0 : 1, earlier.size()))
                .addInvalidKeys(key)
                .build();
    }

    private void forgetInvalid(KeySpan span) {
        if (state.getInvalidKeysCount() > 0) {
            var kept = state.getInvalidKeysList().stream().filter(key -> !span.contains(key));
            state = state.toBuilder()
                    .clearInvalidKeys()
                    .addAllInvalidKeys(kept.toList())
                    .build();
        }
    }

    // ---- visibility and durability ------------------------------------------------------------------------------

    @Override
    public void refresh() {
        with(OpenIndex::refresh);
    }

    @Override
    public List<ByteString> staleKeys(long nowMillis) {
        return with(index -> {
            if (!index.writer.getFieldNames().contains(Fields.STALE)) {
                return List.of();
            }
            var searcher = new IndexSearcher(index.reader());
            searcher.setQueryCache(null);
            var leaves = index.reader().leaves();
            var keys = new ArrayList<ByteString>();
            var stale = LongField.newRangeQuery(Fields.STALE, 0, nowMillis);
            int bytes = 0;
            for (var hit : searcher.search(stale, MAX_STALE_KEYS).scoreDocs) {
                var leaf = leaves.get(ReaderUtil.subIndex(hit.doc, leaves));
                var values = DocValues.getBinary(leaf.reader(), Fields.KEY);
                values.advanceExact(hit.doc - leaf.docBase);
                var key = values.binaryValue();
                keys.add(ByteString.copyFrom(key.bytes, key.offset, key.length));
                bytes += key.length;
                if (bytes >= MAX_STALE_BYTES) {
                    break;
                }
            }
            return keys;
        });
    }

    /** The reader as of the last {@link #refresh}, for any thread. The caller must call {@code decRef} once. */
    public DirectoryReader acquireReader() {
        var reader = with(OpenIndex::reader);
        reader.incRef();
        return reader;
    }

    @Override
    public void commit(BuildPosition position) {
        state = state.toBuilder()
                .setBuildBucket(position.bucket())
                .setBuildFrom(position.from())
                .build();
        if (open != null) {
            write(RecentWrites::flushAndForget);
        }
        if (!state.equals(committed) || open != null && open.writer.hasUncommittedChanges()) {
            with(index -> {
                index.writer.setLiveCommitData(Commits.userData(state).entrySet());
                return index.writer.commit();
            });
            committed = state;
            diskBytes = Commits.bytesIn(path);
        }
    }

    @Override
    public long heapBytes() {
        return open == null ? 0 : open.heapBytes();
    }

    @Override
    public boolean isMerging() {
        return open != null && open.isMerging();
    }

    @Override
    public void close() {
        try {
            if (open != null) {
                open.close();
            }
        } catch (IOException | RuntimeException failure) {
            LOG.warn("The search index in {} was not closed cleanly", path, failure);
        } finally {
            open = null;
        }
    }

    // ---- statistics ---------------------------------------------------------------------------------------------

    /** The failures, and whether documents may expire, including the changes since the last commit. */
    public IndexCommit state() {
        return state;
    }

    /** The size of the files at the last commit. */
    public long diskBytes() {
        return diskBytes;
    }

    /** The number of documents that have been indexed so far, including expired ones. */
    public int count() {
        refresh();
        return with(OpenIndex::reader).numDocs();
    }
}
