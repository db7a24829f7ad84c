package io.aitta.storage.journal;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.aitta.Seeds;
import io.aitta.Tier;
import io.aitta.common.NodeId;
import io.aitta.raft.BinlogEvent;
import io.aitta.raft.Command;
import io.aitta.raft.Entry;
import io.aitta.raft.LogIndex;
import io.aitta.raft.Membership;
import io.aitta.raft.Term;
import io.aitta.storage.journal.SegmentRecord.Kind;
import io.aitta.storage.rocksdb.Corruption;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.h2.store.fs.FileBaseDefault;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** A log opens without a corrupt record if, and only if, its checkpoint and the store have what the record had. */
@Tag("slow")
class CorruptRecordsTest {
    private static final NodeId SELF = new NodeId("n1");
    private static final Membership GROUP = new Membership(List.of(SELF), List.of());
    private static final BinlogEvent.BallotCast VOTE = new BinlogEvent.BallotCast(new Term(2), Optional.of(SELF), 0);

    private final Warnings warnings = new Warnings();
    private final BinlogState state = new BinlogState();
    private final Map<String, Long> locations = new HashMap<>();

    @TempDir
    Path directory;

    private Path segment;
    private Path manifest;
    private byte[] whole;
    private byte[] wholeManifest;

    /** The store is durable up to entry 2. */
    @BeforeEach
    void fill() throws IOException {
        try (var log = open()) {
            add(log, "purged", new BinlogEvent.Bootstrapped(GROUP));
            add(log, "vote", VOTE);
            add(log, "applied", entry(1, 1, 10));
            add(log, "large", entry(2, 1, 1500));
            add(log, "unapplied", entry(3, 2, 10));
            add(log, "flush", new BinlogEvent.CheckpointTaken(new LogIndex(2), new Term(1), new LogIndex(1)));
            add(log, "checkpoint", new SegmentRecord(Kind.SNAPSHOT, "a", Rig.row(6, BinlogCodec.encode(state))));
            add(log, "deletion", SegmentRecord.deletion(Kind.DELETE_EVENTS, "a", 1));
            add(log, "newer", entry(4, 2, 10));
        }
        segment = directory.resolve("segments/0000000000000001.seg");
        manifest = directory.resolve("segments.manifest");
        whole = Files.readAllBytes(segment);
        wholeManifest = Files.readAllBytes(manifest);
    }

    @AfterEach
    void stopListening() {
        warnings.close();
    }

    /** Without fsyncs, because the log is opened hundreds of times. */
    private SegmentLog open() {
        return SegmentLog.open((path, options) -> unsynced(FileChannel.open(path, options)), directory, 8192);
    }

    private static FileChannel unsynced(FileChannel real) {
        return new FileBaseDefault() {
            @Override
            public int read(ByteBuffer destination, long position) throws IOException {
                return real.read(destination, position);
            }

            @Override
            public int write(ByteBuffer source, long position) throws IOException {
                return real.write(source, position);
            }

            @Override
            protected void implTruncate(long size) throws IOException {
                real.truncate(size);
            }

            @Override
            public long size() throws IOException {
                return real.size();
            }

            @Override
            protected void implCloseChannel() throws IOException {
                real.close();
            }
        };
    }

    private static BinlogEvent entry(long index, long term, int bytes) {
        return new BinlogEvent.Appended(
                List.of(new Entry(new LogIndex(index), new Term(term), new Command.Data(new byte[bytes]))));
    }

    private void add(SegmentLog log, String name, BinlogEvent event) throws IOException {
        long row = state.evolve(event).sequenceNumber();
        add(log, name, new SegmentRecord(Kind.EVENT, "a", Rig.row(row, BinlogCodec.encode(event))));
    }

    private void add(SegmentLog log, String name, SegmentRecord record) throws IOException {
        int offset = log.active().length() + 12;
        long liveBytes = log.liveBytes();
        log.append(List.of(record));
        // The deletion frees more than it adds, so its size is bounded by that of its frame.
        long size = log.liveBytes() > liveBytes && record.kind() != Kind.DELETE_EVENTS
                ? log.liveBytes() - liveBytes
                : log.active().length() - offset - 7;
        locations.put(name, Location.of(1, offset, (int) size));
    }

    private void use(byte[] content) throws IOException {
        Files.write(segment, content);
        Files.write(manifest, wholeManifest);
    }

