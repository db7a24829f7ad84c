package io.aitta.partition.replica.binlog;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import io.aitta.common.HeapPool;
import io.aitta.kv.rows.EffectsCodec;
import io.aitta.kv.rows.KeySpan;
import io.aitta.partition.replica.Statuses;
import io.aitta.partition.replica.retention.RetentionPlans;
import io.aitta.partition.replica.snapshot.SnapshotHistory;
import io.aitta.proto.record.v1.ApplyStateRecord;
import io.aitta.proto.record.v1.Change;
import io.aitta.proto.record.v1.Effects;
import io.aitta.raft.BinlogEvent;
import io.aitta.raft.Command;
import io.aitta.raft.Entry;
import io.aitta.raft.LogIndex;
import io.aitta.raft.Membership;
import io.aitta.raft.Term;
import io.aitta.storage.journal.BinlogCodec;
import io.aitta.storage.journal.BinlogState;
import io.aitta.storage.journal.EventRow;
import io.aitta.storage.journal.History;
import io.aitta.storage.journal.JournalException;
import io.aitta.storage.rocksdb.Corruption;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Random;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Test;

/** Changes are read from the binlog, wherever they are in its history, also after snapshot transfers. */
class ChangeLogTest {
    private static final int PLENTY = 1 << 30;
    private static final Duration DAY = Duration.ofDays(1);

    /** A replica whose journal is a map. */
    private static final class Binlog {
        final TreeMap<Long, EventRow> rows = new TreeMap<>();
        final Corruption corruption = new Corruption();
        BinlogState state = new BinlogState();
        LogCache.Tail cached;
        ChangeLog log;
        ApplyStateRecord applied = ApplyStateRecord.getDefaultInstance();
        Runnable beforeNextRead = () -> {};
        int reads;

        Binlog() {
            restart();
        }

        void restart() {
            state = BinlogCodec.decodeState(BinlogCodec.encode(state));
            cached = new LogCache(new HeapPool(3000)).newTail();
            log = new ChangeLog(cached);
            log.open(new BinlogHistory(state.history(), this::read, corruption));
        }

        CompletableFuture<List<EventRow>> read(long from, long to, long maxBytes) {
            var hook = beforeNextRead;
            beforeNextRead = () -> {};
            hook.run();
            reads++;
            var found = new ArrayList<EventRow>();
            long bytes = 0;
            for (var row : rows.subMap(from, true, to, true).values()) {
                bytes += row.payload().length;
                if (bytes > maxBytes && !found.isEmpty()) {
                    break;
                }
                found.add(row);
            }
            return CompletableFuture.completedFuture(found);
        }

        void persist(BinlogEvent event) {
            byte[] bytes = BinlogCodec.encode(event);
            state.evolve(BinlogCodec.decodeEvent(bytes));
            rows.put(state.sequenceNumber(), new EventRow(state.sequenceNumber(), "", 0, "", 4, "", bytes));
        }

        void append(Entry... entries) {
            persist(new BinlogEvent.Appended(List.of(entries)));
        }

        void apply(long index, long term) {
            applied = ApplyStateRecord.newBuilder()
                    .setAppliedIndex(index)
                    .setAppliedTerm(term)
                    .build();
        }

        Entry write(Change... changes) {
            var entry = entry(applied.getAppliedIndex() + 1, 1, changes);
            append(entry);
            apply(entry.index().value(), 1);
            return entry;
        }

        /** Writes entries of 100 KB, two for each chunk. */
        void fill(int entries) {
            for (int i = 0; i < entries; i++) {
                write(set("k" + (applied.getAppliedIndex() + 1), 100_000));
            }
        }

        void checkpoint(long budgetBytes, long nowMillis) {
            var index = new LogIndex(applied.getAppliedIndex());
            persist(new BinlogEvent.CheckpointTaken(index, new Term(applied.getAppliedTerm()), index.next()));
            long keptAfter = RetentionPlans.keptAfter(state.history(), index.value(), budgetBytes, DAY, nowMillis);
            state.history().trim(new LogIndex(keptAfter), nowMillis).ifPresent(this::persist);
            rows.headMap(state.purgeableTo(), true).clear();
        }

