package io.aitta.tools.transfer;

import java.util.Set;
import org.jspecify.annotations.Nullable;

/**
 * What the user has said about a CSV file. Where that is nothing, and a row can be read in two ways, {@link CsvReader} stops.
 *
 * @param isTsv whether the file is declared as text/tab-separated-values, which has no quoting
 * @param headerLine the line of the header, from 1; 0 to search for it
 * @param quotes whether quotation marks enclose cells; null if unknown
 * @param trims whether to remove the spaces around unquoted cells; null if unknown
 */
public record CsvDialect(
        boolean isTsv,
        int headerLine,
        @Nullable Boolean quotes,
        @Nullable Boolean trims,
        Set<OddRow> skipped,
        Set<OddRow> kept) {
    static final CsvDialect DEFAULT = new CsvDialect(false, 0, null, null, Set.of(), Set.of());

    /** A row that may or may not be a record. */
    public enum OddRow {
        HEADER("this row repeats the header, as in joined files"),
        TOTAL("this looks like a row of totals"),
        NOTE("this row has no separator, like a note, or the rest of a cell that lacks its quotes");

        final String description;

        OddRow(String description) {
            this.description = description;
        }
    }
}
