package io.aitta.platform.config;

import java.nio.file.Path;
import java.util.HashMap;
import java.util.Map;
import java.util.Optional;
import java.util.Properties;

/**
 * The command-line options of {@code serve}. If one is absent, the configured value applies.
 *
 * @param flags the values of options that each set one setting, by option name, such as {@code --host}; see
 *     {@link Settings}
 * @param overrides configuration keys and values. They take precedence over the file, and the flags take precedence
 *     over both
 */
public record ServeOptions(Optional<Path> config, Map<String, Object> flags, Map<String, String> overrides) {
    /** No options, so only the configuration applies. */
    public static final ServeOptions NONE = new ServeOptions(Optional.empty(), Map.of(), Map.of());

    public ServeOptions {
        flags = Map.copyOf(flags);
        overrides = Map.copyOf(overrides);
    }

    /** Adds the JVM's properties {@code aitta.*} as overrides, which are checked like all others. Those of the command line win. */
    public ServeOptions withSystemProperties(Properties properties) {
        var all = new HashMap<>(overrides);
        for (String key : properties.stringPropertyNames()) {
            // The launcher passes the paths of the CDS archives in aitta.cds.
            if (key.startsWith("aitta.") && !key.startsWith("aitta.cds.")) {
                all.putIfAbsent(key, properties.getProperty(key));
            }
        }
        return new ServeOptions(config, flags, all);
    }
}