        void fetch(Binlog source, int maxChunks) {
            long after = 0;
            for (int i = 0; i < maxChunks; i++) {
                var entries = source.log
                        .oldestAfter(after, source.applied)
                        .toCompletableFuture()
                        .join();
                if (entries.isEmpty()) {
                    return;
                }
                persist(new BinlogEvent.HistoryFetched(entries));
                after = entries.get(entries.size() - 1).index().value();
            }
        }

        void install(Binlog source) {
            applied = source.applied;
            persist(new BinlogEvent.SnapshotInstalled(
                    new LogIndex(applied.getAppliedIndex()),
                    new Term(applied.getAppliedTerm()),
                    Membership.ofVoters(Statuses.N1)));
        }

        Optional<ChangeLog.Changes> page(long after) {
            return log.changes(after, applied, KeySpan.ALL, PLENTY);
        }

        List<String> all(long after, KeySpan span) {
            var told = new ArrayList<String>();
            for (long at = after; at < applied.getAppliedIndex(); ) {
                var page = log.changes(at, applied, span, PLENTY).orElseThrow();
                for (var entry : page.entries()) {
                    for (var change : entry.changes().getChangesList()) {
                        String to = change.getTo().isEmpty()
                                ? ""
                                : " to " + change.getTo().toStringUtf8();
                        told.add(entry.index() + " " + change.getKey().toStringUtf8() + to);
                    }
                }
                assertThat(page.lookedAtTo()).isGreaterThan(at);
                at = page.lookedAtTo();
            }
            return told;
        }

        List<String> all(long after) {
            return all(after, KeySpan.ALL);
        }
    }

    private final Binlog binlog = new Binlog();

    private static ByteString utf8(String text) {
        return ByteString.copyFromUtf8(text);
    }

    private static Change set(String key, int bytes) {
        return Change.newBuilder()
                .setKind(Change.Kind.SET)
                .setKey(utf8(key))
                .setValue(ByteString.copyFrom(new byte[bytes]))
                .build();
    }

    private static Entry entry(long index, long term, Change... changes) {
        byte[] data =
                EffectsCodec.encode(Effects.newBuilder().setTimestampMillis(7).addAllChanges(List.of(changes)));
        return new Entry(
                new LogIndex(index), new Term(term), changes.length == 0 ? Command.NOOP : new Command.Data(data));
    }

    @Test
    void changesAreReturnedInOrderAndAgainAfterARestart() {
        binlog.write(set("a", 1), set("b", 1));
        binlog.write();
        binlog.write(set("a", 1));
        for (int round = 0; round < 2; round++) {
            assertThat(binlog.all(0)).containsExactly("1 a", "1 b", "3 a");
            assertThat(binlog.all(1)).containsExactly("3 a");
            assertThat(binlog.page(0).orElseThrow().entries().get(0).changes().getTimestampMillis())
                    .isEqualTo(7);
            binlog.checkpoint(PLENTY, 0);
            binlog.restart();
        }
    }

    @Test
    void aReadAtOrBeyondTheEndReturnsNothingAndKeepsItsPosition() {
        binlog.write(set("a", 1));
        assertThat(binlog.page(1)).hasValue(new ChangeLog.Changes(List.of(), 1));
        assertThat(binlog.page(7)).hasValue(new ChangeLog.Changes(List.of(), 7));
    }

    @Test
    void onlyChangesInTheSpanAreReturnedAndARemovedRangeIsCutToIt() {
        binlog.write(set("a", 1), set("b", 1), set("c", 1));
        binlog.write(Change.newBuilder()
                .setKind(Change.Kind.RANGE_DELETED)
                .setKey(utf8("a"))
                .setTo(utf8("c"))
                .build());
        assertThat(binlog.all(0, KeySpan.ofKey(utf8("b")))).containsExactly("1 b", "2 b to b\0");
        assertThat(binlog.all(0, new KeySpan(utf8("c"), utf8("")))).containsExactly("1 c");
    }

