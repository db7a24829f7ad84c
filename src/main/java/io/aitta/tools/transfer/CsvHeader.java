package io.aitta.tools.transfer;

import static io.aitta.common.OutsideText.quoted;

import com.fasterxml.jackson.core.JsonProcessingException;
import com.fasterxml.jackson.core.JsonToken;
import com.fasterxml.jackson.dataformat.csv.CsvFactory;
import com.fasterxml.jackson.dataformat.csv.CsvParser;
import com.fasterxml.jackson.dataformat.csv.CsvSchema;
import com.google.common.base.CharMatcher;
import java.io.IOException;
import java.io.Reader;
import java.io.StringReader;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.regex.Pattern;

/**
 * The header of a CSV file, which shows how the file is written. It is the first line that some separator splits into all required
 * columns. So the separator is never guessed from the data.
 *
 * @param line the number of its line, from 1
 * @param offset the number of characters before that line
 * @param quotes whether quotation marks enclose cells. Otherwise they are text
 * @param isSpaced whether a space follows each separator
 * @param hasTitle whether there is text above the header
 */
record CsvHeader(
        int line, int offset, List<String> cells, char separator, boolean quotes, boolean isSpaced, boolean hasTitle) {
    private static final int SEARCHED_LINES = 50;
    private static final Pattern LINE = Pattern.compile("([^\r\n]*)(?:\r\n|\r|\n|\\z)");

    /** A parser takes this feature only from its factory. */
    private static final CsvFactory TRIMMING = RowFormat.CSV_FACTORY.copy().enable(CsvParser.Feature.TRIM_SPACES);

    /**
     * @param start the beginning of the file
     * @throws IOException if there is no header, or a line above it may be data
     */
    static CsvHeader find(String start, CsvDialect dialect, ReadOptions options) throws IOException {
        boolean isGiven = dialect.headerLine() > 0;
        var lines = LINE.matcher(start);
        var offsetsAbove = new ArrayList<Integer>();
        List<String> widest = List.of();
        for (int line = 1; line <= (isGiven ? dialect.headerLine() : SEARCHED_LINES) && lines.find(); line++) {
            if (line < dialect.headerLine()) {
                continue;
            }
            String rest = start.substring(lines.start());
            // A header with one column has the first separator.
            for (char separator : (dialect.isTsv() ? "\t,;|" : ",;\t|").toCharArray()) {
                var plain = firstRow(rest, separator, false, false);
                boolean quotes = dialect.quotes() == null ? showsQuoting(plain, separator) : dialect.quotes();
                var cells = firstRow(rest, separator, quotes, true);
                if (options.requiredColumns().stream()
                        .allMatch(column -> cells.stream().anyMatch(cell -> FieldNames.areAlike(column, cell)))) {
                    var untrimmed = firstRow(rest, separator, quotes, false);
                    boolean isSpaced = filled(cells) > 1
                            && untrimmed.stream().skip(1).allMatch(cell -> cell.isEmpty() || cell.startsWith(" "));
                    boolean hasTitle = false;
                    for (int offset : offsetsAbove) {
                        hasTitle |= isTitle(firstRow(start.substring(offset), separator, quotes, true), cells, line);
                    }
                    return new CsvHeader(line, lines.start(), cells, separator, quotes, isSpaced, hasTitle);
                }
                widest = filled(cells) > filled(widest) ? cells : widest;
            }
            offsetsAbove.add(lines.start());
        }
        throw new IOException("there is no header with " + FieldNames.list(options.requiredColumns())
                + (isGiven ? " in line " + dialect.headerLine() : " in the first " + SEARCHED_LINES + " lines")
                + ", but a line with " + FieldNames.list(widest)
                + (options.records() == null
                        ? ". Add a header, or name the key's column with --key to store whole records"
                        : ". Add a header, or correct --key"));
    }

    /** Files with commas or semicolons follow RFC 4180. Those with tabs or bars often have no quoting at all. */
    private static boolean showsQuoting(List<String> header, char separator) {
        return separator == ','
                || separator == ';'
                || header.stream().anyMatch(cell -> cell.strip().startsWith("\""));
    }

    /** @throws IOException if the cells may be a record, as in a file that has been sorted with its header */
    private static boolean isTitle(List<String> cells, List<String> header, int headerLine) throws IOException {
        if (filled(cells) >= Math.min(2, filled(header))) {
            throw new IOException("above the header, the line that begins with " + quoted(cells.get(0))
                    + " may be data. Move the header to the top, or leave out what is above it with --header-line "
                    + headerLine);
        }
        return filled(cells) > 0;
    }

    private static long filled(List<String> cells) {
        return cells.stream().filter(cell -> !isBlank(cell)).count();
    }

    static boolean isBlank(String cell) {
        return CharMatcher.whitespace().matchesAllOf(cell);
    }

    private static List<String> firstRow(String text, char separator, boolean quotes, boolean trims)
            throws IOException {
        var cells = new ArrayList<String>();
        try (var csv = parserOf(new StringReader(text), separator, quotes, trims)) {
            csv.nextToken();
            while (csv.nextToken() == JsonToken.VALUE_STRING) {
                cells.add(csv.getText());
            }
            return Collections.unmodifiableList(cells);
        } catch (JsonProcessingException titleOrOtherSeparator) {
            return text.lines().limit(1).toList();
        }
    }

    /** Returns a parser that is before the first row. */
    static CsvParser parserOf(Reader text, char separator, boolean quotes, boolean trims) throws IOException {
        CsvParser csv = (trims ? TRIMMING : RowFormat.CSV_FACTORY).createParser(text);
        csv.enable(CsvParser.Feature.WRAP_AS_ARRAY);
        var schema = CsvSchema.emptySchema().withColumnSeparator(separator);
        csv.setSchema(quotes ? schema : schema.withoutQuoteChar());
        csv.nextToken();
        return csv;
    }
}
