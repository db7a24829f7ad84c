package io.aitta.cli.tools.transfer;

/**
 * The progress of an export.
 *
 * @param rows the number of rows in the file, including those written before the export was resumed
 * @param bytes the size of the file in bytes
 */
public record ExportProgress(long rows, long bytes) {}
