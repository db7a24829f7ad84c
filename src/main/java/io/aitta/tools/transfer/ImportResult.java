package io.aitta.tools.transfer;

/**
 * What an import prints.
 *
 * @param rows the number of rows that were processed, including those before the import was resumed
 * @param kept rows that were not written because their keys existed
 */
public record ImportResult(long rows, long written, long kept, long failed, boolean complete) {
    public ImportResult(long rows, Totals totals, boolean complete) {
        this(rows, totals.written(), totals.leftOut(), totals.failed(), complete);
    }
}
