package io.aitta.redis.port;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.redis.port.commands.PortCommands;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Locale;
import java.util.regex.Pattern;
import org.junit.jupiter.api.Test;

class DocumentedCommandsTest {
    /** The first word of a table's row, or a name in a list. */
    private static final Pattern NAME =
            Pattern.compile("^\\| `([A-Z_.]+)|(?:^- [^`]+|\\G`, )`([A-Z_.]+)", Pattern.MULTILINE);

    @Test
    void theReferenceHasEveryCommandOnce() throws IOException {
        var text = Files.readString(Path.of("docs/reference/redis-commands.md"));
        var block = text.substring(text.indexOf("<!-- commands: begin -->"), text.indexOf("<!-- commands: end -->"));
        var documented = NAME.matcher(block)
                .results()
                .map(name -> name.group(name.group(1) != null ? 1 : 2).toLowerCase(Locale.ROOT))
                .toList();
        assertThat(documented)
                .containsExactlyInAnyOrderElementsOf(new PortCommands(false)
                        .all().stream().map(Command::name).toList());
    }
}
