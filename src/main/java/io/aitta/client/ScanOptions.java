package io.aitta.client;

import io.aitta.proto.v1.ScanRequest;
import io.aitta.proto.v1.TransactionOperation;

/** The options of a scan. Immutable: each method returns new options. */
public final class ScanOptions {
    /** Reads all keys and values in no particular order, with the maximum page size, from one snapshot per partition. */
    public static final ScanOptions DEFAULT =
            new ScanOptions(ScanRequest.newBuilder(), Long.MAX_VALUE, Integer.MAX_VALUE);

    /** The request template, without the limit, range and cursor. */
    private final ScanRequest request;

    private final long limit;
    private final int pageSize;

    private ScanOptions(ScanRequest.Builder request, long limit, int pageSize) {
        this.request = request.build();
        this.limit = limit;
        this.pageSize = pageSize;
    }

    /** Reads keys and versions only. */
    public ScanOptions keysOnly() {
        return new ScanOptions(request.toBuilder().setKeysOnly(true), limit, pageSize);
    }

    /**
     * Returns the keys in the order of their bytes, across the whole table. This is slower, unless the table was
     * created with an ordered index. If the range has keys of several partitions, each page is read from new snapshots.
     */
    public ScanOptions ordered() {
        return new ScanOptions(request.toBuilder().setOrdered(true), limit, pageSize);
    }

    /** Like {@link #ordered}, in descending order. */
    public ScanOptions reverse() {
        return new ScanOptions(request.toBuilder().setReverse(true), limit, pageSize);
    }

    /**
     * Like {@link #ordered}, and each page comes with the condition that its part of the range is {@linkplain
     * ScanPage#unchanged unchanged}. {@link AittaTable#transact} uses these conditions by itself.
     */
    public ScanOptions withCondition() {
        return new ScanOptions(request.toBuilder().setWithCondition(true), limit, pageSize);
    }

    /**
     * For {@link TableReader#scanPage}: says that no page is wanted after one that has as many entries as the {@link #limit}.
     * The nodes then keep nothing for the scan, and that page may have no cursor. A {@link Scan} says so by itself.
     */
    public ScanOptions endingAtLimit() {
        return endingAtLimit(true);
    }

    ScanOptions endingAtLimit(boolean ends) {
        return new ScanOptions(request.toBuilder().setEndsAtLimit(ends), limit, pageSize);
    }

    /**
     * Lets the scan continue on a newer snapshot if its own is lost: after 30 s without a request for a page, or when a
     * node was lost. Keys that exist during the whole scan still appear exactly once. Without this option, the scan
     * fails with SCAN_EXPIRED.
     */
    public ScanOptions relaxed() {
        return new ScanOptions(request.toBuilder().setRelaxed(true), limit, pageSize);
    }

    /**
     * The maximum number of entries of the whole scan.
     *
     * @throws IllegalArgumentException if it is below 1
     */
    public ScanOptions limit(long limit) {
        return new ScanOptions(request.toBuilder(), positive("a limit", limit), pageSize);
    }

    /**
     * The maximum number of entries of a page. Any page can have fewer.
     *
     * @throws IllegalArgumentException if it is below 1
     */
    public ScanOptions pageSize(int pageSize) {
        return new ScanOptions(request.toBuilder(), limit, (int) positive("a page's size", pageSize));
    }

    /** Returns a request builder for one page. The page size is capped at the scan's limit. */
    ScanRequest.Builder request() {
        return request.toBuilder()
                .setLimit(Math.min(limit, pageSize))
                .setEndsAtLimit(request.getEndsAtLimit() && limit <= pageSize);
    }

    /** @throws IllegalArgumentException if there is an option that only a scan in pages can have */
    TransactionOperation.Scan.Builder operation() {
        if (request.getRelaxed() || request.getWithCondition() || pageSize != DEFAULT.pageSize) {
            throw new IllegalArgumentException(
                    "a scan in a Transaction has no pages, and takes only the options limit, reverse and keysOnly");
        }
        return TransactionOperation.Scan.newBuilder()
                .setLimit(limit == DEFAULT.limit ? 0 : limit)
                .setReverse(request.getReverse())
                .setKeysOnly(request.getKeysOnly());
    }

    int pageSize() {
        return pageSize;
    }

    long limit() {
        return limit;
    }

    private static long positive(String what, long number) {
        if (number < 1) {
            throw new IllegalArgumentException(what + " must be at least 1, not " + number);
        }
        return number;
    }
}
