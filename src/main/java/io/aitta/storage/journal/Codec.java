package io.aitta.storage.journal;

import org.apache.pekko.serialization.Serialization;
import org.apache.pekko.serialization.Serializer;
import org.apache.pekko.serialization.Serializers;

/** Converts objects to rows using Pekko serialization: serializer id, manifest and payload. Thread-safe. */
final class Codec {
    private final Serialization serialization;

    Codec(Serialization serialization) {
        this.serialization = serialization;
    }

    /**
     * Serializes an event or a checkpoint into a row. For a checkpoint, {@code writer} and {@code adapterManifest} are
     * empty.
     */
    EventRow encode(long sequenceNumber, String writer, long writtenAtMillis, String adapterManifest, Object payload) {
        Serializer serializer = serialization.findSerializerFor(payload);
        byte[] bytes = (byte[]) serialization.serialize(payload).get();
        String manifest = Serializers.manifestFor(serializer, payload);
        return new EventRow(
                sequenceNumber, writer, writtenAtMillis, adapterManifest, serializer.identifier(), manifest, bytes);
    }

    Object decode(EventRow row) {
        return serialization
                .deserialize(row.payload(), row.serializerId(), row.serializerManifest())
                .get();
    }
}
