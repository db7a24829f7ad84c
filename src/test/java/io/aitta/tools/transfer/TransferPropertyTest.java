package io.aitta.tools.transfer;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import io.aitta.Seeds;
import io.aitta.client.AittaException;
import io.aitta.client.ScanEntry;
import io.aitta.client.ScanPage;
import io.aitta.client.VersionedValue;
import io.aitta.proto.v1.ValueType;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Map;
import java.util.Optional;
import java.util.Random;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;
import net.jqwik.api.Arbitraries;
import net.jqwik.api.Arbitrary;
import net.jqwik.api.Combinators;
import net.jqwik.api.Example;
import net.jqwik.api.ForAll;
import net.jqwik.api.Property;
import net.jqwik.api.Provide;
import net.jqwik.api.lifecycle.AfterTry;
import net.jqwik.api.lifecycle.BeforeTry;

/** Checks that export and import copy a table unchanged, even if they are killed and continued. */
class TransferPropertyTest {
    private Path dir;
    private Path file;

    @BeforeTry
    void makeDirectory() throws IOException {
        dir = Files.createTempDirectory("aitta-transfer");
        file = dir.resolve("rows");
    }

    @AfterTry
    void removeDirectory() throws IOException {
        try (var files = Files.list(dir)) {
            for (Path one : files.toList()) {
                Files.delete(one);
            }
        }
        Files.delete(dir);
    }

    /** Simulates a killed process: an exception that the code under test does not expect. */
    private static final class Killed extends RuntimeException {
        private static final long serialVersionUID = 1L;
    }

    @Provide
    Arbitrary<Map<ByteString, VersionedValue>> tables() {
        Arbitrary<ByteString> bytes = Arbitraries.oneOf(
                Arbitraries.bytes().array(byte[].class).ofMaxSize(20).map(ByteString::copyFrom),
                Arbitraries.strings()
                        .withChars(",\"\n\r #\\\u0000\ufeff;'\t")
                        .withCharRange('a', 'c')
                        .ofMaxLength(12)
                        .map(ByteString::copyFromUtf8),
                Arbitraries.strings().ofMaxLength(8).map(ByteString::copyFromUtf8));
        Arbitrary<VersionedValue> values = Combinators.combine(
                        bytes,
                        Arbitraries.longs()
                                .between(1, 1L << 40)
                                .map(Duration::ofMillis)
                                .optional())
                .as((value, life) -> new VersionedValue(value, 1, life));
        return Arbitraries.maps(bytes.filter(key -> !key.isEmpty()), values).ofMaxSize(30);
    }

    private static TreeMap<ByteString, VersionedValue> sorted(Map<ByteString, VersionedValue> table) {
        var sorted = new TreeMap<ByteString, VersionedValue>(ByteString.unsignedLexicographicalComparator());
        sorted.putAll(table);
        return sorted;
    }

    /** Returns pages of three rows, and throws {@link Killed} after {@code left[0]} pages. */
    private static Function<ByteString, CompletionStage<ScanPage>> pages(
            TreeMap<ByteString, VersionedValue> table, int[] left) {
        return cursor -> {
            if (left[0]-- == 0) {
                throw new Killed();
            }
            var entries = table.tailMap(cursor, cursor.isEmpty()).entrySet().stream()
                    .limit(3)
                    .map(entry -> new ScanEntry(entry.getKey(), entry.getValue(), ValueType.VALUE_TYPE_STRING, 0))
                    .toList();
            boolean last =
                    entries.isEmpty() || entries.get(entries.size() - 1).key().equals(table.lastKey());
            return CompletableFuture.completedFuture(new ScanPage(
                    entries,
                    last ? ByteString.EMPTY : entries.get(entries.size() - 1).key()));
        };
    }

    private void export(
            Function<ByteString, CompletionStage<ScanPage>> pages,
            RowFormat format,
            boolean resume,
            long saveIntervalNanos)
            throws IOException {
        try (var out =
                resume ? ExportFile.resume(file, format, "all").orElseThrow() : ExportFile.begin(file, format, "all")) {
            var checkpoint = out.checkpoint().every(Duration.ofNanos(saveIntervalNanos));
            // A killed process does not save its checkpoint once more.
            byte[][] saved = {Files.readAllBytes(ExportFile.sidecarOf(file))};
            var source = new TableRows(
                    pages.compose(cursor -> remember(saved, cursor)), null, null, () -> 1_800_000_000_000L);
            try {
                assertThat(new Pump<>(out, checkpoint, failure -> false, totals -> {}).run(source))
                        .isTrue();
            } catch (Killed e) {
                Files.write(ExportFile.sidecarOf(file), saved[0]);
                throw e;
            }
        }
    }

