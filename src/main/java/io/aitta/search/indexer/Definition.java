package io.aitta.search.indexer;

import com.google.protobuf.ByteString;
import io.aitta.kv.indexes.Schema;

/** @param id identifies the index and its schema within the history of the partition; FT.ALTER assigns a new id */
public record Definition(long id, ByteString name, Schema schema) {}
