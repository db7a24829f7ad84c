package io.aitta.common;

import io.aitta.proto.v1.TopEntry;
import io.aitta.proto.v1.TopOrder;

/** What the nodes and the command line both need to know about the entries of {@code aitta top}. */
public final class TopEntries {
    private TopEntries() {}

    /** The entry's value in the measure by which the lists are sorted. */
    public static double valueOf(TopEntry entry, TopOrder order) {
        return switch (order) {
            case TOP_ORDER_BYTES -> entry.getBytesPerSecond();
            case TOP_ORDER_TIME -> entry.getExecutionMillisPerSecond();
            case TOP_ORDER_UNSPECIFIED, TOP_ORDER_REQUESTS, UNRECOGNIZED -> entry.getRequestsPerSecond();
        };
    }
}
