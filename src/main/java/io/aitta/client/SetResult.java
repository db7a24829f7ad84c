package io.aitta.client;

import java.util.Optional;

/**
 * The result of {@link AittaTable#set(com.google.protobuf.ByteString, com.google.protobuf.ByteString, SetOptions)}.
 *
 * @param applied whether the condition held. If not, nothing was written
 * @param version the version of the key now; 0 if it has no value
 * @param previous the previous value, if {@link SetOptions#returningPrevious} asked for it and there was one
 */
public record SetResult(boolean applied, long version, Optional<VersionedValue> previous) {}