    /** Runs a check with each bit of a record flipped in turn. */
    /** A seed flips one bit of each byte in turn, and eight consecutive seeds flip all. */
    private void withFlippedBitsOf(String name, Check check) {
        long location = locations.get(name);
        Seeds.each(Tier.amount(2, 8), seed -> {
            for (int at = Location.offset(location); at < Location.end(location); at++) {
                var flipped = whole.clone();
                flipped[at] ^= (byte) (1 << (at + seed) % 8);
                use(flipped);
                check.run();
            }
        });
    }

    private interface Check {
        void run() throws IOException;
    }

    /** Recovers as a replica does, and checks its Raft state. */
    private void assertContinues(long base, long historyAfter, String warning) throws IOException {
        try (var log = open()) {
            var recovered = BinlogCodec.decodeState(
                    log.newestSnapshot("a").orElseThrow().payload());
            var rows = log.events("a", 0, Long.MAX_VALUE, Long.MAX_VALUE);
            rows.stream()
                    .filter(row -> row.sequenceNumber() > 6)
                    .forEach(row -> recovered.evolve(BinlogCodec.decodeEvent(row.payload())));
            assertThat(recovered.durable().ballot()).isEqualTo(VOTE);
            assertThat(recovered.durable().membership()).isEqualTo(GROUP);
            assertThat(recovered.durable().log().base().value()).isEqualTo(base);
            assertThat(rows.stream().flatMap(row -> History.entriesIn(row).stream()))
                    .filteredOn(entry -> entry.index().value() > base)
                    .hasSize((int) (4 - base));
            assertThat(recovered.history().keptAfter()).isEqualTo(historyAfter);
        }
        assertThat(warnings.take()).singleElement().asString().contains(warning, "checksum mismatch at byte");
    }

    @Test
    void corruptGarbageAndDeletionsLoseNothing() throws IOException {
        withFlippedBitsOf("purged", () -> assertContinues(0, 0, "no longer used"));
        withFlippedBitsOf("deletion", () -> assertContinues(0, 0, "deletion record"));
    }

    @Test
    void aCorruptRowCoveredByTheCheckpointIsDiscardedWithTheHistoryBeforeIt() throws IOException {
        withFlippedBitsOf("vote", () -> assertContinues(0, 0, "Row 2 of the binlog a is corrupt"));
        withFlippedBitsOf("applied", () -> assertContinues(2, 2, "Row 3 of the binlog a is corrupt"));
        assertContinues(2, 2, "no longer used");
    }

    @Test
    void aRowThatHasLostASectorIsDiscardedIfTheCheckpointCoversIt() throws IOException {
        var content = whole.clone();
        Arrays.fill(content, 1024, 1536, (byte) 0);
        use(content);
        assertContinues(2, 2, "Row 4 of the binlog a is corrupt");
    }

    @Test
    void aRowIsDiscardedEvenIfItsChunkContinuesWithEntriesThatTheStoreLacks() throws IOException {
        try (var log = open()) {
            add(log, "flush", new BinlogEvent.CheckpointTaken(new LogIndex(3), new Term(2), new LogIndex(1)));
            add(log, "checkpoint", new SegmentRecord(Kind.SNAPSHOT, "a", Rig.row(8, BinlogCodec.encode(state))));
        }
        var content = Files.readAllBytes(segment);
        content[Location.end(locations.get("unapplied")) - 1] ^= 1;
        Files.write(segment, content);
        try (var log = open()) {
            var recovered = BinlogCodec.decodeState(
                    log.newestSnapshot("a").orElseThrow().payload());
            assertThat(recovered.history().keptAfter()).isEqualTo(3);
            assertThat(recovered.oldestUnflushed().orElseThrow().getFirstRow()).isEqualTo(6);
        }
    }

    @Test
    void aRecordThatIsNeededIsNeverDiscarded() throws IOException {
        for (String name : List.of("unapplied", "flush", "checkpoint", "newer")) {
            withFlippedBitsOf(name, () -> {
                byte[] before = Files.readAllBytes(segment);
                assertThatThrownBy(() -> open().close())
                        .as(name)
                        .hasMessageContainingAll("is corrupt", "from a backup ('aitta restore')")
                        .matches(failure -> Corruption.evidenceIn(failure).isPresent());
                assertThat(Files.readAllBytes(segment)).isEqualTo(before);
            });
        }
    }
}
