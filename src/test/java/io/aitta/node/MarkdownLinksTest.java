package io.aitta.node;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Set;
import java.util.regex.Pattern;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Every relative link in the project's Markdown files leads to a file, and to a heading if it names one. */
class MarkdownLinksTest {
    /** Build output and installed packages, whose documents are not ours. */
    private static final Set<String> GENERATED = Set.of("target", "node_modules", "venv");

    private static final Pattern CODE_BLOCK = Pattern.compile("(?s)```.*?```");
    private static final Pattern RELATIVE_LINK = Pattern.compile("]\\((?![a-z]+:)([^)\\s]+)\\)");
    private static final Pattern HEADING = Pattern.compile("(?m)^#+ (.+)$");

    private final Map<Path, List<String>> anchorsByPage = new HashMap<>();

    @Test
    void everyRelativeLinkResolves() throws IOException {
        var pages = pagesUnder(Path.of(""));
        assertThat(pages).contains(Path.of("README.md"), Path.of("docs", "README.md"));
        assertThat(brokenLinks(pages)).isEmpty();
    }

    @Test
    void everyAlertLinksToASectionAsItsRunbook() throws IOException {
        String[] rules =
                Files.readString(Path.of("deploy/prometheus/aitta-alerts.yml")).split("- alert: ");
        assertThat(List.of(rules).subList(1, rules.length)).isNotEmpty().allSatisfy(rule -> {
            var runbook = Pattern.compile("runbook: (\\S+#\\S+)").matcher(rule);
            assertThat(runbook.find() && resolves(Path.of("README.md"), runbook.group(1)))
                    .as(rule)
                    .isTrue();
        });
    }

    @Test
    void aMissingFileAndAMissingHeadingAreFound(@TempDir Path dir) throws IOException {
        Path page = Files.writeString(
                dir.resolve("page.md"),
                """
                # A `check`, in depth
                [here](#a-check-in-depth) [by name](page.md#a-check-in-depth) [elsewhere](https://example.com/gone.md)
                [no file](gone.md) [no heading](page.md#gone)
                """);
        assertThat(brokenLinks(List.of(page))).containsExactly(page + ": gone.md", page + ": page.md#gone");
    }

    private static List<Path> pagesUnder(Path directory) throws IOException {
        var pages = new ArrayList<Path>();
        try (var entries = Files.newDirectoryStream(directory)) {
            for (Path entry : entries) {
                String name = entry.getFileName().toString();
                if (name.endsWith(".md")) {
                    pages.add(entry);
                } else if (Files.isDirectory(entry) && !name.startsWith(".") && !GENERATED.contains(name)) {
                    pages.addAll(pagesUnder(entry));
                }
            }
        }
        return pages;
    }

    private List<String> brokenLinks(List<Path> pages) throws IOException {
        var broken = new ArrayList<String>();
        for (Path page : pages) {
            for (String link : findAll(RELATIVE_LINK, page)) {
                if (!resolves(page, link)) {
                    broken.add(page + ": " + link);
                }
            }
        }
        return broken;
    }

    private boolean resolves(Path page, String link) throws IOException {
        String[] parts = link.split("#", 2);
        Path target = parts[0].isEmpty() ? page : page.resolveSibling(parts[0]);
        if (parts.length == 1 || !Files.exists(target)) {
            return Files.exists(target);
        }
        if (!anchorsByPage.containsKey(target.normalize())) {
            anchorsByPage.put(target.normalize(), anchors(target));
        }
        return anchorsByPage.get(target.normalize()).contains(parts[1]);
    }

    /** The anchors that GitHub generates for the headings of a page. */
    private static List<String> anchors(Path page) throws IOException {
        return findAll(HEADING, page).stream()
                .map(heading -> heading.toLowerCase(Locale.ROOT)
                        .replaceAll("[^\\w -]", "")
                        .replace(' ', '-'))
                .toList();
    }

    private static List<String> findAll(Pattern pattern, Path page) throws IOException {
        String prose = CODE_BLOCK.matcher(Files.readString(page)).replaceAll("");
        return pattern.matcher(prose).results().map(match -> match.group(1)).toList();
    }
}
