package io.aitta.tools.transfer;

import static io.aitta.common.OutsideText.quoted;

import com.fasterxml.jackson.core.JsonProcessingException;
import com.fasterxml.jackson.core.JsonToken;
import com.fasterxml.jackson.dataformat.csv.CsvParser;
import com.google.common.base.CharMatcher;
import io.aitta.common.ByteOrderMark;
import io.aitta.common.OutsideText;
import io.aitta.tools.transfer.CsvDialect.OddRow;
import io.aitta.tools.transfer.Field.Kind;
import io.aitta.tools.transfer.Row.InvalidRowException;
import java.io.BufferedReader;
import java.io.FilterReader;
import java.io.IOException;
import java.io.Reader;
import java.nio.CharBuffer;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Set;
import java.util.function.ObjLongConsumer;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/**
 * Reads the rows below a {@link CsvHeader}. Empty rows, and empty columns without a name, are no data. A doubt about the dialect
 * concerns the whole file, so it is an {@link IOException}, which cannot be skipped.
 */
final class CsvReader implements RecordReader {
    /** The header must begin within this many characters. */
    private static final int START_CHARACTERS = 64 << 10;

    /** As in Excel. */
    private static final int MAX_COLUMNS = 16_384;

    private static final Pattern TOTAL = Pattern.compile("(Grand )?(Total|TOTAL|Sum)s?:?");
    private static final String QUOTES_OR_NOT =
            ". Pass --quotes if quotation marks enclose cells, as in a spreadsheet's files, or --no-quotes if they are text";

    private final ReadOptions options;
    private final CsvDialect dialect;
    private final ObjLongConsumer<String> notices;
    private final CsvHeader header;
    private final EndWatcher text;
    private final CsvParser csv;

    /** The name of each column, which may be empty. The list ends with the last name. */
    private final List<String> columns;

    private final boolean isExport;
    private boolean hasRows;
    private long line;

    /** Whether the last row has an empty cell without quotes. */
    private boolean hasGap;

    /** The last cell that was read as text, but may open a quoted cell of several lines; null if there is none. */
    private @Nullable String unclosed;

    /** Notices that the parser has reached the end of the text within a line. */
    private static final class EndWatcher extends FilterReader {
        private boolean isAfterLineBreak;
        private boolean hasEndedWithinLine;

        EndWatcher(Reader in) {
            super(in);
        }

        @Override
        public int read(char[] into, int offset, int length) throws IOException {
            int count = super.read(into, offset, length);
            if (count > 0) {
                isAfterLineBreak = LineReader.isLineBreak(into[offset + count - 1]);
            }
            hasEndedWithinLine = count < 0 && !isAfterLineBreak;
            return count;
        }
    }

    CsvReader(BufferedReader in, CsvDialect dialect, ReadOptions options, ObjLongConsumer<String> notices)
            throws IOException {
        this.options = options;
        this.dialect = dialect;
        this.notices = notices;
        String start = peek(in);
        String content = ByteOrderMark.strip(start);
        if (content.isBlank() && !options.allowsEmpty()) {
            throw new IOException(EMPTY);
        } else if (!start.isEmpty() && new String(RowFormat.CSV.header(), StandardCharsets.UTF_8).startsWith(start)) {
            throw new IOException(
                    "the input ends before its first row: it is truncated, or its export has not completed");
        }
        header = content.isBlank()
                ? new CsvHeader(1, 0, List.of(), ',', true, false, false)
                : CsvHeader.find(content, dialect, options);
        if (header.hasTitle()) {
            notices.accept("the text above the header in line " + header.line() + " is not imported", 1);
        }
        in.skip(start.length() - content.length() + header.offset());
        text = new EndWatcher(in);
        csv = CsvHeader.parserOf(text, header.separator(), header.quotes(), Boolean.TRUE.equals(dialect.trims()));
        csv.enable(CsvParser.Feature.EMPTY_UNQUOTED_STRING_AS_NULL);
        // The header is the first row.
        cells();
        columns = namesOf(header.cells());
        Set<String> seen = new HashSet<>();
        for (String name : columns) {
            if (!name.isEmpty() && !seen.add(name)) {
                throw new IOException("the header has the column " + quoted(name) + " twice; rename one");
            }
        }
        isExport = columns.contains(RowFormat.KEY_ENCODING);
    }

