package io.aitta.kv.types;

import io.aitta.kv.space.KeyspaceEvent;
import io.aitta.proto.record.v1.Change;
import io.aitta.proto.v1.HashField;
import io.aitta.proto.v1.ValueType;
import java.util.List;

/**
 * Translates between the stored rows of collections and their elements, for scans, watches and loads. The store treats every
 * collection as {@link Elements}; the package {@code redis} knows the types, and implements this interface. Thread-safe.
 */
public interface CollectionCodec {

    /** The number of elements of a collection. For the header of a large string, it is the string's length. */
    long length(Value header);

    /** The elements that a change has written or removed, as watchers see them: see {@code Event.fields} in kv.proto. */
    List<HashField> changedElements(Change change);

    /**
     * Adds elements to a collection, and saves the collection.
     *
     * @throws IllegalArgumentException if the elements are malformed; nothing is saved then
     */
    void load(Elements rows, ValueType type, List<Element> elements, KeyspaceEvent event);
}
