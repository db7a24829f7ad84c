package io.aitta.platform.config;

import com.typesafe.config.ConfigRenderOptions;
import com.typesafe.config.ConfigValue;
import com.typesafe.config.ConfigValueType;
import io.aitta.proto.v1.GetConfigRequest;
import io.aitta.proto.v1.GetConfigResponse;
import io.aitta.proto.v1.SettingValue;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.regex.Pattern;

/**
 * Lists a node's settings and where each was set, with secrets redacted. Implements {@code Http.GetConfig}.
 */
public record SettingsReport(LiveSettings settings) {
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
        var response = GetConfigResponse.newBuilder();
        values().forEach((key, value) -> {
            if (request.getPrefix().isEmpty() || SettingKeys.isWithin(key, request.getPrefix())) {
                response.addSettingsBuilder()
                        .setKey(key)
                        .setValue(value.getValue())
                        .setOrigin(value.getOrigin())
                        .setSecret(isSecret(key));
            }
        });
        return CompletableFuture.completedFuture(response.build());
    }

    /** All settings, sorted by key. */
    public Map<String, SettingValue> values() {
        var afterRestart = settings.afterRestart();
        var values = new TreeMap<String, SettingValue>();
        SettingKeys.valuesOf(settings.current().config()).forEach((key, value) -> {
            var shown =
                    SettingValue.newBuilder().setValue(text(key, value)).setOrigin(ConfigSection.where(value.origin()));
            Optional.ofNullable(afterRestart.get(key)).ifPresent(next -> shown.setAfterRestart(text(key, next)));
            values.put(key, shown.build());
        });
        return values;
    }

    private static String text(String key, ConfigValue value) {
        String text = value.valueType() == ConfigValueType.STRING
                ? (String) value.unwrapped()
                : value.render(ConfigRenderOptions.concise());
        return isSecret(key) ? text.isEmpty() ? "" : MASK : withoutSecrets(text);
    }

    private static boolean isSecret(String key) {
        String last = key.substring(key.lastIndexOf('.') + 1);
        return !SettingKeys.isLive(key)
                && SECRET.matcher(last).matches()
                && !NO_SECRET.matcher(last).matches();
    }

    private static String withoutSecrets(String text) {
        return USER_INFO.matcher(IN_URL.matcher(text).replaceAll("$1" + MASK)).replaceAll("$1" + MASK + "@");
    }
}
