package io.aitta.tools.cli.keys;

import com.google.common.base.Enums;
import io.aitta.common.Exceptions;
import io.aitta.tools.cli.command.CommandException;
import io.aitta.tools.cli.text.Text;
import io.aitta.tools.transfer.KeyTemplate;
import io.aitta.tools.transfer.ReadOptions;
import io.aitta.tools.transfer.RecordMapping;
import io.aitta.tools.transfer.RowFormat;
import java.nio.charset.Charset;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Option;

/** The options of {@code import} that say how to read a CSV or JSON file. */
final class ReadOptionsMixin {
    @Option(
            names = "--key",
            paramLabel = "TEMPLATE",
            description =
                    "Store each record whole, under a key from its fields: the name of a field, or a template such "
                            + "as 'user:{id}'. Write {{ and }} for the braces of a hash tag.")
    private @Nullable String key;

    @Option(
            names = "--as",
            paramLabel = "json|hash|string",
            description = "With --key, store a record as a JSON document (default), a hash, or a string of JSON.")
    private @Nullable String form;

    @Option(names = "--ignore", paramLabel = "FIELD", description = "Leave out a field or a column. May be repeated.")
    private List<String> ignored = new ArrayList<>();

    @Option(
            names = "--charset",
            paramLabel = "NAME",
            description = "The encoding of the file, such as windows-1252 or UTF-16 (default: UTF-8).")
    private @Nullable String charset;

    @Option(
            names = "--header-line",
            paramLabel = "N",
            description =
                    "The line of the CSV header (default: the first that names the columns of the key and the value).")
    private @Nullable Integer headerLine;

    @Option(
            names = "--trim",
            description = "Remove the spaces around CSV cells, outside quotes (default: only if the header has a space "
                    + "after each separator).")
    private boolean trims;

    /** For a source that is no text file. */
    void checkUnused() {
        if (key != null || form != null || !ignored.isEmpty() || charset != null || headerLine != null || trims) {
            throw CommandException.badInput(
                    "--key, --as, --ignore, --charset, --header-line and --trim are only for CSV and JSON files");
        }
    }

    ReadOptions options(RowFormat format) {
        if (format != RowFormat.CSV && (headerLine != null || trims)) {
            throw CommandException.badInput("--header-line and --trim are only for CSV files");
        } else if (headerLine != null && headerLine < 1) {
            throw CommandException.badInput("--header-line counts from 1");
        }
        return new ReadOptions(
                format, charset(), headerLine == null ? 0 : headerLine, trims, List.copyOf(ignored), records());
    }

    private Charset charset() {
        String name = charset;
        if (name == null) {
            return StandardCharsets.UTF_8;
        }
        try {
            return Charset.forName(name);
        } catch (IllegalArgumentException unknown) {
            throw CommandException.badInput(
                    "--charset is a name such as windows-1252 or UTF-16, not " + Text.quote(name));
        }
    }

    private @Nullable RecordMapping records() {
        if (key == null) {
            if (form != null) {
                throw CommandException.badInput("--as needs --key");
            }
            return null;
        }
        String word = form == null ? "json" : form;
        var as = Enums.getIfPresent(RecordMapping.Form.class, word.toUpperCase(Locale.ROOT))
                .toJavaUtil()
                .orElseThrow(() -> CommandException.badInput("--as is json, hash or string, not " + Text.quote(word)));
        try {
            return new RecordMapping(KeyTemplate.parse(key), as);
        } catch (IllegalArgumentException e) {
            throw CommandException.badInput("--key " + Exceptions.messageOf(e));
        }
    }
}
