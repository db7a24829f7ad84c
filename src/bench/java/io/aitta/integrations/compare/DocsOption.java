package io.aitta.integrations.compare;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import picocli.CommandLine.Option;

/** The option {@code --update-docs} of the commands whose results are on the performance page. */
final class DocsOption {
    static final Path PAGE = Compare.HOME.resolve("docs/reference/performance.md");

    @Option(names = "--update-docs", description = "Also put the results into docs/, if they are complete.")
    boolean isSet;

    /** Returns whether it has changed the page. */
    boolean update(String command, String markdown, boolean isComplete) throws IOException {
        if (isSet && isComplete) {
            Files.writeString(PAGE, inserted(command, markdown, Files.readString(PAGE)));
            System.err.println("updated " + PAGE + "; check the text around the table, and the figures in README.md");
        } else if (isSet) {
            System.err.println("docs/ was not updated, because a result is missing");
        }
        return isSet && isComplete;
    }

    /** Replaces the part of a page that belongs to a command, such as {@code compare latency}. */
    static String inserted(String command, String markdown, String page) {
        String firstLine = "<!-- Start of what tools/" + command + " --update-docs writes. -->\n";
        String lastLine = firstLine.replace("Start", "End");
        int begin = page.indexOf(firstLine);
        int end = page.indexOf(lastLine);
        if (begin < 0 || end < begin) {
            throw new IllegalStateException("the page must have these two lines:\n" + firstLine + lastLine);
        }
        return page.substring(0, begin) + firstLine + "\n" + markdown + "\n" + page.substring(end);
    }
}
