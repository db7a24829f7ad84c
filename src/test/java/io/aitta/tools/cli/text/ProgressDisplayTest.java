package io.aitta.tools.cli.text;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.ByteArrayOutputStream;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import org.junit.jupiter.api.Test;

class ProgressDisplayTest {
    private static final String UP_ONE_ROW = "\u001b[1A";

    private final ByteArrayOutputStream screen = new ByteArrayOutputStream();
    private final PrintStream out = new PrintStream(screen, true, StandardCharsets.UTF_8);

    private String printed() {
        String text = screen.toString(StandardCharsets.UTF_8);
        screen.reset();
        return text;
    }

    @Test
    void aLogGetsEachStatusOnce() {
        var display = new ProgressDisplay(out, false);
        display.show("2 left\n");
        display.show("2 left\n");
        display.show("one is slow\n", "2 left\n");
        display.show("one is done\n", "1 left\n");
        assertThat(printed()).isEqualTo("2 left\none is slow\none is done\n1 left\n");
    }

    @Test
    void aTerminalReplacesTheStatusButNeverAMessage() {
        var display = new ProgressDisplay(out, true);
        display.show("3 left\n");
        assertThat(printed()).doesNotContain(UP_ONE_ROW);
        display.show("2 left\n");
        assertThat(printed()).startsWith(UP_ONE_ROW);
        display.println("row 7 is not valid");
        display.show("1 left\n");
        assertThat(printed()).startsWith("row 7 is not valid\n").doesNotContain(UP_ONE_ROW);
    }

    @Test
    void frequentUpdatesAreThrottled() {
        var display = new ProgressDisplay(out, false);
        for (int i = 0; i < 1_000; i++) {
            String status = i + " rows\n";
            display.showThrottled(() -> status);
        }
        assertThat(printed().lines()).hasSizeLessThan(10);
    }
}