    private static String peek(BufferedReader in) throws IOException {
        var start = CharBuffer.allocate(START_CHARACTERS);
        in.mark(START_CHARACTERS);
        while (start.hasRemaining() && in.read(start) >= 0) {
            // A pipe delivers its text in parts.
        }
        in.reset();
        return start.flip().toString();
    }

    private static List<String> namesOf(List<String> cells) {
        return cells.subList(0, widthOf(cells)).stream()
                .map(cell -> CharMatcher.whitespace().trimFrom(ByteOrderMark.strip(cell)))
                .toList();
    }

    /** The number of cells up to the last one that is not blank. */
    private static int widthOf(List<String> cells) {
        int width = cells.size();
        while (width > 0 && CsvHeader.isBlank(cells.get(width - 1))) {
            width--;
        }
        return width;
    }

    @Override
    public @Nullable Field next() throws IOException {
        for (List<String> cells = cells(); !cells.isEmpty(); cells = cells()) {
            if (widthOf(cells) == 0) {
                continue;
            }
            if (dialect.quotes() == null && !header.quotes()) {
                checkQuotes(cells);
            }
            // An export quotes all its cells.
            if (dialect.trims() == null && !isExport) {
                checkSpaces(cells);
            }
            if (isRecord(cells)) {
                return recordOf(cells);
            }
        }
        return null;
    }

    /** Stops if the row, which was read without quoting, may be from a program that quotes cells. */
    private void checkQuotes(List<String> cells) throws IOException {
        // Such a program quotes a cell that has a separator or a line break, and that cell is now in pieces.
        boolean isSplit = unclosed != null && cells.size() < columns.size();
        boolean isOpen = false;
        for (String cell : cells) {
            isSplit |= isOpen && cell.endsWith("\"");
            if (!cell.startsWith("\"")) {
                continue;
            }
            String inner = cell.substring(1).replace("\"\"", "");
            boolean isEnclosed = !inner.isEmpty() && inner.indexOf('"') == inner.length() - 1;
            if (!dialect.isTsv() || isEnclosed && (cell.contains("\"\"") || cell.contains(","))) {
                throw new LineException(line, "the cell " + quoted(cell) + " can be read in two ways" + QUOTES_OR_NOT);
            } else if (!inner.contains("\"")) {
                unclosed = cell;
                isOpen = true;
            }
            notices.accept("quotation marks are text in a TSV file; --quotes removes those that enclose a cell", line);
        }
        if (unclosed != null && (isSplit || isOpen && cells.size() != columns.size())) {
            throw new LineException(
                    line, "the cell " + quoted(unclosed) + " may continue after a tab or a line break" + QUOTES_OR_NOT);
        }
    }

    private void checkSpaces(List<String> cells) throws IOException {
        for (String cell : cells) {
            if (!cell.startsWith(" ") && !cell.endsWith(" ")) {
                continue;
            } else if (header.isSpaced() || header.quotes() && cell.matches("(?s) +\".*")) {
                throw new LineException(
                        line,
                        "the spaces around " + quoted(cell) + " may be padding. Pass --trim to remove those "
                                + "outside quotes, or --no-trim to keep them");
            }
            notices.accept("the spaces around a cell are imported with it; --trim removes those outside quotes", line);
        }
    }

