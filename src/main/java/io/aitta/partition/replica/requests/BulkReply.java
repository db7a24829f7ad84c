package io.aitta.partition.replica.requests;

/** The response to a query that {@code BulkReads} serves. */
public sealed interface BulkReply permits ScanReply, ChangesReply, CountReply, SearchReply, RunReply, PinnedReply {}
