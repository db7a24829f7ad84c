package io.aitta.platform.config;

import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.regex.Pattern;

/**
 * The section {@code aitta.log-level}.
 *
 * @param levels by the name of a logger, in upper case
 */
public record LogLevelSettings(Map<String, String> levels) {
    /** The logger of the audit log, whose level cannot be changed: that would hide the change itself. */
    public static final String AUDIT_LOGGER = "aitta.audit";

    private static final List<String> LEVELS = List.of("TRACE", "DEBUG", "INFO", "WARN", "ERROR", "OFF");
    private static final Pattern NAME = Pattern.compile("[A-Za-z_$][A-Za-z0-9_$]*(\\.[A-Za-z0-9_$]+)*");
    private static final int MAX_NAME = 200;

    /** @throws ConfigException if a name or a level is invalid */
    public static LogLevelSettings read(Settings settings) {
        var section = settings.section(SettingKeys.LOG_LEVELS);
        var levels = new HashMap<String, String>();
        section.names(LogLevelSettings::checkName).forEach((name, key) -> {
            String level = section.string(key).toUpperCase(Locale.ROOT);
            section.require(LEVELS.contains(level), key, "one of " + String.join(", ", LEVELS));
            section.require(!name.equals(AUDIT_LOGGER), key, "left out, because the audit log cannot be turned off");
            levels.put(name, level);
        });
        return new LogLevelSettings(Map.copyOf(levels));
    }

    /** @throws IllegalArgumentException if this is not the name of a logger */
    public static void checkName(String name) {
        if (name.length() > MAX_NAME || !NAME.matcher(name).matches()) {
            throw new IllegalArgumentException(
                    "a logger has the name of a class or package, such as io.aitta.storage.journal, or ROOT");
        }
    }
}
