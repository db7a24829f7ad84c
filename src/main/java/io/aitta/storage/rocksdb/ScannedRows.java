package io.aitta.storage.rocksdb;

import org.rocksdb.RocksDBException;

/** The rows of one page of a scan, in its order. */
interface ScannedRows {
    /** Moves to the next row; false at the end. */
    boolean next() throws RocksDBException;

    byte[] rowKey();

    byte[] value() throws RocksDBException;

    int valueLength() throws RocksDBException;
}
