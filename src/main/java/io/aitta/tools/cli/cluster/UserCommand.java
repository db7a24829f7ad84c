package io.aitta.tools.cli.cluster;

import com.google.protobuf.ByteString;
import io.aitta.client.AittaException;
import io.aitta.platform.security.AccessDenied;
import io.aitta.platform.security.Grant;
import io.aitta.platform.security.Principal;
import io.aitta.platform.security.Role;
import io.aitta.platform.security.Tokens;
import io.aitta.proto.v1.AlterUserRequest;
import io.aitta.proto.v1.ChangeUserResponse;
import io.aitta.proto.v1.CreateUserRequest;
import io.aitta.proto.v1.ListUsersRequest;
import io.aitta.proto.v1.ListUsersResponse;
import io.aitta.proto.v1.RevokeUserRequest;
import io.aitta.proto.v1.RotateTokenRequest;
import io.aitta.proto.v1.User;
import io.aitta.tools.cli.command.CommandException;
import io.aitta.tools.cli.command.CommandGroup;
import io.aitta.tools.cli.command.ExitStatus;
import io.aitta.tools.cli.command.JsonResponse;
import io.aitta.tools.cli.text.Durations;
import io.aitta.tools.cli.text.Json;
import io.aitta.tools.cli.text.Text;
import io.aitta.tools.cli.text.TextTable;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.List;
import java.util.function.BiFunction;
import java.util.function.Consumer;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** Groups the user commands. */
@Command(
        name = "user",
        description = {
            "Creates, lists, changes and revokes the users of the cluster.",
            "The cluster stores the hashes of their tokens. A change applies to all nodes and to open connections. These "
                    + "commands need the role admin for all tables; the first administrator comes from 'aitta token create'."
        },
        subcommands = {
            UserCommand.CreateCommand.class,
            UserCommand.ListCommand.class,
            UserCommand.CanCommand.class,
            UserCommand.AlterCommand.class,
            UserCommand.RotateCommand.class,
            UserCommand.RevokeCommand.class
        })
final class UserCommand extends CommandGroup {
    static final String GRANT = "ROLE[:TABLE[/PREFIX],..]";
    static final String ROLES =
            "admin, read-write, read-only or monitor, which sees no key or value; each includes those after it. With tables, only "
                    + "for these, by name or prefix (orders.*). With a PREFIX, only for the keys and channels that begin with it.";
    static final String FLUSH =
            "The user may empty the tables that it may write (FLUSHDB), as their administrators may.";
    private static final String TOKEN_JSON =
            "JSON: {\"epoch\",\"warnings\":[..],\"token\"}; no token with --hash or --certificate";

    /** A command that changes one user. */
    abstract static class ForUser extends AdminCliCommand {
        @Parameters(index = "0", paramLabel = "NAME", description = "The user: letters, digits, '@', '.', '_' and '-'.")
        String name;

        final int printChange(String what, ChangeUserResponse response) {
            response.getWarningsList().forEach(this::warn);
            return printResult(sentence(what, response), response);
        }

        final String sentence(String what, ChangeUserResponse response) {
            return "user " + name + " " + what + ", epoch " + response.getEpoch();
        }
    }

    /** A command that gives a user a token. It creates the token itself, and sends only the hash. */
    abstract static class WithToken extends ForUser {
        @Option(
                names = "--hash",
                paramLabel = "HASH",
                description = "Use a token that you have already, by its hash from 'aitta token hash'. It must be "
                        + "random, not a password.")
        private @Nullable String hash;

        @Mixin
        private ExpiryMixin expiry;

        final boolean hasTokenOptions() {
            return hash != null || expiry.isGiven();
        }

        /**
         * Sends a new token's hash to the cluster, and prints the token. With --hash, sends that hash instead.
         *
         * @param change sends the request with the given hash and expiry, which is 0 for never
         */
        final int issueToken(String what, BiFunction<String, Long, ChangeUserResponse> change) {
            var expires = expiry.time(() -> client().clusterTime().await());
            long expiresMillis = expires.map(Instant::toEpochMilli).orElse(0L);
            if (hash != null) {
                return printChange(what, change.apply(hash, expiresMillis));
            }
            io().keepOutputPrivate();
            String token = Tokens.create();
            ChangeUserResponse response;
            try {
                response = change.apply(Tokens.hashed(token), expiresMillis);
            } catch (AittaException.OutcomeUnknown unknown) {
                printResult(token, () -> Json.object().put("token", token));
                throw new CommandException(
                        ExitStatus.OUTCOME_UNKNOWN,
                        CommandException.describe(unknown) + ". Keep the token, and repeat the command with --hash "
                                + Tokens.hashed(token)
                                + expires.map(time -> " and --expires " + time).orElse(""));
            }
            response.getWarningsList().forEach(this::warn);
            if (!isJson()) {
                warn(sentence(what, response) + "; the token is shown only once"
                        + expires.map(time -> ", and expires at " + time).orElse(""));
            }
            return printResult(token, () -> Json.of(response).put("token", token));
        }
    }

