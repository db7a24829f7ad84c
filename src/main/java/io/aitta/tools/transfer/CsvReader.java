package io.aitta.tools.transfer;

import static io.aitta.common.OutsideText.quoted;

import com.fasterxml.jackson.core.JsonProcessingException;
import com.fasterxml.jackson.core.JsonToken;
import com.fasterxml.jackson.dataformat.csv.CsvParser;
import com.google.common.base.CharMatcher;
import io.aitta.common.ByteOrderMark;
import io.aitta.common.OutsideText;
import io.aitta.tools.transfer.Row.InvalidRowException;
import java.io.BufferedReader;
import java.io.IOException;
import java.nio.CharBuffer;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.ObjLongConsumer;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/** Reads the rows below a {@link CsvHeader}. Empty rows, and empty columns without a name, are no data. */
final class CsvReader implements RecordReader {
    /** The header must begin within this many characters. */
    private static final int START_CHARACTERS = 64 << 10;

    /** As in Excel. */
    private static final int MAX_COLUMNS = 16_384;

    private static final Pattern TOTAL = Pattern.compile("(Grand )?(Total|TOTAL|Sum)s?:?");

    private final ReadOptions options;
    private final ObjLongConsumer<String> notices;
    private final CsvHeader header;
    private final CsvParser csv;

    /** The name of each column, which may be empty. The list ends with the last name. */
    private final List<String> columns;

    private final boolean mayHaveStraySpaces;
    private boolean hasRows;
    private long line;

    /** Whether the last row has an empty cell without quotes. */
    private boolean hasGap;

    CsvReader(BufferedReader in, ReadOptions options, ObjLongConsumer<String> notices) throws IOException {
        this.options = options;
        this.notices = notices;
        String start = peek(in);
        if (!start.isEmpty() && new String(RowFormat.CSV.header(), StandardCharsets.UTF_8).startsWith(start)) {
            throw new IOException(
                    "the input ends before its first row: it is truncated, or its export has not completed");
        }
        String text = ByteOrderMark.strip(start);
        header = text.isEmpty() ? new CsvHeader(1, 0, ',', false, false) : CsvHeader.find(text, options);
        if (header.hasTitle()) {
            notices.accept("the text above the header in line " + header.line() + " is not imported", 1);
        }
        in.skip(start.length() - text.length() + header.offset());
        boolean trims = options.trims() || header.isSpaced();
        csv = CsvHeader.parserOf(in, header.separator(), trims);
        csv.enable(CsvParser.Feature.EMPTY_UNQUOTED_STRING_AS_NULL);
        columns = namesOf(cells());
        Set<String> seen = new HashSet<>();
        for (String name : columns) {
            if (!name.isEmpty() && !seen.add(name)) {
                throw new IOException("the header has the column " + quoted(name) + " twice; rename one");
            }
        }
        // An export quotes all its cells.
        mayHaveStraySpaces = !trims && !columns.contains(RowFormat.KEY_ENCODING);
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
    public @Nullable Map<String, Field> next() throws IOException {
        List<String> cells = cells();
        while (!cells.isEmpty() && (widthOf(cells) == 0 || repeatsHeader(cells))) {
            cells = cells();
        }
        if (cells.isEmpty()) {
            return null;
        }
        boolean isTotal = hasRows && hasGap && TOTAL.matcher(cells.get(0)).matches();
        hasRows = true;
        if (isTotal) {
            throw new InvalidRowException("this looks like a row of totals. Delete it, or pass --on-error skip. "
                    + "If it is data, write its empty cells as \"\"");
        } else if (cells.size() < columns.size()) {
            throw new InvalidRowException(wrongWidth(cells.size()));
        }
        var fields = new LinkedHashMap<String, Field>();
        for (int i = 0; i < cells.size(); i++) {
            String cell = cells.get(i);
            if (i < columns.size() && !columns.get(i).isEmpty()) {
                fields.put(columns.get(i), new Field(Kind.STRING, cell));
                if (mayHaveStraySpaces && (cell.startsWith(" ") || cell.endsWith(" "))) {
                    notices.accept(
                            "the spaces around a cell are imported with it; --trim removes those outside quotes", line);
                }
            } else if (!CsvHeader.isBlank(cell) && !options.ignores("column " + (i + 1))) {
                throw new InvalidRowException((i < columns.size() ? "a column has no name" : wrongWidth(widthOf(cells)))
                        + ". Quote a cell that contains " + quoted("" + header.separator()) + ", or name the column of "
                        + quoted(cell) + " in the header, or pass --ignore 'column " + (i + 1) + "'");
            }
        }
        return fields;
    }

    private String wrongWidth(int cells) {
        return "there are " + columns.size() + " columns, but this row has " + cells;
    }

    /** Joined files repeat their header. But the row "key,value" may well be data. */
    private boolean repeatsHeader(List<String> cells) {
        return (options.records() != null || columns.size() > 2)
                && cells.get(0).contains(columns.get(0))
                && namesOf(cells).equals(columns);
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
                    problem.startsWith("Missing closing quote")
                            ? TRUNCATED + ", or a quote is not closed"
                            : OutsideText.line(problem) + "; within a quoted cell, write a quote twice",
                    e);
        }
    }

    @Override
    public long line() {
        return line;
    }
}
