package io.aitta.api;

import io.aitta.common.Names;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.Topology;

/** The errors for requests that name a table which they cannot use. */
public final class TableNames {
    private TableNames() {}

    /**
     * Returns the error for a table that does not exist, or BAD_TABLE_NAME if the name is not valid. A node that has no
     * topology yet does not know the tables, so it returns a retryable error instead.
     */
    public static ApiException unknown(String name, Topology topology) {
        if (!Names.isTable(name)) {
            return ApiException.inField(ErrorReason.BAD_TABLE_NAME, "table", Names.notATable(name));
        }
        if (topology.getEpoch() == 0) {
            return notKnownYet();
        }
        // The message suggests no other table, because the caller may not be allowed to know its name.
        return ApiException.of(
                        ErrorReason.TABLE_NOT_FOUND,
                        "there is no table '" + name + "'; 'aitta table list' shows the tables")
                .with("table", name);
    }

    /** The retryable error of a node that has no topology yet. */
    public static ApiException notKnownYet() {
        return ApiException.of(
                ErrorReason.STARTING,
                "this node is starting and does not know the tables yet; try again, or ask another node");
    }

    public static ApiException isProtected(String name) {
        return ApiException.inField(ErrorReason.TABLE_PROTECTED, "table", Names.protectedTable(name));
    }
}