    @Command(
            name = "create",
            description = {
                "Creates a user, and prints its token.",
                "Only the token goes to standard output. It is stored nowhere: give it to its user. It is also printed if "
                        + "the outcome is unknown (exit code 4); repeating the command with --hash is then safe."
            },
            footerHeading = TOKEN_JSON,
            footer = {
                "  aitta user create alice admin",
                "  aitta user create orders-app read-write:orders,orders.* read-only:catalog > orders.token",
                "  aitta user create cart read-write:orders/cart: read-only:catalog",
                "  aitta user create billing read-write:bills --certificate spiffe://example.org/billing",
                "  aitta user create prometheus monitor",
                "  aitta user create reports read-only --no-scripts --expires 90d"
            })
    static final class CreateCommand extends WithToken {
        @Parameters(index = "1..*", arity = "1..*", paramLabel = GRANT, description = ROLES)
        private List<String> grants;

        @Option(
                names = "--certificate",
                paramLabel = "IDENTITY",
                description =
                        "Create no token: the user is whoever has a client certificate with this SPIFFE id, or, if "
                                + "it has none, with this common name (CN=NAME). The nodes need aitta.security.tls.client-authorities.")
        private @Nullable String certificate;

        @Option(names = "--no-scripts", description = "The user may not store or run Lua scripts (EVAL, SCRIPT).")
        private boolean withholdsScripts;

        @Option(names = "--flush", description = FLUSH)
        private boolean allowsFlush;

        @Override
        int execute() {
            var request = CreateUserRequest.newBuilder()
                    .setName(name)
                    .addAllGrants(grants)
                    .setNoScripts(withholdsScripts)
                    .setFlush(allowsFlush);
            if (certificate != null) {
                if (certificate.isEmpty() || hasTokenOptions()) {
                    throw CommandException.badInput(
                            "--certificate takes an identity, and neither --hash nor --expires");
                }
                return printChange(
                        "created",
                        admin().createUser(request.setCertificate(certificate).build()));
            }
            return issueToken(
                    "created",
                    (hash, expires) -> admin().createUser(request.setTokenHash(hash)
                            .setExpiresMillis(expires)
                            .build()));
        }
    }

    @Command(
            name = "list",
            description = {
                "Lists the users with their permissions.",
                "The list includes the lines of the token file of the node that responds."
            },
            footer = {"  aitta user list", "  aitta -o json user list | jq -r '.users[].name'"})
    @JsonResponse(ListUsersResponse.class)
    static final class ListCommand extends AdminCliCommand {
        private record Row(User user, String storedIn) {}

        @Override
        int execute() {
            var response = admin().listUsers(ListUsersRequest.getDefaultInstance());
            if (response.getAuthenticationOff()) {
                warn("authentication is off: the node has no token file, so it lets anybody do anything");
            }
            return print(response, ListCommand::text);
        }

        private static String text(ListUsersResponse response) {
            return new TextTable<Row>()
                    .column("USER", row -> row.user().getName())
                    .column("STORED IN", Row::storedIn)
                    .column("SCRIPTS", row -> row.user().getNoScripts() ? "no" : "yes")
                    .column("FLUSH", row -> mayFlush(row.user()) ? "yes" : "no")
                    .column("CREDENTIAL", row -> credential(row.user()))
                    .column("OLD TOKENS UNTIL", row -> oldTokens(row.user()))
                    .column("GRANTS", row -> String.join(" ", row.user().getGrantsList()))
                    .of(Stream.concat(
                                    response.getTokenFileUsersList().stream().map(user -> new Row(user, "token file")),
                                    response.getUsersList().stream().map(user -> new Row(user, "cluster")))
                            .toList());
        }

