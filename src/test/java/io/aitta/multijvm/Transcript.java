package io.aitta.multijvm;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.regex.Pattern;
import java.util.stream.Collectors;

/**
 * One {@code console} block of a Markdown page.
 *
 * <p>A command begins with "$ ". It continues on the next line after a backslash, or within single quotes. The lines
 * below it are its whole output, in which "…" matches anything, and the amount of white space does not matter. A command
 * must exit with 0, unless it has the comment "# exit code N". With "# repeat until", it may need several attempts.
 *
 * @param directive the text of a comment {@code <!-- test: TEXT -->} on the line above the block, or else empty
 */
record Transcript(String directive, List<Example> examples) {
    private static final Pattern BLOCK = Pattern.compile("(?s)(?:<!-- test: ([^>]*) -->\n)?```console\n(.*?)```");
    private static final Pattern EXAMPLE = Pattern.compile("(?s)((?:'[^']*'|\\\\\n|[^\n])+?)(?:  # ([^\n]*))?\n(.*)");

    record Example(String command, String comment, String output) {
        int status() {
            return comment.startsWith("exit code ") ? Integer.parseInt(comment.substring("exit code ".length())) : 0;
        }

        boolean repeats() {
            return comment.startsWith("repeat until");
        }

        boolean matches(String printed) {
            String pattern = Arrays.stream(output.split("…", -1))
                    .map(part -> Pattern.quote(normalized(part)))
                    .collect(Collectors.joining(".*"));
            return normalized(printed).matches(pattern);
        }

        private static String normalized(String text) {
            return text.strip().replaceAll("\\s+", " ");
        }
    }

    static List<Transcript> of(Path page) throws IOException {
        return BLOCK.matcher(Files.readString(page))
                .results()
                .map(block -> new Transcript(orEmpty(block.group(1)), examples(block.group(2))))
                .toList();
    }

    private static List<Example> examples(String block) {
        var examples = new ArrayList<Example>();
        for (String text : block.substring("$ ".length()).split("(?m)^\\$ ")) {
            var parts = EXAMPLE.matcher(text);
            if (!parts.matches()) {
                throw new AssertionError("not an example: " + text);
            }
            examples.add(new Example(parts.group(1), orEmpty(parts.group(2)), parts.group(3)));
        }
        return examples;
    }

    private static String orEmpty(String group) {
        return group == null ? "" : group;
    }
}
