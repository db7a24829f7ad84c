package io.aitta.tools.cli;

import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.jline.utils.Levenshtein;

/**
 * Finds an environment variable that is almost one of Aitta's. With AITTA_ENDPOINT, a command would go to the local node, and
 * with AITTA_BACKUP_KEYFILE, a backup would not be encrypted. Other names that begin with AITTA_ belong to the user: a
 * configuration file may refer to them, and Kubernetes sets some.
 */
final class MisspeltVariables {
    private static final String PREFIX = "AITTA_";

    /** @param option replaces the variable; empty if there is none */
    private record Variable(String name, String option) {
        boolean isGiven(Map<String, String> environment, List<String> words) {
            return environment.containsKey(name)
                    || !option.isEmpty() && words.stream().anyMatch(word -> word.startsWith(option));
        }

        boolean resembles(String other) {
            return other.startsWith(PREFIX)
                    && Levenshtein.distance(name, other) <= (name.length() - PREFIX.length()) / 3;
        }
    }

    /** Not those for credentials: without them a request is denied, and Kubernetes may set AITTA_CLIENT_PORT. */
    private static final List<Variable> KNOWN = List.of(
            new Variable("AITTA_ENDPOINTS", "--endpoints"),
            new Variable("AITTA_BACKUP_KEY_FILE", "--backup-key-file"),
            new Variable("AITTA_JAVA_OPTS", ""),
            new Variable("AITTA_LOG_FORMAT", ""));

    private MisspeltVariables() {}

    /** The error message; empty if no variable stands in place of one that is missing. */
    static Optional<String> problem(Map<String, String> environment, List<String> words) {
        for (String given : environment.keySet()) {
            for (Variable known : KNOWN) {
                if (known.resembles(given) && !known.isGiven(environment, words)) {
                    return Optional.of("the environment variable " + given + " has no effect; did you mean "
                            + known.name + "? Rename it, or unset it");
                }
            }
        }
        return Optional.empty();
    }
}