        /** Whether the user may empty at least one table. */
        private static boolean mayFlush(User user) {
            return user.getGrantsList().stream()
                    .flatMap(grant -> Grant.parse(grant).stream())
                    .anyMatch(grant -> grant.role() == Role.ADMIN
                            || grant.role() == Role.READ_WRITE
                                    && grant.keyPrefix().isEmpty()
                                    && !user.getNoFlush());
        }

        private static String credential(User user) {
            if (!user.getCertificate().isEmpty()) {
                return user.getCertificate();
            }
            return user.getExpiresMillis() == 0
                    ? "token"
                    : "token until " + Instant.ofEpochMilli(user.getExpiresMillis());
        }

        private static String oldTokens(User user) {
            return user.getOldTokensList().stream()
                    .map(old -> Instant.ofEpochMilli(old.getExpiresMillis())
                            .truncatedTo(ChronoUnit.SECONDS)
                            .toString())
                    .collect(Collectors.joining(","));
        }
    }

    @Command(
            name = "can",
            description = {
                "Says whether a user may do something, and otherwise which grant it lacks.",
                "The exit code is 0 for yes, and 1 for no. If the name has several tokens with different grants, yes means that all of them may."
            },
            footerHeading = "JSON: {\"allowed\",\"reason\"}",
            footer = {
                "  aitta user can cart write orders cart:42",
                "  aitta user can cart flush orders",
                "  aitta user can alice admin"
            })
    static final class CanCommand extends ForUser {
        @Parameters(index = "1", paramLabel = "ACTION", description = "monitor, read, write, flush, admin or scripts.")
        private String action;

        @Parameters(
                index = "2",
                arity = "0..1",
                paramLabel = "TABLE",
                description = "The table. Without it: all tables.")
        private String table = Grant.ALL;

        @Parameters(
                index = "3",
                arity = "0..1",
                paramLabel = "KEY",
                description = "A key or a channel to read or write. Without it: all keys.")
        private String key = "";

        @Override
        int execute() {
            var check = check();
            var all = admin().listUsers(ListUsersRequest.getDefaultInstance());
            if (all.getAuthenticationOff()) {
                throw CommandException.rejected(
                        "authentication is off: the node has no token file, so it lets anybody do anything");
            }
            var users = Stream.concat(all.getTokenFileUsersList().stream(), all.getUsersList().stream())
                    .filter(user -> user.getName().equals(name))
                    .toList();
            if (users.isEmpty()) {
                throw CommandException.badInput("there is no user " + Text.quote(name) + "; see 'aitta user list'");
            }
            try {
                users.stream().map(Principal::of).forEach(check);
            } catch (AccessDenied denied) {
                printResult(
                        "no: " + denied.getMessage(),
                        () -> Json.object().put("allowed", false).put("reason", denied.getMessage()));
                return ExitStatus.NOT_FOUND;
            }
            return printResult("yes", () -> Json.object().put("allowed", true));
        }

        private Consumer<Principal> check() {
            var bytes = ByteString.copyFromUtf8(key);
            return switch (action) {
                case "monitor" -> user -> user.requireDescribe(table);
                case "read" -> user -> user.require(Role.READ_ONLY, table, bytes);
                case "write" -> user -> user.require(Role.READ_WRITE, table, bytes);
                case "flush" -> user -> user.requireFlush(table);
                case "admin" -> user -> user.require(Role.ADMIN, table);
                case "scripts" -> Principal::requireScripts;
                default ->
                    throw CommandException.badInput(
                            "ACTION is monitor, read, write, flush, admin or scripts, not " + Text.quote(action));
            };
        }
    }

    @Command(
            name = "alter",
            description = {
                "Changes the permissions of a user.",
                "The given roles replace all that the user had. What is not given stays as it is, also the token."
            },
            footer = {
                "  aitta user alter orders-app read-write:orders read-only:catalog,prices",
                "  aitta user alter reports --scripts",
                "  aitta user alter orders-app --end-overlap"
            })
    @JsonResponse(ChangeUserResponse.class)
    static final class AlterCommand extends ForUser {
        @Parameters(index = "1..*", arity = "0..*", paramLabel = GRANT, description = ROLES)
        private List<String> grants = List.of();

        @Option(names = "--no-scripts", description = "The user may not store or run Lua scripts.")
        private boolean withholdsScripts;

        @Option(names = "--scripts", description = "The user may store and run Lua scripts.")
        private boolean allowsScripts;

