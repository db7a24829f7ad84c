package io.aitta;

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

/** Follows the relative links of Markdown files: each must lead to a file, and to a heading if it names one. */
public final class MarkdownLinks {
    /** Build output and installed packages, whose documents are not ours. */
    private static final Set<String> GENERATED = Set.of("target", "node_modules", "venv");

    private static final Pattern CODE_BLOCK = Pattern.compile("(?s)```.*?```");
    private static final Pattern RELATIVE_LINK = Pattern.compile("]\\((?![a-z]+:)([^)\\s]+)\\)");
    private static final Pattern HEADING = Pattern.compile("(?m)^#+ (.+)$");

    private final Map<Path, List<String>> anchorsByPage = new HashMap<>();

    public static List<Path> pagesUnder(Path directory) throws IOException {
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

    public List<String> broken(List<Path> pages) throws IOException {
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

    public boolean resolves(Path page, String link) throws IOException {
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
