package io.aitta.tools.cli.keys;

import io.aitta.client.KeyRange;
import io.aitta.client.ScanOptions;
import io.aitta.tools.cli.command.CommandException;
import io.aitta.tools.cli.command.Numbers;
import io.aitta.tools.cli.text.Text;
import java.util.List;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.ParameterException;

/** The range of a condition or operation of {@code txn}, which has the options of {@code aitta scan}. */
final class RangeWords {
    @Mixin
    private RangeMixin range;

    @Option(names = "--limit")
    private @Nullable Long limit;

    @Option(names = "--reverse")
    private boolean reverse;

    @Option(names = "--keys-only")
    private boolean keysOnly;

    /** @param words the name of the condition or operation, and its options */
    static RangeWords parse(List<String> words) {
        var parsed = new RangeWords();
        String name = words.getFirst();
        try {
            new CommandLine(parsed)
                    .setExpandAtFiles(false)
                    .parseArgs(words.stream().skip(1).toArray(String[]::new));
        } catch (ParameterException e) {
            throw CommandException.badInput(
                    "in " + Text.quote(String.join(" ", words)) + ": " + e.getMessage() + "; see 'aitta txn --help'");
        }
        if (!name.equals("scan") && (parsed.limit != null || parsed.reverse || parsed.keysOnly)) {
            throw CommandException.badInput("--limit, --reverse and --keys-only are for scan, not for " + name);
        }
        if (name.equals("delrange") && !parsed.range.isGiven()) {
            throw CommandException.badInput("say which keys delrange removes, with --prefix, --tag, --from or --to");
        }
        Numbers.checkLimit(parsed.limit);
        return parsed;
    }

    KeyRange range() {
        return range.range();
    }

    boolean isKeysOnly() {
        return keysOnly;
    }

    ScanOptions options() {
        ScanOptions options = limit == null ? ScanOptions.DEFAULT : ScanOptions.DEFAULT.limit(limit);
        options = keysOnly ? options.keysOnly() : options;
        return reverse ? options.reverse() : options;
    }
}