        @Option(names = "--flush", description = FLUSH)
        private boolean allowsFlush;

        @Option(names = "--no-flush", description = "The user may not empty a table, unless it administers the table.")
        private boolean withholdsFlush;

        @Option(
                names = "--end-overlap",
                description = "Revoke the old tokens that still work after 'aitta user rotate'.")
        private boolean endsOverlap;

        @Override
        int execute() {
            if (withholdsScripts && allowsScripts) {
                throw CommandException.badInput("give either --scripts or --no-scripts, not both");
            }
            if (withholdsFlush && allowsFlush) {
                throw CommandException.badInput("give either --flush or --no-flush, not both");
            }
            var request = AlterUserRequest.newBuilder()
                    .setName(name)
                    .addAllGrants(grants)
                    .setEndOverlap(endsOverlap);
            if (withholdsScripts || allowsScripts) {
                request.setNoScripts(withholdsScripts);
            }
            if (withholdsFlush || allowsFlush) {
                request.setFlush(allowsFlush);
            }
            if (grants.isEmpty() && !request.hasNoScripts() && !request.hasFlush() && !endsOverlap) {
                throw CommandException.badInput(
                        "nothing would change; give roles or an option; see 'aitta user alter --help'");
            }
            return printChange("altered", admin().alterUser(request.build()));
        }
    }

    @Command(
            name = "rotate",
            description = {
                "Gives a user a new token, and prints it.",
                "During the overlap both tokens work, so that applications can be restarted one by one. After it, "
                        + "connections with the old token are closed. The output is that of 'aitta user create'."
            },
            footerHeading = TOKEN_JSON,
            footer = {
                "  aitta user rotate orders-app --overlap 1h > orders.token",
                "  aitta user rotate alice --overlap 0          the old token has leaked"
            })
    static final class RotateCommand extends WithToken {
        @Option(
                names = "--overlap",
                required = true,
                paramLabel = "TIME",
                description = "How long the old token keeps working, such as 0, 10m or 7d; at most 30d.")
        private String overlap;

        @Override
        int execute() {
            long millis = Durations.parse(overlap)
                    .orElseThrow(() -> CommandException.badInput(
                            "--overlap is a time such as 0, 10m or 7d, not '" + overlap + "'"))
                    .toMillis();
            var request = RotateTokenRequest.newBuilder().setName(name).setOverlapMillis(millis);
            return issueToken("has a new token", (hash, expires) -> {
                // Ask first: a node that gets a retry of the request no longer knows the old token's expiry.
                boolean dropsExpiry = expires == 0 && hasExpiry();
                var response = admin().rotateToken(request.setTokenHash(hash)
                        .setExpiresMillis(expires)
                        .build());
                return dropsExpiry
                        ? response.toBuilder()
                                .addWarnings(
                                        "unlike the old token, the new one never expires; to change that, rotate again"
                                                + " with --expires")
                                .build()
                        : response;
            });
        }

        private boolean hasExpiry() {
            return admin().listUsers(ListUsersRequest.getDefaultInstance()).getUsersList().stream()
                    .anyMatch(user -> user.getName().equals(name) && user.getExpiresMillis() != 0);
        }
    }

    @Command(
            name = "revoke",
            description = {
                "Removes a user with all its tokens, and closes its connections.",
                "A node that is cut off accepts the tokens for up to 5 minutes (aitta.security.max-user-staleness); a warning names such nodes. If there is no "
                        + "such user, the exit code is 1."
            },
            footer = "  aitta user revoke alice")
    @JsonResponse(ChangeUserResponse.class)
    static final class RevokeCommand extends ForUser {
        @Option(names = "--if-exists", description = "Succeed if there is no such user.")
        private boolean ifExists;

        @Override
        int execute() {
            var request = RevokeUserRequest.newBuilder().setName(name).setIfExists(ifExists);
            try {
                return printChange("revoked", admin().revokeUser(request.build()));
            } catch (AittaException.OutcomeUnknown unknown) {
                // Retry once. The first attempt may have removed the user, so a missing user now counts as success.
                try {
                    return printChange(
                            "revoked",
                            admin().revokeUser(request.setIfExists(true).build()));
                } catch (AittaException stillUnknown) {
                    unknown.addSuppressed(stillUnknown);
                    throw unknown;
                }
            }
        }
    }
}
