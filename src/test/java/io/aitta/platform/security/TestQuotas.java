package io.aitta.platform.security;

import io.aitta.platform.config.QuotaSettings;
import io.aitta.platform.config.TestSettings;
import java.util.HashMap;
import java.util.Map;

/** Quotas from their settings. */
public final class TestQuotas {
    private TestQuotas() {}

    /** @param values by key without {@code aitta.quota.}, such as {@code table.orders} */
    public static Quotas of(Map<String, String> values) {
        var quotas = Quotas.none();
        quotas.replace(settings(values));
        return quotas;
    }

    static QuotaSettings settings(Map<String, String> values) {
        var keys = new HashMap<String, String>();
        values.forEach((key, value) -> keys.put("aitta.quota." + key, value));
        return QuotaSettings.read(TestSettings.with(keys));
    }
}
