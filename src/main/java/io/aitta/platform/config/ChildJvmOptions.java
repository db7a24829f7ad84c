package io.aitta.platform.config;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/** A JVM does not start if its options choose two garbage collectors, and a child JVM also gets options from the environment. */
public final class ChildJvmOptions {
    private static final Pattern COLLECTOR = Pattern.compile("-XX:\\+Use(Serial|Parallel|G1|Z|Shenandoah|Epsilon)GC");

    /** A file of options may choose a collector too. The launcher makes the same assumption. */
    private static final Pattern CHOICE = Pattern.compile(COLLECTOR + "|(^|\\s)(@|-XX:VMOptionsFile=)");

    private ChildJvmOptions() {}

    /** Returns a command line with only its last collector, or with none if the environment may choose one. */
    public static List<String> withOneCollector(List<String> command, Map<String, String> environment) {
        boolean isChosen = Stream.of("JAVA_TOOL_OPTIONS", "JDK_JAVA_OPTIONS", "_JAVA_OPTIONS")
                .anyMatch(name ->
                        CHOICE.matcher(environment.getOrDefault(name, "")).find());
        var kept = new ArrayList<>(command);
        for (int i = kept.size() - 1; i >= 0; i--) {
            if (COLLECTOR.matcher(kept.get(i)).matches()) {
                if (isChosen) {
                    kept.remove(i);
                }
                isChosen = true;
            }
        }
        return kept;
    }
}
