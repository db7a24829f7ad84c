package io.aitta.tools.cli;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.Tier;
import io.aitta.testkit.AittaExtension;
import io.aitta.tools.cli.command.IoStreams;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import java.util.Set;
import java.util.regex.Pattern;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.api.io.TempDir;
import picocli.CommandLine;
import picocli.CommandLine.Model.ArgSpec;
import picocli.CommandLine.Model.CommandSpec;

/** Runs random command lines. Each must end with a result or an error message, and never with a stack trace. */
@Tag("slow")
@Timeout(300)
class AnythingTypedTest {
    private static final int LINES = Tier.seeds("aitta.cli.lines", 150, 400, 1_500);

    /** Commands that are not tested, because they start processes or run until they are stopped. */
    private static final Set<String> LEFT_OUT =
            Set.of("quickstart", "serve", "repl", "watch", "bench", "wait-healthy", "lock");

    /** Options that are not tested, because with them a command would do nothing useful or would not end. */
    private static final Set<String> OPTIONS_LEFT_OUT =
            Set.of("--follow", "--wait", "--help", "--endpoints", "--timeout", "--tls");

    private static final Pattern TRACE = Pattern.compile("internal error|Exception|\\tat ");
    private static final Set<String> FILES = Set.of("FILE", "F", "DIR", "D", "DATA_DIR", "LOCATION");

    private static final List<String> WORDS = List.of(
            "a",
            "default",
            "n1",
            "0",
            "1",
            "-1",
            "",
            " ",
            "@",
            "@a",
            "-",
            "--",
            "'",
            "\"",
            "%",
            "%s%n",
            "$",
            "\\",
            "\u0000",
            "\ud83d\ude00",
            "\ud83d",
            "\ufffd",
            "ä",
            "1e9",
            "NaN",
            "0x1",
            "1.5",
            "2147483648",
            "9223372036854775807",
            "-9223372036854775808",
            "99999999999d",
            "999999999999d",
            "1ms",
            "5s",
            "never",
            "2026-11-20T10:15:00Z",
            "+1000000000-12-31T23:59:59Z",
            "a:1",
            "a b:1",
            "[::1]:1",
            "::1:1",
            "a,b",
            "json",
            "text",
            "strong",
            "eventual",
            "fast",
            "admin",
            "read-only:*",
            "get a",
            "set a 1",
            "absent a",
            "{",
            "[]",
            "null",
            "x".repeat(5_000));

    /** Not shared, because the commands can do anything to it. */
    @RegisterExtension
    static final AittaExtension aitta = AittaExtension.inProcess().set("aitta.node.id", "n1");

    @TempDir
    private Path directory;

    @Test
    void noCommandLinePrintsAStackTrace() throws Exception {
        var files = files();
        var commands = new ArrayList<CommandSpec>();
        try (var cli = new Cli(IoStreams.ofProcess())) {
            collect(cli.commandLine(), commands);
        }
        var shell = new Shell(aitta.endpoint().toString());
        var wrong = new ArrayList<String>();
        for (int seed = 0; seed < LINES; seed++) {
            var random = new Random(seed);
            String[] line = line(commands.get(seed % commands.size()), files, random);
            var result = shell.withInput(one(WORDS, random)).run(line);
            boolean isSentence = !TRACE.matcher(result.err()).find();
            if (!isSentence || result.status() < 0 || result.status() > 4) {
                String failure = seed + ": " + List.of(line) + " ended with " + result.status() + ", " + result.err();
                // Maven's reports would cut the message at a NUL.
                wrong.add(failure.replace("\0", "\\0"));
            }
        }
        assertThat(wrong).isEmpty();
    }

    @Test
    void halfACharacterIsBadInput() {
        new Shell(aitta.endpoint().toString()).run("mdel", "\ud83d").fails(2, "with --file or --hex\n");
    }

    private static void collect(CommandLine command, List<CommandSpec> into) {
        if (LEFT_OUT.contains(command.getCommandName())) {
            return;
        }
        into.add(command.getCommandSpec());
        command.getSubcommands().values().forEach(sub -> collect(sub, into));
    }

    /** Returns paths of a file, an empty file, a directory, and files that do not exist or cannot exist. */
    private List<String> files() throws Exception {
        Path full = Files.writeString(directory.resolve("full.jsonl"), "{\"key\":\"a\",\"value\":\"1\"}\n{\n");
        Path empty = Files.createFile(directory.resolve("empty.csv"));
        Path inside = Files.createDirectory(directory.resolve("inside"));
        return List.of(
                full.toString(),
                empty.toString(),
                inside.toString(),
                inside.resolve("new").toString(),
                full.resolve("below").toString(),
                "/dev/null/x",
                "\u0000");
    }

    private static String[] line(CommandSpec command, List<String> files, Random random) {
        var words = new ArrayList<>(List.of(command.qualifiedName().split(" ")));
        words.remove(0);
        words.add("--timeout=200ms");
        for (var option : command.options()) {
            if (OPTIONS_LEFT_OUT.contains(option.longestName()) || random.nextInt(5) > 0) {
                continue;
            }
            words.add(option.longestName()
                    + (option.arity().max() == 0 ? "" : "=" + one(wordsFor(option, files), random)));
        }
        for (var parameter : command.positionalParameters()) {
            int most = Math.min(3, parameter.arity().max());
            for (int i = random.nextInt(8) == 0 ? 1 : 0; i < Math.max(1, most); i++) {
                words.add(one(wordsFor(parameter, files), random));
            }
        }
        return words.toArray(String[]::new);
    }

    private static List<String> wordsFor(ArgSpec argument, List<String> files) {
        return FILES.contains(argument.paramLabel()) ? files : WORDS;
    }

    private static String one(List<String> words, Random random) {
        return words.get(random.nextInt(words.size()));
    }
}
