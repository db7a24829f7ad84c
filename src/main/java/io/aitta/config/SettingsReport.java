package io.aitta.config;

import com.typesafe.config.Config;
import com.typesafe.config.ConfigRenderOptions;
import com.typesafe.config.ConfigUtil;
import com.typesafe.config.ConfigValue;
import com.typesafe.config.ConfigValueType;
import io.aitta.proto.v1.ConfigEntry;
import io.aitta.proto.v1.GetConfigRequest;
import io.aitta.proto.v1.GetConfigResponse;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.regex.Pattern;

/**
 * Lists a node's settings and where each was set, with secrets redacted. Implements {@code Http.GetConfig}.
 *
 * @param config the configuration of the running node
 */
public record SettingsReport(Config config) {
    private static final String ROOT = "aitta";
    /**
     * Matches the last part of a key whose value is secret. {@link #NO_SECRET} has the exceptions, such as paths of
     * files.
     */
    private static final Pattern SECRET = Pattern.compile("(?i).*(password|passphrase|secret|token|credential).*");

    private static final Pattern NO_SECRET = Pattern.compile("(?i).*(file|dir|path|interval|bytes|count)");
    /** Matches a secret in the URL of a database. */
    private static final Pattern IN_URL = Pattern.compile("(?i)((?:password|passwd|pwd|secret|token)=)[^&;]*");

    private static final Pattern USER_INFO = Pattern.compile("(://[^/@:]*:)[^/@]*@");
    private static final String MASK = "***";

    public CompletionStage<GetConfigResponse> getConfig(GetConfigRequest request) {
        return CompletableFuture.completedFuture(GetConfigResponse.newBuilder()
                .addAllSettings(of(config, request.getPrefix()))
                .build());
    }

    /**
     * Returns the settings, sorted by key.
     *
     * @param prefix the key or section to list, such as {@code aitta.limits}; empty for all of {@code aitta}
     */
    static List<ConfigEntry> of(Config config, String prefix) {
        return config.getConfig(ROOT).atPath(ROOT).entrySet().stream()
                .filter(entry -> prefix.isEmpty()
                        || entry.getKey().equals(prefix)
                        || entry.getKey().startsWith(prefix.endsWith(".") ? prefix : prefix + "."))
                .sorted(Map.Entry.comparingByKey())
                .map(entry -> setting(entry.getKey(), entry.getValue()))
                .toList();
    }

    private static ConfigEntry setting(String key, ConfigValue value) {
        boolean secret = isSecret(key);
        String text = value.valueType() == ConfigValueType.STRING
                ? (String) value.unwrapped()
                : value.render(ConfigRenderOptions.concise());
        return ConfigEntry.newBuilder()
                .setKey(key)
                .setValue(secret ? text.isEmpty() ? "" : MASK : withoutSecrets(text))
                .setOrigin(ConfigSection.where(value.origin()))
                .setSecret(secret)
                .build();
    }

    private static boolean isSecret(String key) {
        var parts = ConfigUtil.splitPath(key);
        String last = parts.get(parts.size() - 1);
        return SECRET.matcher(last).matches() && !NO_SECRET.matcher(last).matches();
    }

    private static String withoutSecrets(String text) {
        return USER_INFO.matcher(IN_URL.matcher(text).replaceAll("$1" + MASK)).replaceAll("$1" + MASK + "@");
    }
}
