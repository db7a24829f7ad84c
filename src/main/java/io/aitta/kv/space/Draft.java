package io.aitta.kv.space;

import io.aitta.kv.rows.RowReader;
import io.aitta.proto.record.v1.Change;
import java.util.function.Consumer;

/**
 * The rows of a collection that a transaction or script has stored as a whole, as ZUNIONSTORE does. Such a collection
 * is often temporary. So its rows stay in the buffer of the command, where later commands read them, and become part of
 * the log entry only if the collection still exists when the operation ends.
 *
 * @param rows reads the collection as the command has stored it
 * @param size the number of rows
 * @param bytes what the rows would count toward the size limit of the operation
 * @param fields adds the rows to the change that has created the collection
 */
public record Draft(RowReader rows, long size, long bytes, Consumer<Change.Builder> fields) {
    /**
     * What the rows of a draft count toward the size limit. A logged row is on the heap three times: in the command's
     * buffer, in its change, and among the rows of the entry.
     */
    public static long countedBytes(long bytes) {
        return bytes / 2;
    }
}
