package io.aitta.docs;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;

/** A part of a page that a test generates from its source. It lies between {@code <!-- NAME: begin -->} and {@code <!-- NAME: end -->}. */
public final class GeneratedBlock {
    private static final String WRITE = "aitta.docs.write";

    private GeneratedBlock() {}

    /** Fails unless the block has this text. With {@code -Daitta.docs.write=true}, writes the text to the page instead. */
    public static void check(Path page, String name, String text) throws IOException {
        String begin = "<!-- " + name + ": begin -->\n";
        String end = "<!-- " + name + ": end -->";
        String committed = Files.readString(page);
        assertThat(committed).as("%s", page).containsSubsequence(begin, end);
        int from = committed.indexOf(begin) + begin.length();
        int to = committed.indexOf(end);
        String expected = "<!-- Generated. Do not edit: change the source, and run the tests with -D" + WRITE
                + "=true. -->\n\n" + text.strip() + "\n\n";
        if (Boolean.getBoolean(WRITE)) {
            Files.writeString(page, committed.substring(0, from) + expected + committed.substring(to));
        } else {
            assertThat(committed.substring(from, to).equals(expected))
                    .withFailMessage(
                            "%s is out of date. To rewrite it: mvn test -Dtest='*ReferenceTest' -D%s=true", page, WRITE)
                    .isTrue();
        }
    }
}
