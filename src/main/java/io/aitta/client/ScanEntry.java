package io.aitta.client;

import com.google.protobuf.ByteString;

/**
 * One key of a scan.
 *
 * @param value the value and its version. The bytes are empty with {@link ScanOptions#keysOnly}, and for a hash
 * @param fields the number of fields if the key holds a hash, as created by Redis clients; 0 if it holds a value
 */
public record ScanEntry(ByteString key, VersionedValue value, long fields) {}
