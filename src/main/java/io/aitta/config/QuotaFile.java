package io.aitta.config;

import com.typesafe.config.Config;
import com.typesafe.config.ConfigFactory;
import com.typesafe.config.ConfigValueFactory;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.StringJoiner;
import org.slf4j.LoggerFactory;

/** Converts the quota file of release 0.4.0 to settings in {@code aitta.quota.table}, so that an upgrade keeps the quotas. */
final class QuotaFile {
    private static final long MAX_BYTES = 1 << 20;

    private QuotaFile() {}

    /** @throws ConfigException if the file cannot be read, or has an invalid line */
    static Config read(Path file) {
        var lines = linesOf(file);
        var patterns = new ArrayList<String>();
        Config quotas = ConfigFactory.empty();
        for (int i = 0; i < lines.size(); i++) {
            String line = lines.get(i).strip();
            if (line.isEmpty() || line.startsWith("#")) {
                continue;
            }
            String origin = file + ":" + (i + 1);
            String[] words = line.split("\\s+", -1);
            if (words.length != 3 || words[0].contains("\"")) {
                throw new ConfigException(origin + ": expected TABLES KEYS/S BYTES/S, such as 'orders 5000 10MiB'");
            }
            // In the file, the first matching line applies. Without the lines that never apply, that is the most
            // specific.
            if (patterns.stream().noneMatch(earlier -> includes(earlier, words[0]))) {
                patterns.add(words[0]);
                quotas = quotas.withValue(
                        SettingKeys.pathOf(SettingKeys.TABLE_QUOTAS + "." + words[0]),
                        ConfigValueFactory.fromAnyRef(limit(words[1], words[2]), origin));
            }
        }
        LoggerFactory.getLogger(QuotaFile.class)
                .warn(
                        "aitta.security.quota-file is deprecated, and {} is read only at the start and at SIGHUP. Use"
                                + " 'aitta config set quota.table.NAME' instead",
                        file);
        return quotas;
    }

    private static List<String> linesOf(Path file) {
        try {
            if (Files.size(file) > MAX_BYTES) {
                throw new ConfigException(file + ": a quota file has at most " + MAX_BYTES + " bytes");
            }
            return Files.readAllLines(file);
        } catch (IOException failure) {
            throw new ConfigException("the quota file " + file + " cannot be read: " + failure, failure);
        }
    }

    private static boolean includes(String pattern, String other) {
        return pattern.endsWith("*")
                ? other.startsWith(pattern.substring(0, pattern.length() - 1))
                : other.equals(pattern);
    }

    private static String limit(String keys, String bytes) {
        var limit = new StringJoiner(",").setEmptyValue("none");
        if (!keys.equals("-")) {
            limit.add("keys=" + QuotaSettings.size(keys));
        }
        return (bytes.equals("-") ? limit : limit.add("bytes=" + bytes)).toString();
    }
}
