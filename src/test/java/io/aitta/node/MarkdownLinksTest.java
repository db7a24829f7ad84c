package io.aitta.node;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.MarkdownLinks;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.regex.Pattern;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Every relative link in the project's Markdown files leads to a file, and to a heading if it names one. */
class MarkdownLinksTest {
    private final MarkdownLinks links = new MarkdownLinks();

    @Test
    void everyRelativeLinkResolves() throws IOException {
        var pages = MarkdownLinks.pagesUnder(Path.of(""));
        assertThat(pages).contains(Path.of("README.md"), Path.of("docs", "README.md"));
        assertThat(links.broken(pages)).isEmpty();
    }

    @Test
    void everyAlertLinksToASectionAsItsRunbook() throws IOException {
        String[] rules =
                Files.readString(Path.of("deploy/prometheus/aitta-alerts.yml")).split("- alert: ");
        assertThat(List.of(rules).subList(1, rules.length)).isNotEmpty().allSatisfy(rule -> {
            var runbook = Pattern.compile("runbook: (\\S+#\\S+)").matcher(rule);
            assertThat(runbook.find() && links.resolves(Path.of("README.md"), runbook.group(1)))
                    .as(rule)
                    .isTrue();
        });
    }

    @Test
    void aMissingFileAndAMissingHeadingAreFound(@TempDir Path dir) throws IOException {
        Path page = Files.writeString(dir.resolve("page.md"), """
                # A `check`, in depth
                [here](#a-check-in-depth) [by name](page.md#a-check-in-depth) [elsewhere](https://example.com/gone.md)
                [no file](gone.md) [no heading](page.md#gone)
                """);
        assertThat(links.broken(List.of(page))).containsExactly(page + ": gone.md", page + ": page.md#gone");
    }
}
