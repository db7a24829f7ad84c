package io.aitta.platform.config;

/**
 * Marks the messages between nodes that Jackson serializes as CBOR (see application.conf). Java serialization is off,
 * so a message without this marker fails in the first test that sends it. Implementations are records.
 * {@code AdminMessageModule} tells Jackson about fields that are neither records nor plain values. Raft and all data use
 * protobuf on the peer connections instead.
 */
public interface CborMessage {}
