package io.aitta.tools.transfer;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.aitta.kv.types.Element;
import io.aitta.proto.v1.ValueType;
import io.aitta.redis.rdb.Rdb;
import io.aitta.redis.rdb.RdbEncoder.Dialect;
import java.io.IOException;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.ArrayList;
import java.util.List;
import java.util.OptionalLong;
import java.util.function.Consumer;
import java.util.function.IntFunction;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class RdbWriterTest {
    private static final long NOW = 1_000;

    @TempDir
    Path directory;

    private final List<String> unsupported = new ArrayList<>();

    private byte[] fileOf(RdbWriter.Limits limits, Consumer<RdbWriter> keys) throws IOException {
        var listener = new RdbWriter.Listener() {
            @Override
            public void unsupported(ByteString key, String problem) {
                unsupported.add(key.toStringUtf8());
            }

            @Override
            public void progressed(long count, long bytes) {}
        };
        Path path = Files.createTempFile(directory, "", ".rdb");
        try (var file = FileChannel.open(path, StandardOpenOption.WRITE);
                var writer = new RdbWriter(file, directory.resolve("value"), Dialect.REDIS, limits, NOW, listener)) {
            keys.accept(writer);
            writer.finish();
        }
        return Files.readAllBytes(path);
    }

    private static void write(RdbWriter writer, String key, ValueType type, Stream<Element> elements) {
        var rows = new RowSplitter(
                ByteString.copyFromUtf8(key),
                type,
                OptionalLong.empty(),
                row -> writer.write(row, OptionalLong.empty()));
        elements.forEachOrdered(rows::add);
        rows.flush();
    }

    private static Stream<Element> many(int count, IntFunction<Element> element) {
        return IntStream.rangeClosed(1, count).mapToObj(element);
    }

    private static void writeStream(RdbWriter writer) {
        var parts = Stream.of(
                many(3_000, i -> Element.of("entry", i + "-0", "f", i)),
                Stream.of(Element.of("group", "g", "3000-0", 3_000)),
                many(7, i -> Element.of("consumer", "g", i, 5, 5)),
                many(3_000, i -> Element.of("pending", "g", i + "-0", 1 + i % 7, i, 1)),
                Stream.of(Element.of("state", "3000-0", 3_000, "0-0")));
        write(writer, "stream", ValueType.VALUE_TYPE_STREAM, parts.flatMap(part -> part));
    }

    private static void writeHash(RdbWriter writer) {
        write(
                writer,
                "hash",
                ValueType.VALUE_TYPE_HASH,
                many(3_000, i -> Element.of(i, "v".repeat(i % 300), i == 3_000 ? NOW + 1 : 0)));
    }

    @Test
    void valuesThatPassThroughTheDiskGiveTheSameFile() throws IOException {
        Consumer<RdbWriter> keys = writer -> {
            writeStream(writer);
            writeHash(writer);
        };
        byte[] file = fileOf(new RdbWriter.Limits(2_000, 1 << 20), keys);

        assertThat(file).isEqualTo(fileOf(RdbWriter.Limits.NORMAL, keys));
        assertThat(Rdb.hasValidChecksum(ByteString.copyFrom(file))).isTrue();
        assertThat(unsupported).isEmpty();
    }

    @Test
    void anUnsupportedKeyIsReportedOnceAndLeavesNoTrace() throws IOException {
        byte[] file = fileOf(new RdbWriter.Limits(1 << 20, 1_000), writer -> {
            writeStream(writer);
            write(writer, "late", ValueType.VALUE_TYPE_HASH, Stream.of(Element.of("f", "v", 1L << 48)));
            writeHash(writer);
        });

        assertThat(unsupported).containsExactly("stream", "late");
        assertThat(file).isEqualTo(fileOf(RdbWriter.Limits.NORMAL, RdbWriterTest::writeHash));
    }

    @Test
    void expiredKeysAndFieldsAreLeftOutAndDoNotRaiseTheVersion() throws IOException {
        byte[] file = fileOf(RdbWriter.Limits.NORMAL, writer -> {
            writer.write(
                    new Row(ByteString.copyFromUtf8("k"), ByteString.EMPTY, OptionalLong.empty()),
                    OptionalLong.of(NOW));
            write(writer, "hash", ValueType.VALUE_TYPE_HASH, Stream.of(Element.of("f", "v", NOW)));
        });

        assertThat(file).isEqualTo(fileOf(RdbWriter.Limits.NORMAL, writer -> {}));
    }
}
