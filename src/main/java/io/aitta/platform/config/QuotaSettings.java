package io.aitta.platform.config;

import com.typesafe.config.ConfigValueFactory;
import io.aitta.common.UserSyntax;
import java.util.HashMap;
import java.util.Map;
import java.util.function.Consumer;
import java.util.regex.Pattern;

/**
 * The section {@code aitta.quota}.
 *
 * @param tables by the name of a table, a prefix of names followed by {@code *}, or {@code *} alone
 * @param users by the name of a user
 */
public record QuotaSettings(Map<String, Limit> tables, Map<String, Limit> users) {
    /** The keys and the bytes of requests that are allowed in a second; 0 for no limit. */
    public record Limit(long keys, long bytes) {}

    private static final Pattern PART = Pattern.compile("keys *= *([0-9]{1,15})|bytes *= *([0-9].*)");

    /** @throws ConfigException if a name or a value is invalid */
    public static QuotaSettings read(Settings settings) {
        return new QuotaSettings(
                limits(settings.section(SettingKeys.TABLE_QUOTAS), UserSyntax::checkTables),
                limits(settings.section(SettingKeys.USER_QUOTAS), UserSyntax::checkName));
    }

    private static Map<String, Limit> limits(ConfigSection section, Consumer<String> checkName) {
        var limits = new HashMap<String, Limit>();
        section.names(checkName).forEach((name, key) -> limits.put(name, limit(section, key)));
        return Map.copyOf(limits);
    }

    private static Limit limit(ConfigSection section, String key) {
        String text = section.string(key);
        long keys = 0;
        long bytes = 0;
        for (String part : text.equals("none") ? new String[0] : text.split(",", -1)) {
            var matcher = PART.matcher(part.strip());
            boolean isValid = matcher.matches();
            if (isValid && matcher.group(1) != null) {
                isValid = keys == 0 && (keys = Long.parseLong(matcher.group(1))) > 0;
            } else if (isValid) {
                isValid = bytes == 0 && (bytes = size(matcher.group(2))) > 0;
            }
            section.require(isValid, key, "rates above 0, such as keys=5000 or keys=5000,bytes=10MiB; or none");
        }
        return new Limit(keys, bytes);
    }

    /** Parses a size such as {@code 10MiB}; 0 if it is malformed. */
    private static long size(String text) {
        try {
            return ConfigValueFactory.fromAnyRef(text).atKey("size").getBytes("size");
        } catch (com.typesafe.config.ConfigException malformed) {
            return 0;
        }
    }
}
