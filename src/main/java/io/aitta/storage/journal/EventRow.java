package io.aitta.storage.journal;

/**
 * One row of a binlog as it is stored: an event, or a checkpoint. In a checkpoint, {@code writer} and
 * {@code adapterManifest} are empty.
 *
 * @param serializerManifest never null
 */
public record EventRow(
        long sequenceNumber,
        String writer,
        long writtenAtMillis,
        String adapterManifest,
        int serializerId,
        String serializerManifest,
        byte[] payload) {}
