package io.aitta.tools.transfer;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.OptionalLong;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Collectors;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.EnumSource;
import org.junit.jupiter.params.provider.ValueSource;

class ExportFileTest {
    private static final String WHAT = "all rows";
    private static final String LAST = ",\"export_end\":true}\n";

    @TempDir
    private Path directory;

    private Path file;

    @BeforeEach
    void interrupted() throws IOException {
        file = directory.resolve("rows");
        try (var export = ExportFile.begin(file, RowFormat.JSONL, WHAT)) {
            var pump = new Pump<>(export, export.checkpoint(), failure -> false, totals -> {});
            pump.run((from, into) -> {
                into.write(1, row("a"));
                into.reached(0, ByteString.copyFromUtf8("there"));
                into.write(2, row("b"));
                into.stop();
                into.write(3, row("c"));
            });
        }
    }

    private static Row row(String key) {
        return new Row(ByteString.copyFromUtf8(key), ByteString.EMPTY, OptionalLong.empty());
    }

    /** A row without its end. */
    private static String line(String key, int number) {
        return "{\"key\":\"" + key + "\",\"value\":\"\",\"encoding\":\"utf-8\",\"export_row\":" + number;
    }

    private static byte[] exported(RowFormat format, String... keys) throws IOException {
        var bytes = new ByteArrayOutputStream();
        try (var export = ExportFile.to(bytes, format)) {
            for (String key : keys) {
                export.write(key, row(key));
                export.flush();
            }
            export.finish();
        }
        return bytes.toByteArray();
    }

    private static boolean imports(RowFormat format, byte[] file) {
        Pump.Sink<Object> sink = (origin, row) -> CompletableFuture.completedStage(true);
        var pump = new Pump<FileRows.Line>(sink, Checkpoint.none(), failure -> false, totals -> {});
        try {
            return pump.run(new FileRows(
                    new ByteArrayInputStream(file),
                    ReadOptions.of(format),
                    false,
                    FileRows.KeyCheck.NONE,
                    (notice, line) -> {}));
        } catch (IOException rejected) {
            return false;
        }
    }

    @ParameterizedTest
    @EnumSource(names = {"JSONL", "CSV"})
    void anExportThatIsCutAnywhereIsNotImported(RowFormat format) throws IOException {
        byte[] whole = exported(format, "a", "two\nlines", "\u00e4");
        // Without its last newline, the file still has everything.
        for (int length = 1; length <= whole.length; length++) {
            assertThat(imports(format, Arrays.copyOf(whole, length)))
                    .as("%d of %d bytes", length, whole.length)
                    .isEqualTo(length >= whole.length - 1);
        }
        assertThat(imports(format, exported(format))).as("an empty table").isTrue();
    }

    @ParameterizedTest
    @CsvSource({"210,true", "012012,true", "12,false", "02,false", "1,false", "002,false", "0012,false"})
    void rowsMayBeSortedAndExportsJoinedButNoRowMayBeMissing(String order, boolean isComplete) throws IOException {
        var lines = new String(exported(RowFormat.JSONL, "a", "b", "c"), UTF_8)
                .lines()
                .toList();
        String text = order.chars().mapToObj(digit -> lines.get(digit - '0')).collect(Collectors.joining("\n"));
        assertThat(imports(RowFormat.JSONL, text.getBytes(UTF_8))).isEqualTo(isComplete);
    }

    @Test
    void theFilesOfEarlierReleasesAndOtherProgramsAreImported() throws IOException {
        String plain = """
                key,key_encoding,value,encoding,remaining_millis,type,offset
                "a","utf-8","","utf-8","","string","0"
                """;
        assertThat(imports(RowFormat.CSV, plain.getBytes(UTF_8))).isTrue();
        String foreign = "{\"key\":\"a\",\"value\":\"\",\"export_row\":[]}";
        assertThat(imports(RowFormat.JSONL, foreign.getBytes(UTF_8))).isTrue();
    }

    @ParameterizedTest
    @EnumSource(names = {"JSONL", "CSV"})
    void anExportThatEndsBeforeItsFirstRowDoesNotPassForAnEmptyTable(RowFormat format) throws IOException {
        var pipe = new ByteArrayOutputStream();
        ExportFile.to(pipe, format).close();
        assertThat(imports(format, pipe.toByteArray())).isFalse();

        try (var export = ExportFile.begin(file, format, WHAT)) {
            assertThat(imports(format, Files.readAllBytes(file))).isFalse();
            export.finish();
        }
        assertThat(file).hasBinaryContent(exported(format));
    }

    @Test
    void anExportResumesAtItsLastSavedPosition() throws IOException {
        try (var export = ExportFile.resume(file, RowFormat.JSONL, WHAT).orElseThrow()) {
            assertThat(export.checkpoint().state().cursor()).asString().isEqualTo("there");
            assertThat(export.checkpoint().state().totals().rows()).isEqualTo(1);
            export.finish();
            assertThat(file).content().isEqualTo(line("a", 1) + LAST);
        }
    }

    @Test
    void aFileWhoseProgressFileIsLostDoesNotPassForComplete() throws IOException {
        Files.delete(ExportFile.sidecarOf(file));
        assertThatThrownBy(() -> ExportFile.resume(file, RowFormat.JSONL, WHAT))
                .hasMessageContainingAll("is incomplete", "start again with --overwrite");
        Files.writeString(file, line("a", 1) + "}\n");
        assertThatThrownBy(() -> ExportFile.resume(file, RowFormat.JSONL, WHAT)).hasMessageContaining("is incomplete");
    }

    @Test
    void onlyOneExportWritesAFile() throws IOException {
        try (var first = ExportFile.resume(file, RowFormat.JSONL, WHAT).orElseThrow()) {
            assertThatThrownBy(() -> ExportFile.resume(file, RowFormat.JSONL, WHAT))
                    .hasMessageContaining("another export is writing it");
            assertThatThrownBy(() -> ExportFile.begin(file, RowFormat.JSONL, WHAT))
                    .hasMessageContaining("another export is writing it");
            first.finish();
        }
        assertThat(file).content().isEqualTo(line("a", 1) + LAST);
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "{'what':'all rows','totals':{},'sinkBytes':3,'cursor':'!'}",
                "{'what':'all rows','totals':{},'sinkBytes':3}",
                "{'what':'all rows','totals':{},'sinkBytes':-3,'cursor':'dGhlcmU='}",
                "{'what':'all rows','sinkBytes':3,'cursor':'dGhlcmU='}",
                "[]",
                "{"
            })
    void corruptProgressIsRejectedAndTheFileIsUnchanged(String progress) throws IOException {
        Files.writeString(ExportFile.sidecarOf(file), progress.replace('\'', '"'));
        assertThatThrownBy(() -> ExportFile.resume(file, RowFormat.JSONL, WHAT))
                .isInstanceOf(IOException.class)
                .hasMessageContaining(ExportFile.sidecarOf(file).toString());
        assertThat(file).content().isEqualTo(line("a", 1) + "}\n" + line("b", 2));
    }
}