    /** @throws InvalidRowException if the user must say whether the row is one */
    private boolean isRecord(List<String> cells) {
        boolean isShort = cells.size() < columns.size();
        OddRow odd;
        if (repeatsHeader(cells)) {
            if (isExport) {
                return false;
            }
            // A list of words may well have the word that heads it.
            odd = columns.size() > 1 || dialect.skipped().contains(OddRow.HEADER) ? OddRow.HEADER : null;
        } else if (hasRows && (hasGap || isShort) && TOTAL.matcher(cells.get(0)).matches()) {
            odd = OddRow.TOTAL;
        } else {
            odd = isShort && cells.size() == 1 ? OddRow.NOTE : null;
        }
        hasRows = true;
        if (odd == null || dialect.kept().contains(odd)) {
            return true;
        } else if (dialect.skipped().contains(odd)) {
            return false;
        }
        String word = odd.name().toLowerCase(Locale.ROOT);
        throw new InvalidRowException(odd.description + ". Leave out such rows with --skip-rows " + word
                + ", or import them with --keep-rows " + word);
    }

    /** After the byte order mark of a joined file, the first heading keeps its quotes. */
    private boolean repeatsHeader(List<String> cells) {
        return cells.get(0).equals(ByteOrderMark.CHARACTER + "\"" + columns.get(0) + "\"")
                || cells.get(0).contains(columns.get(0)) && namesOf(cells).equals(columns);
    }

    private Field recordOf(List<String> cells) {
        // Excel may leave out the last, empty cells of a row, but never the line break.
        if (cells.size() < columns.size()) {
            if (text.hasEndedWithinLine) {
                throw new InvalidRowException(TRUNCATED + ". If the row's last cells are empty, add a line break");
            }
            notices.accept("a row has fewer cells than the header, so its last columns are empty", line);
        }
        var fields = new LinkedHashMap<String, Field>();
        for (int i = 0; i < Math.max(cells.size(), columns.size()); i++) {
            String cell = i < cells.size() ? cells.get(i) : "";
            if (i < columns.size() && !columns.get(i).isEmpty()) {
                fields.put(columns.get(i), new Field(Kind.STRING, cell));
            } else if (!CsvHeader.isBlank(cell) && FieldNames.find("column " + (i + 1), options.ignored()) == null) {
                throw new InvalidRowException((i < columns.size()
                                ? "a column has no name"
                                : "there are " + columns.size() + " columns, but this row has " + widthOf(cells))
                        + ". Quote a cell that contains " + quoted("" + header.separator())
                        + (header.quotes() ? "" : " and pass --quotes") + ", or name the column of " + quoted(cell)
                        + " in the header, or pass --ignore 'column " + (i + 1) + "'");
            }
        }
        return new Field(Kind.OBJECT, fields);
    }

    /** Returns the cells of the next row; none at the end. */
    private List<String> cells() throws IOException {
        var cells = new ArrayList<String>();
        hasGap = false;
        try {
            if (csv.nextToken() != JsonToken.START_ARRAY) {
                return cells;
            }
            while (csv.nextToken() != JsonToken.END_ARRAY) {
                if (cells.isEmpty()) {
                    line = header.line() - 1L + csv.currentTokenLocation().getLineNr();
                } else if (cells.size() == MAX_COLUMNS) {
                    throw new IOException("a row has more than " + MAX_COLUMNS + " cells");
                }
                boolean isGap = csv.hasToken(JsonToken.VALUE_NULL);
                hasGap |= isGap;
                cells.add(isGap ? "" : csv.getText());
            }
            return cells;
        } catch (JsonProcessingException e) {
            String problem = e.getOriginalMessage();
            throw new IOException(
                    (problem.startsWith("Missing closing quote")
                                    ? TRUNCATED + ", or a quote is not closed"
                                    : OutsideText.line(problem) + "; within a quoted cell, write a quote twice")
                            + (isExport || !header.quotes()
                                    ? ""
                                    : ". If all quotation marks are text, pass --no-quotes"),
                    e);
        }
    }

    @Override
    public long line() {
        return line;
    }
}
