package io.aitta.client;

import java.util.Optional;

/**
 * The result of {@link AittaTable#delete(com.google.protobuf.ByteString, DeleteOptions)}.
 *
 * @param applied whether the condition held. If not, nothing was removed
 * @param existed whether the key existed
 * @param version the version of the key now; 0 if it has no value
 * @param previous the previous value, if {@link DeleteOptions#returningPrevious} asked for it and there was one
 */
public record DeleteResult(boolean applied, boolean existed, long version, Optional<VersionedValue> previous) {}
