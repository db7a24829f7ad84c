package io.aitta.platform.config;

import java.nio.file.Path;
import java.util.Map;
import java.util.Optional;

/** Creates settings from configuration keys alone, as {@code serve -D} does. */
public final class TestSettings {
    private TestSettings() {}

    public static Settings with(Map<String, String> keys) {
        return Settings.load(options(Optional.empty(), keys));
    }

    /** For tests that neither change nor follow settings. */
    public static final LiveSettings DEFAULTS = live(Map.of());

    public static LiveSettings live(Map<String, String> keys) {
        return new LiveSettings(with(keys));
    }

    static ServeOptions options(Optional<Path> file, Map<String, String> keys) {
        return new ServeOptions(file, Map.of(), keys);
    }
}