    @Test
    void aResponseHoldsAtMostMaxBytesOrOneEntryAndHasAResumePosition() {
        for (int i = 1; i <= 10; i++) {
            binlog.write(set("a", 1000), set("b", 1));
        }
        var first = binlog.log.changes(0, binlog.applied, KeySpan.ALL, 2500).orElseThrow();
        assertThat(first.entries()).hasSize(2);
        assertThat(first.lookedAtTo()).isEqualTo(2);
        assertThat(binlog.log
                        .changes(2, binlog.applied, KeySpan.ALL, 1)
                        .orElseThrow()
                        .entries())
                .hasSize(1);
        assertThat(binlog.log
                        .changes(0, binlog.applied, KeySpan.ofKey(utf8("b")), 2500)
                        .orElseThrow()
                        .entries())
                .as("changes outside the span do not count")
                .hasSize(10);
    }

    @Test
    void aReadOfAQuietSpanReturnsAfterBoundedWork() {
        binlog.fill(6);
        assertThat(binlog.log.changes(0, binlog.applied, KeySpan.ofKey(utf8("b")), PLENTY))
                .hasValue(new ChangeLog.Changes(List.of(), 2));
    }

    @Test
    void theNewestEntriesAreReadFromMemory() {
        for (int i = 1; i <= 5; i++) {
            binlog.cached.add(binlog.write(set("a", 1000)));
        }
        binlog.rows.clear();
        assertThat(binlog.all(3)).containsExactly("4 a", "5 a");
        assertThatThrownBy(() -> binlog.page(2))
                .isInstanceOf(JournalException.class)
                .hasMessageContaining("missing");
    }

    /** Rows have one to three entries, and some have none. A reader may begin anywhere, and continues without a search. */
    @Test
    void anyEntryOfALargeChunkIsFoundWithAFewReads() {
        var random = new Random(1);
        long last = 0;
        while (last < 12_000) {
            var row = new Entry[1 + random.nextInt(3)];
            for (int i = 0; i < row.length; i++) {
                row[i] = entry(++last, 1, set("k", random.nextInt(200) == 0 ? 300_000 : 1_000));
            }
            binlog.append(row);
            binlog.apply(last, 1);
            for (int others = random.nextInt(100) == 0 ? 1_000 : 0; others > 0; others--) {
                binlog.persist(new BinlogEvent.BallotCast(new Term(1), Optional.empty(), 0));
            }
        }
        assertThat(binlog.state.history().chunks()).anyMatch(chunk -> chunk.getBytes() > 5 * History.CHUNK_BYTES);
        for (int i = 0; i < 200; i++) {
            long after = random.nextLong(last - 1_000);
            binlog.reads = 0;
            var page = binlog.page(after).orElseThrow();
            assertThat(page.entries().get(0).index()).isEqualTo(after + 1);
            assertThat(binlog.reads).isLessThan(25);
            binlog.reads = 0;
            assertThat(binlog.page(page.lookedAtTo())).isPresent();
            assertThat(binlog.reads)
                    .as("the next entry may follow rows without entries")
                    .isBetween(1, 2);
        }
        assertThat(binlog.all(0)).hasSize((int) last);
    }

    @Test
    void aSnapshotIncludesTheHistoryThatTheNextBackupNeedsUpToALimit() {
        var state = new BinlogState();
        var megabyte = new Command.Data(new byte[(1 << 20) - 64]);
        for (int i = 1; i <= 1_000; i++) {
            state.evolve(new BinlogEvent.Appended(List.of(new Entry(new LogIndex(i), new Term(1), megabyte))));
            state.evolve(new BinlogEvent.HistoryTrimmed(LogIndex.ZERO, i));
        }
        var history = state.history();
        assertThat(SnapshotHistory.after(history, 1_000, 1L << 40, 0)).isEqualTo(984);
        assertThat(SnapshotHistory.after(history, 1_000, 600 << 20, 501))
                .as("the index before the chunk that has entry 501")
                .isEqualTo(489);
        assertThat(SnapshotHistory.after(history, 1_000, 400 << 20, 501)).isEqualTo(984);
    }

    @Test
    void aCorruptRowIsReported() {
        binlog.write(set("a", 1000));
        binlog.rows.get(1L).payload()[500] ^= 1;
        assertThatThrownBy(() -> binlog.page(0)).isInstanceOf(JournalException.class);
        assertThat(binlog.corruption.isFound()).isTrue();
    }

