package io.aitta.tools.transfer;

import com.google.common.primitives.Ints;
import com.google.protobuf.ByteString;
import io.aitta.common.Exceptions;
import java.io.IOException;
import java.io.InputStream;
import java.nio.charset.CharacterCodingException;
import java.nio.file.Path;
import java.util.Optional;
import java.util.function.ObjLongConsumer;
import java.util.function.UnaryOperator;
import java.util.zip.CRC32C;
import org.jspecify.annotations.Nullable;

/**
 * The rows of a file, as the source of an import. A resumed import skips as many rows as its checkpoint has counted.
 * The checkpoint's cursor is a checksum of these rows, so the rows after them may be corrected, but no others.
 *
 * @param isPartial whether rows of the export were left out on purpose. Otherwise that is a failure after the last row
 * @param notices gets what the file has besides its rows, with the number of a line
 */
public record FileRows(
        InputStream in, ReadOptions options, boolean isPartial, KeyCheck keys, ObjLongConsumer<String> notices)
        implements Pump.Source<FileRows.Line> {
    /** Sees the keys of all rows, also of those that a resumed import skips. */
    public interface KeyCheck {
        KeyCheck NONE = new KeyCheck() {};

        default void add(ByteString key, long line) {}

        /** After the last row, what is wrong with the keys. */
        default Optional<String> problem() {
            return Optional.empty();
        }
    }

    /**
     * The origin of a row.
     *
     * @param number the number of the line on which the row starts, from 1
     * @param row the number of rows that precede this one
     */
    public record Line(long number, long row) {}

    /** Returns the path of the checkpoint for the import of a file. An export of the same file uses a different one. */
    public static Path sidecarOf(Path file) {
        return file.resolveSibling(file.getFileName() + ".import.progress");
    }

    /** @param into names the table; an import can only be resumed into the same one */
    public static Checkpoint checkpoint(Path sidecar, String into, boolean resume) throws IOException {
        var start = Checkpoint.begin(sidecar, into);
        UnaryOperator<String> mismatch = other -> "this file was being imported into " + other
                + ", so the import cannot continue into " + into + "; start again without --resume";
        return resume ? Checkpoint.resume(sidecar, into, mismatch).orElse(start) : start;
    }

    /** @throws IOException if the file cannot be read, or has another format */
    @Override
    public void read(Checkpoint.State from, Pump<Line> pump) throws IOException {
        RowReader reader = null;
        try {
            reader = new RowReader(in, options, notices);
            long row = 0;
            var checksum = new CRC32C();
            for (; row < from.totals().rows() && skip(reader, checksum); row++) {
                pump.canStopped();
            }
            boolean isSame = row == 0 || cursorOf(checksum).equals(ByteString.copyFrom(from.cursor()));
            if (row < from.totals().rows() || !isSame) {
                throw new IOException(
                        "the rows up to here are not those that were imported; start again without --resume");
            }
            while (move(reader, row++, checksum, pump)) {
                pump.reached(0, cursorOf(checksum));
            }
            var end = new Line(reader.line(), row);
            reader.missingRows()
                    .filter(missing -> !isPartial)
                    .map(missing ->
                            missing + "; copy or export it again. If you have selected these rows, add --partial")
                    .or(keys::problem)
                    .ifPresent(problem -> pump.invalid(end, problem));
        } catch (IOException e) {
            String problem = e instanceof CharacterCodingException
                    ? "not " + options.charset()
                            + ". Save the file as UTF-8, or name its encoding with --charset, such as "
                            + "windows-1252 for Excel's CSV in Western Europe and America, or UTF-16 for its Unicode Text"
                    : e.getMessage();
            boolean hasLine = e instanceof RecordReader.LineException;
            throw new IOException((reader == null || hasLine ? "" : "after line " + reader.line() + ": ") + problem, e);
        }
    }

    private static ByteString cursorOf(CRC32C checksum) {
        return ByteString.copyFrom(Ints.toByteArray((int) checksum.getValue()));
    }

    private @Nullable Row next(RowReader reader, CRC32C checksum) throws IOException {
        Row row = reader.next();
        if (row != null) {
            keys.add(row.key(), reader.line());
            checksum.update(row.key().asReadOnlyByteBuffer());
            for (var element : row.elements()) {
                element.items().forEach(item -> checksum.update(item.asReadOnlyByteBuffer()));
            }
        }
        return row;
    }

    /** Skips one row, valid or not. Returns false at the end of the file. */
    private boolean skip(RowReader reader, CRC32C checksum) throws IOException {
        try {
            return next(reader, checksum) != null;
        } catch (Row.InvalidRowException reportedEarlier) {
            return true;
        }
    }

    /** Passes the next row to the pump, or reports it as invalid. Returns false at the end of the file. */
    private boolean move(RowReader reader, long rowsBefore, CRC32C checksum, Pump<Line> pump) throws IOException {
        try {
            Row row = next(reader, checksum);
            if (row == null) {
                return false;
            }
            pump.write(new Line(reader.line(), rowsBefore), row);
        } catch (Row.InvalidRowException e) {
            pump.invalid(new Line(reader.line(), rowsBefore), Exceptions.messageOf(e));
        }
        return true;
    }
}
