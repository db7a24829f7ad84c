package io.aitta.tools.cli.keys;

import com.google.common.base.Enums;
import io.aitta.common.Exceptions;
import io.aitta.tools.cli.command.CommandException;
import io.aitta.tools.cli.text.Text;
import io.aitta.tools.transfer.CsvDialect;
import io.aitta.tools.transfer.CsvDialect.OddRow;
import io.aitta.tools.transfer.KeyTemplate;
import io.aitta.tools.transfer.ReadOptions;
import io.aitta.tools.transfer.RecordMapping;
import io.aitta.tools.transfer.RowFormat;
import java.nio.charset.Charset;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Locale;
import java.util.Set;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.Spec;

/** The options of {@code import} that say how to read a CSV or JSON file. */
final class ReadOptionsMixin {
    private static final List<String> CSV_OPTIONS =
            List.of("--header-line", "--quotes", "--trim", "--skip-rows", "--keep-rows");

    @Spec
    private CommandSpec mixin;

    @Spec(Spec.Target.MIXEE)
    private CommandSpec command;

    @Option(
            names = "--key",
            paramLabel = "TEMPLATE",
            description =
                    "Store each record whole, under a key from its fields: the name of a field, or a template such "
                            + "as 'user:{id}'. Write {{ and }} for the braces of a hash tag. In JSON, # is the record's "
                            + "name in an object, or else its index.")
    private @Nullable String key;

    @Option(names = "--value", paramLabel = "FIELD", description = "With --key, store only this field of a record.")
    private @Nullable String value;

    @Option(
            names = "--as",
            paramLabel = "json|hash|string",
            description = "With --key, store a JSON document, a hash, or a string (default: a string for a text or a "
                    + "number, otherwise a document).")
    private @Nullable String form;

    @Option(
            names = "--records",
            paramLabel = "PATH",
            description = "The JSON array or object whose members are the records, such as data.items. A dot alone is "
                    + "the whole file, and * is every member, as in pages.*.items.")
    private @Nullable String recordsPath;

    @Option(
            names = "--base64",
            paramLabel = "FIELD",
            split = ",",
            description = "Decode these fields from base64, such as key,value. 'none' says that there are none.")
    private @Nullable List<String> base64;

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
            names = "--quotes",
            negatable = true,
            description = "Whether quotation marks enclose CSV cells, or are text (default: they enclose cells between "
                    + "commas or semicolons, and if they do so in the header).")
    private @Nullable Boolean quotes;

    @Option(
            names = "--trim",
            negatable = true,
            description = "Remove the spaces around CSV cells, outside quotes (default: keep them, but stop if the "
                    + "header has a space after each separator).")
    private @Nullable Boolean trims;

    @Option(
            names = "--skip-rows",
            paramLabel = "KIND",
            split = ",",
            description =
                    "Leave out CSV rows of these kinds: header (a repeated one), total, or note (a line without a "
                            + "separator).")
    private List<String> skippedRows = new ArrayList<>();

    @Option(
            names = "--keep-rows",
            paramLabel = "KIND",
            split = ",",
            description = "Import CSV rows of these kinds (default: they are errors).")
    private List<String> keptRows = new ArrayList<>();

    @Option(names = "--allow-empty", description = "Accept an input without any text.")
    private boolean allowsEmpty;

    /** For a source that is no text file. */
    void checkUnused() {
        reject(mixin.options().stream().map(option -> option.longestName()).toList(), "CSV and JSON");
    }

    private void reject(List<String> options, String formats) {
        for (String option : options) {
            if (command.commandLine().getParseResult().hasMatchedOption(option)) {
                throw CommandException.badInput(option + " is only for " + formats + " files");
            }
        }
    }

    ReadOptions options(TransferMixin input) {
        boolean isCsv = input.formatToRead() == RowFormat.CSV;
        reject(isCsv ? List.of("--records") : CSV_OPTIONS, isCsv ? "JSON" : "CSV");
        var records = records();
        if (records == null
                && base64 != null
                && !base64.stream().allMatch(field -> field.matches("(?i)key|value|none"))) {
            throw CommandException.badInput("without --key, --base64 takes only key, value or none");
        }
        // Up to release 0.7.0, the export of an empty table is an empty file. But FILE.json is more
        // likely from a program that has failed.
        boolean mayBeOldExport = !input.isPipe()
                && Files.isRegularFile(input.path())
                && !isCsv
                && !input.name().endsWith(".json")
                && records == null
                && recordsPath == null
                && base64 == null;
        return new ReadOptions(
                charset(),
                isCsv ? dialect(input.isTsv()) : null,
                recordsPath,
                List.copyOf(ignored),
                List.of("none").equals(base64) ? List.of() : base64,
                records,
                allowsEmpty || mayBeOldExport);
    }

    private CsvDialect dialect(boolean isTsv) {
        var skipped = rowsOf("--skip-rows", skippedRows);
        var kept = rowsOf("--keep-rows", keptRows);
        if (!Collections.disjoint(skipped, kept)) {
            throw CommandException.badInput("--skip-rows and --keep-rows name the same rows");
        } else if (headerLine != null && headerLine < 1) {
            throw CommandException.badInput("--header-line counts from 1");
        }
        return new CsvDialect(isTsv, headerLine == null ? 0 : headerLine, quotes, trims, skipped, kept);
    }

    private static Set<OddRow> rowsOf(String option, List<String> words) {
        return words.stream()
                .map(word -> constant(OddRow.class, word, option + " is header, total or note"))
                .collect(Collectors.toSet());
    }

    private static <E extends Enum<E>> E constant(Class<E> type, String word, String expected) {
        return Enums.getIfPresent(type, word.toUpperCase(Locale.ROOT))
                .toJavaUtil()
                .orElseThrow(() -> CommandException.badInput(expected + ", not " + Text.quote(word)));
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
            if (form != null || value != null) {
                throw CommandException.badInput((form != null ? "--as" : "--value") + " needs --key");
            }
            return null;
        }
        var as = form == null ? null : constant(RecordMapping.Form.class, form, "--as is json, hash or string");
        try {
            return new RecordMapping(KeyTemplate.parse(key), value == null ? RecordMapping.WHOLE_RECORD : value, as);
        } catch (IllegalArgumentException e) {
            throw CommandException.badInput("--key " + Exceptions.messageOf(e));
        }
    }
}
