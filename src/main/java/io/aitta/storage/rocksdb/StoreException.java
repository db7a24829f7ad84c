package io.aitta.storage.rocksdb;

import io.aitta.common.CorruptDataException;
import io.aitta.kv.rows.RowReader;

/** The disk under the store failed, or data that was read from it is corrupt. */
public final class StoreException extends RowReader.Failure {
    private static final long serialVersionUID = 1L;

    public StoreException(String message, Throwable cause) {
        super(message, cause);
    }

    public StoreException(String message) {
        super(message, null);
    }

    static StoreException corrupt(String evidence) {
        return new StoreException("the store is corrupt: " + evidence, new CorruptDataException(evidence));
    }
}
