package io.aitta.arch;

import java.lang.reflect.Field;
import org.apache.pekko.actor.typed.Props;
import org.apache.pekko.cluster.Reachability;
import org.apache.pekko.http.shaded.com.twitter.hpack.Decoder;
import org.h2.mvstore.MVStore;

/** Planted uses of library internals, each of which {@link LayersTest} must detect. This code never runs. */
final class FenceViolations {
    private FenceViolations() {}

    static final class H2Class {
        MVStore store;
    }

    static final class ClassInAnInternalPackage {
        Decoder decoder;
    }

    static final class AnnotatedClass {
        Reachability reachability;
    }

    static final class AnnotatedMethod {
        Props use(Props props) {
            return props.withNext(props);
        }
    }

    static final class PrivateField {
        void use(Field field) {
            field.setAccessible(true);
        }
    }
}
