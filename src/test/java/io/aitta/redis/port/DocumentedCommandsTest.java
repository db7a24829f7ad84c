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
    private static final Pattern ROW = Pattern.compile("^\\| `([A-Z_.]+)");

    @Test
    void theTableOfCommandsHasEveryCommandInOrder() throws IOException {
        var text = Files.readString(Path.of("docs/reference/redis-commands.md"));
        var table = text.substring(text.indexOf("<!-- commands: begin -->"), text.indexOf("<!-- commands: end -->"));
        var documented = table.lines()
                .map(ROW::matcher)
                .filter(row -> row.find())
                .map(row -> row.group(1).toLowerCase(Locale.ROOT))
                .toList();
        assertThat(documented)
                .isEqualTo(new PortCommands(false)
                        .all().stream().map(Command::name).toList());
    }
}
