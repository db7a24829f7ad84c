package io.aitta.redis.rdb;

import io.aitta.kv.types.Element;
import java.util.ArrayList;
import java.util.function.Consumer;

/**
 * Consecutive elements of a value that is being encoded. RDB has each count before its elements, so the elements are
 * collected first. An implementation may keep them on disk.
 */
public interface Section {
    void add(Element element);

    long size();

    /** Passes on the elements in the order in which they were added. */
    void forEach(Consumer<Element> receiver);

    static Section inMemory() {
        var elements = new ArrayList<Element>();
        return new Section() {
            @Override
            public void add(Element element) {
                elements.add(element);
            }

            @Override
            public long size() {
                return elements.size();
            }

            @Override
            public void forEach(Consumer<Element> receiver) {
                elements.forEach(receiver);
            }
        };
    }
}