    @Test
    void theOldestEntriesAreRemovedBySize() {
        binlog.fill(30);
        binlog.checkpoint(1_100_000, 0);
        binlog.restart();
        assertThat(binlog.log.keptAfter()).isEqualTo(20);
        assertThat(binlog.rows.firstKey()).isEqualTo(21);
        assertThat(binlog.page(19)).isEmpty();
        assertThat(binlog.all(20)).hasSize(10);
    }

    @Test
    void theOldestEntriesAreRemovedByAge() {
        binlog.fill(4);
        binlog.checkpoint(PLENTY, 0);
        binlog.fill(4);
        binlog.checkpoint(PLENTY, DAY.toMillis());
        assertThat(binlog.log.keptAfter()).isZero();
        binlog.restart();
        binlog.checkpoint(PLENTY, DAY.toMillis() + 1);
        assertThat(binlog.log.keptAfter()).isEqualTo(4);
        binlog.checkpoint(PLENTY, 3 * DAY.toMillis());
        assertThat(binlog.page(7)).isEmpty();
        binlog.fill(1);
        assertThat(binlog.all(8)).containsExactly("9 k9");
    }

    @Test
    void aReaderWhoseRowsArePurgedMeanwhileIsTooLate() {
        binlog.fill(6);
        binlog.beforeNextRead = () -> binlog.checkpoint(1, 0);
        assertThat(binlog.page(0)).isEmpty();
    }

    @Test
    void aSnapshotBringsItsHistoryEvenIfTheReceiverRestartsBeforeItIsInstalled() {
        binlog.fill(30);
        binlog.checkpoint(1_100_000, 0);
        var copy = new Binlog();
        copy.fill(3);
        copy.fetch(binlog, 2);
        copy.fetch(binlog, PLENTY);
        assertThat(copy.all(0)).as("its own history").hasSize(3);
        copy.checkpoint(0, 0);
        copy.restart();
        copy.install(binlog);
        copy.fill(1);
        binlog.fill(1);
        copy.checkpoint(PLENTY, 0);
        assertThat(copy.all(20)).hasSize(11).isEqualTo(binlog.all(20));
        assertThat(copy.page(19)).isEmpty();
    }

    @Test
    void anIncompleteHistoryIsNotInstalled() {
        binlog.fill(10);
        var copy = new Binlog();
        copy.fill(3);
        copy.fetch(binlog, 2);
        copy.install(binlog);
        assertThat(copy.page(0)).isEmpty();
        copy.fill(1);
        assertThat(copy.log.keptAfter()).isEqualTo(10);
    }

    @Test
    void theRowsOfAnAbortedTransferArePurged() {
        binlog.fill(10);
        var copy = new Binlog();
        copy.fetch(binlog, 2);
        copy.fill(1);
        copy.checkpoint(PLENTY, 0);
        assertThat(copy.rows.firstKey()).isEqualTo(3);
    }

    @Test
    void onlyAppliedEntriesAreReadEvenIfNewPrimariesReplaceEntries() {
        var random = new Random(3);
        var entries = new ArrayList<Entry>();
        var expected = new ArrayList<String>();
        int term = 1;
        for (int step = 0; step < 150; step++) {
            int committed = expected.size();
            if (random.nextInt(4) == 0) {
                term++;
                entries.subList(random.nextInt(committed, entries.size() + 1), entries.size())
                        .clear();
            }
            var row = new Entry[1 + random.nextInt(3)];
            for (int i = 0; i < row.length; i++) {
                row[i] = entry(entries.size() + 1, term, set("t" + term, random.nextInt(8) == 0 ? 100_000 : 1));
                entries.add(row[i]);
            }
            binlog.append(row);
            for (var entry : entries.subList(committed, Math.min(entries.size(), committed + random.nextInt(4)))) {
                expected.add(entry.index().value() + " t" + entry.term().value());
                binlog.apply(entry.index().value(), entry.term().value());
            }
            if (step % 10 == 9) {
                binlog.checkpoint(PLENTY, 0);
                binlog.restart();
                int after = random.nextInt(expected.size() + 1);
                assertThat(binlog.all(after)).isEqualTo(expected.subList(after, expected.size()));
            }
        }
        assertThat(binlog.all(0)).isEqualTo(expected);
    }
}
