package io.aitta.api;

import java.lang.invoke.MethodHandles;
import java.util.List;
import org.apache.pekko.http.javadsl.model.Host;
import org.apache.pekko.http.javadsl.model.HttpEntity;
import org.apache.pekko.http.javadsl.model.Query;
import org.apache.pekko.http.javadsl.model.Uri;

/**
 * Prevents class initialization deadlocks in Pekko HTTP. Some of its classes have a constant that is an instance of a
 * subclass. If one thread begins to initialize the class while another begins with the subclass, they wait for each other
 * forever (JLS 12.4.2), and so does every later request.
 */
public final class PekkoHttpClasses {
    static final List<Class<?>> CYCLIC = List.of(Host.class, HttpEntity.ChunkStreamPart.class, Query.class, Uri.class);

    private PekkoHttpClasses() {}

    /** Initializes these classes on the calling thread. Call it before a port accepts requests. */
    public static void initialize() {
        try {
            for (var type : CYCLIC) {
                MethodHandles.publicLookup().ensureInitialized(type);
            }
        } catch (IllegalAccessException e) {
            throw new IllegalStateException("these classes are public", e);
        }
    }
}
