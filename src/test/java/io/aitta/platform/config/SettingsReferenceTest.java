package io.aitta.platform.config;

import static org.assertj.core.api.Assertions.assertThat;

import com.typesafe.config.ConfigFactory;
import io.aitta.docs.GeneratedBlock;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import org.junit.jupiter.api.Test;

/**
 * Generates the tables of docs/reference/settings.md from reference.conf. The file is read line by line, because the
 * configuration library keeps neither the spelling of a default nor the comment of a section.
 */
class SettingsReferenceTest {
    private static final Path SOURCE = Path.of("src/main/resources/reference.conf");
    private static final Path PAGE = Path.of("docs/reference/settings.md");

    private static final Pattern SECTION = Pattern.compile("([\\w.-]+) \\{");
    private static final Pattern SETTING = Pattern.compile("([\\w.-]+) (?:= (.+)|(\\{}))");

    /** The units that neither a setting's name nor its default reveals. */
    private static final Map<String, Set<String>> UNITS = Map.of(
            "time", Set.of("aitta.grpc.default-deadline"),
            "size",
                    Set.of(
                            "aitta.health.reserve",
                            "aitta.limits.memory",
                            "aitta.store.block-cache",
                            "aitta.store.row-cache",
                            "aitta.store.write-buffer"),
            "size or percentage", Set.of("aitta.replication.retention-size"),
            "number", Set.of("aitta.store.io-threads"),
            "on, off or a node id", Set.of("aitta.node.force-new-cluster"));

    /** @param comment empty if the comment of the previous setting or of the section covers this setting too */
    private record Setting(String key, String defaultValue, String comment) {}

    private record Section(String name, String comment, List<Setting> settings) {}

    @Test
    void thePageHasTheSettingsOfReferenceConf() throws IOException {
        var tables = sections().stream().map(SettingsReferenceTest::table).collect(Collectors.joining("\n"));
        GeneratedBlock.check(PAGE, "settings", tables);
    }

    @Test
    void theGeneratorFindsTheSameKeysAsTheConfigurationLibrary() throws IOException {
        var expected = new ArrayList<>(SettingKeys.MAPS);
        expected.addAll(
                SettingKeys.valuesOf(ConfigFactory.parseFile(SOURCE.toFile()).resolve())
                        .keySet());
        assertThat(sections())
                .flatMap(Section::settings)
                .map(Setting::key)
                .containsExactlyInAnyOrderElementsOf(expected);
    }

    private static List<Section> sections() throws IOException {
        var sections = new ArrayList<Section>();
        var paths = new ArrayDeque<>(List.of(""));
        String comment = "";
        for (String line :
                Files.readAllLines(SOURCE).stream().map(String::strip).toList()) {
            var section = SECTION.matcher(line);
            var setting = SETTING.matcher(line);
            if (line.isEmpty()) {
                comment = "";
            } else if (line.startsWith("#")) {
                comment = (comment + line.substring(1)).strip();
            } else if (line.equals("}")) {
                paths.pop();
            } else if (section.matches()) {
                String path = paths.element() + section.group(1);
                paths.push(path + ".");
                // The comment of a subsection goes to its first setting.
                if (path.split("\\.").length == 2) {
                    sections.add(new Section(path, comment, new ArrayList<>()));
                    comment = "";
                }
            } else {
                assertThat(setting.matches())
                        .as("a setting on one line: %s", line)
                        .isTrue();
                String key = paths.element() + setting.group(1);
                if (paths.size() == 1) {
                    sections.add(new Section(key, "", new ArrayList<>()));
                }
                String value = setting.group(2) != null ? setting.group(2) : setting.group(3);
                sections.get(sections.size() - 1).settings.add(new Setting(key, value, comment));
                comment = "";
            }
        }
        return sections;
    }

    private static String table(Section section) {
        var text = new StringBuilder("## " + section.name + "\n\n");
        if (!section.comment.isEmpty()) {
            text.append(markdown(section.comment)).append("\n\n");
        }
        text.append("| setting | default | unit | meaning |\n| --- | --- | --- | --- |\n");
        assertThat(section.settings.get(0).comment)
                .as("the comment in %s", section.name)
                .isNotEmpty();
        for (var setting : section.settings) {
            boolean isMap = SettingKeys.MAPS.contains(setting.key);
            String key = isMap ? setting.key + ".NAME" : setting.key;
            text.append("| `%s` | %s | %s | %s%s |\n"
                    .formatted(
                            key.substring(section.name.length() + 1),
                            isMap ? "none" : "`" + setting.defaultValue + "`",
                            unit(setting),
                            SettingKeys.isLive(key) ? "**No restart.** " : "",
                            setting.comment.isEmpty() ? "See the row above." : markdown(setting.comment)));
        }
        return text.toString();
    }

    private static String unit(Setting setting) {
        String key = setting.key;
        String value = setting.defaultValue;
        for (var unit : UNITS.entrySet()) {
            if (unit.getValue().contains(key)) {
                return unit.getKey();
            }
        }
        if (key.matches(".*[.-](port|external-listener)")) {
            return "port";
        } else if (key.endsWith("-bandwidth")) {
            return "size a second";
        } else if (key.endsWith("-bytes") || value.matches("\\d+ ?[KMG]iB")) {
            return "size";
        } else if (value.matches("\\d+ ?(ms|s|m|h|days)")) {
            return "time";
        } else if (value.matches("on|off")) {
            return "on or off";
        }
        assertThat(value)
                .as("the default of %s reveals no unit: add the key to UNITS", key)
                .isNotIn("auto", "0");
        return value.matches("[\\d.]+") ? "number" : value.equals("[]") ? "list" : "text";
    }

    /** Links the pages that a comment names, and marks its settings, options and examples as code. */
    private static String markdown(String comment) {
        var parts = comment.split("`", -1);
        for (int outsideCode = 0; outsideCode < parts.length; outsideCode += 2) {
            parts[outsideCode] = parts[outsideCode]
                    .replaceAll(
                            "\\{ .*? }|'\\*'|\\baitta(\\.[a-z-]+)+|--[a-z][a-z-]+|\\w[\\w:]*://[^\\s\"]*\\w", "`$0`")
                    .replaceAll("docs/([\\w/-]+\\.md)(#[\\w-]+)?", "[$1](../$1$2)");
        }
        return String.join("`", parts).replace("|", "\\|");
    }
}