    private ByteString remember(byte[][] saved, ByteString cursor) {
        try {
            saved[0] = Files.readAllBytes(ExportFile.sidecarOf(file));
            return cursor;
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    /**
     * Stores rows in memory, and throws {@link Killed} after {@code left} rows. The row in progress may be stored or
     * not.
     */
    private final class Target implements Pump.Sink<FileRows.Line> {
        final Map<ByteString, VersionedValue> rows = new TreeMap<>(ByteString.unsignedLexicographicalComparator());
        final Random random;
        int left;

        Target(Random random, int left) {
            this.random = random;
            this.left = left;
        }

        @Override
        public CompletionStage<Boolean> write(FileRows.Line line, Row row) {
            boolean isKilled = left-- == 0;
            if (!isKilled || random.nextBoolean()) {
                var life = row.remainingMillis();
                rows.put(
                        row.key(),
                        new VersionedValue(
                                row.value(),
                                1,
                                life.isPresent()
                                        ? Optional.of(Duration.ofMillis(life.getAsLong()))
                                        : Optional.empty()));
            }
            if (isKilled) {
                throw new Killed();
            }
            return CompletableFuture.completedFuture(true);
        }
    }

    @Property(tries = 100)
    void aTableIsUnchangedWhenExportAndImportAreKilledAndResumed(
            @ForAll("tables") Map<ByteString, VersionedValue> table, @ForAll RowFormat format, @ForAll Random random)
            throws IOException {
        var source = sorted(table);
        boolean resume = false;
        while (true) {
            int[] left = {resume && random.nextInt(4) == 0 ? -1 : random.nextInt(6)};
            try {
                export(pages(source, left), format, resume, random.nextBoolean() ? 0 : Long.MAX_VALUE);
                break;
            } catch (Killed e) {
                // Simulates bytes that were written after the last saved position, such as half a row.
                Files.write(file, new byte[random.nextInt(20)], StandardOpenOption.APPEND);
                resume = true;
            }
        }
        assertThat(ExportFile.sidecarOf(file)).doesNotExist();

        var target = new Target(random, random.nextInt(40));
        for (boolean again = false; ; again = true) {
            try (var in = Files.newInputStream(file)) {
                var totals = importAll(target, in, format, again);
                assertThat(totals.failed()).isZero();
                assertThat(totals.rows()).isEqualTo(source.size());
                break;
            } catch (Killed e) {
                target.left = -1;
            }
        }
        assertThat(target.rows).isEqualTo(source);
        assertThat(FileRows.sidecarOf(file)).doesNotExist();
    }

    private Totals importAll(Pump.Sink<FileRows.Line> sink, InputStream in, RowFormat format, boolean resume)
            throws IOException {
        var checkpoint = FileRows.checkpoint(FileRows.sidecarOf(file), "t", resume);
        var pump = new Pump<FileRows.Line>(sink, checkpoint, failure -> false, totals -> {});
        assertThat(pump.run(
                        new FileRows(in, ReadOptions.of(format), false, FileRows.KeyCheck.NONE, (notice, line) -> {})))
                .isTrue();
        return pump.totals();
    }

    @Example
    void anInterruptAbortsTheWaitForAWriteAndTheImportCanBeResumed() throws IOException {
        byte[] text = "{\"key\":\"a\",\"value\":\"1\"}\n{\"key\":\"b\",\"value\":\"2\"}\n".getBytes();
        Pump.Sink<FileRows.Line> hanging =
                (line, row) -> row.key().toStringUtf8().equals("a")
                        ? CompletableFuture.completedFuture(true)
                        : new CompletableFuture<>();
        Thread.currentThread().interrupt();
        assertThatThrownBy(() -> importAll(hanging, new ByteArrayInputStream(text), RowFormat.JSONL, false))
                .isInstanceOf(AittaException.OutcomeUnknown.class)
                .hasMessageContaining("interrupted");

        var target = new Target(new Random(Seeds.first()), -1);
        var result = importAll(target, new ByteArrayInputStream(text), RowFormat.JSONL, true);
        assertThat(result.rows()).isEqualTo(2);
        assertThat(target.rows).containsOnlyKeys(ByteString.copyFromUtf8("b"));
    }

    @Example
    void anExportOfOtherRowsIsNotResumed() throws IOException {
        try (var export = ExportFile.begin(file, RowFormat.JSONL, "table a")) {
            export.finish();
        }
        assertThatThrownBy(() -> ExportFile.resume(file, RowFormat.JSONL, "table b"))
                .hasMessageContaining("was started as table a; it cannot be continued as table b");
        Files.delete(ExportFile.sidecarOf(file));
        assertThat(ExportFile.resume(file, RowFormat.JSONL, "table a")).isEmpty();
    }

    @Example
    void theLastOfManyRowsOfAKeyWins() throws IOException {
        var text = new StringBuilder();
        var late = new ArrayList<CompletableFuture<Boolean>>();
        var written = new TreeMap<String, String>();
        for (int i = 0; i < 40; i++) {
            text.append("{\"key\":\"k" + i % 3 + "\",\"value\":\"" + i + "\"}\n");
        }
        Pump.Sink<FileRows.Line> sink = (line, row) -> {
            // Two concurrent writes of one key could be applied in the wrong order. There are three keys.
            assertThat(late.stream().filter(future -> !future.isDone()).count()).isLessThan(3);
            var future = new CompletableFuture<Boolean>();
            late.add(future);
            written.put(row.key().toStringUtf8(), row.value().toStringUtf8());
            CompletableFuture.delayedExecutor(1, TimeUnit.MILLISECONDS).execute(() -> future.complete(true));
            return future;
        };
        var result = importAll(sink, new ByteArrayInputStream(text.toString().getBytes()), RowFormat.JSONL, false);
        assertThat(result.written()).isEqualTo(40);
        assertThat(written).isEqualTo(Map.of("k0", "39", "k1", "37", "k2", "38"));
    }
}
