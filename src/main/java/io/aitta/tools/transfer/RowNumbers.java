package io.aitta.tools.transfer;

import com.google.common.base.Strings;
import com.google.common.primitives.Longs;
import java.util.Optional;
import java.util.function.UnaryOperator;
import org.jspecify.annotations.Nullable;

/**
 * Tells whether a file has all rows of the exports that it was made from. An export numbers its rows, and marks the last one. The
 * rows may have been sorted, and several files joined. Rows without a number are from other programs or from release 0.6.0 and
 * earlier, and are not counted. Not thread-safe.
 */
final class RowNumbers {
    private long rows;
    private long exportedRows;

    /** The sum of the numbers read, less that of all numbers up to each last row. A repeated row must not hide a missing one. */
    private long balance;

    /**
     * @param field returns the text of a column; null if the row does not have it
     * @return whether the row has a number
     */
    boolean add(UnaryOperator<@Nullable String> field) {
        Long number = Longs.tryParse(Strings.nullToEmpty(field.apply(RowFormat.NUMBER)));
        if (number == null) {
            return false;
        }
        rows++;
        balance += number;
        if ("true".equalsIgnoreCase(field.apply(RowFormat.LAST))) {
            exportedRows += number;
            balance -= number % 2 == 0 ? number / 2 * (number + 1) : (number + 1) / 2 * number;
        }
        return true;
    }

    /** At the end of the file, says what it lacks. */
    Optional<String> problem() {
        if (rows == exportedRows && balance == 0) {
            return Optional.empty();
        } else if (rows < exportedRows) {
            return Optional.of("the input has only " + rows + " of the " + exportedRows + " rows of its export");
        }
        return Optional.of(
                exportedRows == 0
                        ? "the input lacks the last row of its export, so it is truncated"
                        : "the input lacks or repeats rows of its export");
    }
}
