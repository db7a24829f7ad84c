package io.aitta.tools.cli.cluster;

import io.aitta.common.ByteOrderMark;
import io.aitta.platform.security.Grant;
import io.aitta.platform.security.TokenFile;
import io.aitta.platform.security.Tokens;
import io.aitta.tools.cli.command.CliCommand;
import io.aitta.tools.cli.command.CommandException;
import io.aitta.tools.cli.command.CommandGroup;
import io.aitta.tools.cli.command.ConnectionSecurity;
import io.aitta.tools.cli.command.ValueFiles;
import io.aitta.tools.cli.text.Json;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** Groups the token commands. */
@Command(
        name = "token",
        description = {
            "Creates the first administrator's token, for the nodes' token file.",
            "These commands need no cluster. The setting aitta.security.token-file names the file, and turns "
                    + "authentication on. Create all other users with 'aitta user create'."
        },
        subcommands = {TokenCommand.CreateCommand.class, TokenCommand.HashCommand.class})
final class TokenCommand extends CommandGroup {
    @Command(
            name = "create",
            description = {
                "Creates a token, and prints the line for the nodes' token file.",
                "The token is printed only once and stored nowhere: give it to its user. The line has only "
                        + "its hash.",
                "This is for the first administrator, and for what must work before the cluster does. Create other users with 'aitta user create', which needs no file."
            },
            footerHeading = "JSON: {\"token\",\"line\"}",
            footer = {"  aitta token create root admin", "  aitta token create pod read-only --no-scripts"})
    static final class CreateCommand extends CliCommand {
        @Parameters(
                index = "0",
                paramLabel = "NAME",
                description = "The name of the user in the audit log: letters, digits, '@', '.', '_' and '-'.")
        private String name;

        @Parameters(index = "1..*", arity = "1..*", paramLabel = UserCommand.GRANT, description = UserCommand.ROLES)
        private List<String> roles;

        @Option(names = "--no-scripts", description = "The token may not store or run Lua scripts (EVAL, SCRIPT).")
        private boolean withholdsScripts;

        @Option(names = "--flush", description = UserCommand.FLUSH)
        private boolean allowsFlush;

        @Mixin
        private ExpiryMixin expiry;

        @Override
        public Integer call() {
            var grants = new ArrayList<Grant>();
            String token = Tokens.create();
            String line;
            try {
                roles.forEach(role -> grants.addAll(Grant.parse(role)));
                line = TokenFile.line(name, token, grants, !withholdsScripts, allowsFlush)
                        + expiry.time(Instant::now)
                                .map(time -> " " + TokenFile.EXPIRES + time)
                                .orElse("");
            } catch (IllegalArgumentException wrong) {
                throw CommandException.badInput(wrong.getMessage());
            }
            io().keepOutputPrivate();
            return printResult(
                    "token: " + token + "\nline:  " + line,
                    () -> Json.object().put("token", token).put("line", line));
        }
    }

    @Command(
            name = "hash",
            description = {
                "Prints the hash of a token, for the token file or 'aitta user create --hash'.",
                "The token is read from standard input, because other users of the machine can see command lines."
            },
            footerHeading = "JSON: {\"hash\"}",
            footer = "  cat my-token | aitta token hash")
    static final class HashCommand extends CliCommand {
        @Override
        public Integer call() {
            String token = ByteOrderMark.strip(
                            ValueFiles.read(stdin(), "standard input").toStringUtf8())
                    .strip();
            if (!ConnectionSecurity.isToken(token)) {
                throw CommandException.badInput("standard input must be one token and nothing else");
            }
            String hash = Tokens.hashed(token);
            return printResult(hash, () -> Json.object().put("hash", hash));
        }
    }
}
