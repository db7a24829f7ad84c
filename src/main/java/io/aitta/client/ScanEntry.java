package io.aitta.client;

import com.google.protobuf.ByteString;
import io.aitta.proto.v1.ValueType;

/**
 * One key of a scan.
 *
 * @param value the value and its version. The bytes are empty with {@link ScanOptions#keysOnly}, and for a collection
 * @param fields the number of elements of a collection, which {@link AittaTable#execute} can read; 0 for a string
 */
public record ScanEntry(ByteString key, VersionedValue value, ValueType type, long fields) {}
