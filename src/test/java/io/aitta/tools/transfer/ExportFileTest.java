package io.aitta.tools.transfer;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.OptionalLong;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class ExportFileTest {
    private static final String WHAT = "all rows";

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

    private static String line(String key) {
        return "{\"key\":\"" + key + "\",\"value\":\"\",\"encoding\":\"utf-8\"}\n";
    }

    @Test
    void anExportResumesAtItsLastSavedPosition() throws IOException {
        try (var export = ExportFile.resume(file, RowFormat.JSONL, WHAT).orElseThrow()) {
            assertThat(export.checkpoint().state().cursor()).asString().isEqualTo("there");
            assertThat(export.checkpoint().state().totals().rows()).isEqualTo(1);
            export.finish();
            assertThat(file).content().isEqualTo(line("a"));
        }
    }

    @Test
    void aFileWhoseProgressFileIsLostDoesNotPassForComplete() throws IOException {
        Files.delete(ExportFile.sidecarOf(file));
        assertThatThrownBy(() -> ExportFile.resume(file, RowFormat.JSONL, WHAT))
                .hasMessageContainingAll("is incomplete", "start again with --overwrite");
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
        assertThat(file).content().isEqualTo(line("a"));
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
        assertThat(file).content().isEqualTo(line("a") + line("b").replace("}\n", ""));
    }
}
