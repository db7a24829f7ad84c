package io.aitta.platform.internals;

import com.typesafe.config.ConfigFactory;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;
import org.h2.engine.Constants;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Compares the versions of Pekko and H2 on the class path with the versions in pom.xml, for which this package was
 * built and tested. They can differ in an application that embeds a node.
 *
 * <p>Another patch release causes only a warning, so that an application can take security fixes. Another minor or
 * major release is rejected: changed internals could fail long after the start, or cost H2's file its durability.
 * Of each project, only the core module is checked.
 */
public final class LibraryVersions {
    private static final Logger log = LoggerFactory.getLogger(LibraryVersions.class);
    private static final String BUILT_FOR = "io/aitta/platform/internals/built-for.properties";
    private static final String UNKNOWN = "unknown";
    private static final String H2 = "H2 (com.h2database:h2)";
    private static final String ADVICE_FOR_TESTS =
            "A test can instead use AittaExtension.cluster(n), and also depend on"
                    + " io.aitta:aitta with the classifier 'node'. Its nodes then have their own libraries.";

    /** @param name the library's name for the user, with its Maven artifacts */
    record Library(String name, String builtFor, String found) {
        /** Why a node must not run with this library, and what to do; absent if it may. */
        Optional<String> problem() {
            if (isUnknown() || minorRelease(builtFor).equals(minorRelease(found))) {
                return Optional.empty();
            }
            return Optional.of(difference() + " Aitta uses internals of this library, which may differ in that release."
                    + " Set the version to " + builtFor + " in your build's dependency management."
                    + (name.equals(H2) ? adviceForSpring("h2", builtFor) : ""));
        }

        /** What the user should know about a library that has no {@link #problem}. */
        Optional<String> warning() {
            if (isUnknown()) {
                return Optional.of(difference() + " The versions cannot be compared. If you repackage the jars, keep"
                        + " Pekko's *version.conf files and " + BUILT_FOR + ".");
            }
            if (builtFor.equals(found)) {
                return Optional.empty();
            }
            return Optional.of(difference() + " Another patch release should work, but has not been tested. If the node"
                    + " fails with a LinkageError, use version " + builtFor + ".");
        }

        private boolean isUnknown() {
            return builtFor.equals(UNKNOWN) || found.equals(UNKNOWN);
        }

        private String difference() {
            return "The version of " + name + " on the class path is " + found
                    + ", and the version that Aitta was built" + " for is " + builtFor + ".";
        }

        /** For example, [1, 7] for "1.7.1". */
        private static List<String> minorRelease(String version) {
            return Stream.of(version.split("\\.")).limit(2).toList();
        }
    }

    private LibraryVersions() {}

    /** Logs a warning for each untested patch release, and returns the reasons why a node must not start, if any. */
    public static Optional<String> check() {
        var problems = new ArrayList<String>();
        for (var library : onClassPath()) {
            library.problem()
                    .ifPresentOrElse(problems::add, () -> library.warning().ifPresent(log::warn));
        }
        nettyProblem(LibraryVersions.class.getClassLoader()).ifPresent(problems::add);
        return problems.isEmpty()
                ? Optional.empty()
                : Optional.of(String.join("\n", problems) + "\n" + ADVICE_FOR_TESTS);
    }

    /** A node uses only Netty's public API, but that of release 4.2. */
    static Optional<String> nettyProblem(ClassLoader classPath) {
        if (classPath.getResource("io/netty/channel/IoEventLoop.class") != null) {
            return Optional.empty();
        }
        String builtFor = read(BUILT_FOR, "netty");
        return Optional.of("The class path has no Netty 4.2. Import io.netty:netty-bom " + builtFor
                + " first in your build's dependency management." + adviceForSpring("netty", builtFor));
    }

    private static String adviceForSpring(String library, String version) {
        return " With Spring Boot's parent POM, set the property " + library + ".version=" + version + ".";
    }

    /** Does not use the jars' manifests, because an application that is packaged as one jar loses them. */
    static List<Library> onClassPath() {
        return List.of(
                new Library(
                        "Pekko (org.apache.pekko:pekko-actor and its sibling modules)",
                        read(BUILT_FOR, "pekko"),
                        read("version.conf", "pekko.version")),
                new Library(
                        "Pekko HTTP (org.apache.pekko:pekko-http and pekko-http-core)",
                        read(BUILT_FOR, "pekko-http"),
                        read("pekko-http-version.conf", "pekko.http.version")),
                new Library(
                        "Pekko gRPC (org.apache.pekko:pekko-grpc-runtime)",
                        read(BUILT_FOR, "pekko-grpc"),
                        read("pekko-grpc-version.conf", "pekko.grpc.version")),
                // VERSION is not a compile-time constant, so it is read from the H2 that is running.
                new Library(H2, read(BUILT_FOR, "h2"), Constants.VERSION));
    }

    private static String read(String resource, String key) {
        var config = ConfigFactory.parseResources(LibraryVersions.class.getClassLoader(), resource);
        return config.hasPath(key) ? config.getString(key) : UNKNOWN;
    }
}
