package io.aitta.redis.port.commands;

import io.aitta.platform.security.Grant;
import io.aitta.platform.security.Role;
import io.aitta.proto.v1.User;
import io.aitta.redis.commands.RedisException;
import io.aitta.redis.port.ConnectionCommands;
import io.aitta.redis.port.Plan;
import io.aitta.redis.port.Reply;
import io.aitta.redis.port.Request;
import java.util.Comparator;
import java.util.List;
import java.util.Locale;
import java.util.concurrent.CompletableFuture;
import java.util.function.Function;
import java.util.stream.Stream;

/**
 * The ACL command, which shows the users of the cluster and of the token file. It cannot change users: Redis's rules
 * are about commands and keys, and cannot be translated faithfully into Aitta's roles for tables.
 */
public final class AclCommands {
    /** The heap size of a line of a reply, without its text. */
    private static final int LINE_BYTES = 96;

    private AclCommands() {}

    public static Plan acl(Request request) {
        return switch (request.word(1)) {
            case "WHOAMI" -> {
                request.requireSize(2);
                boolean isOpen = request.services.permissions().isOpen();
                yield Reply.bulk(
                        isOpen
                                ? ConnectionCommands.DEFAULT_USER
                                : request.client.authenticatedCaller().name());
            }
            case "USERS" -> list(request, ConnectionCommands.DEFAULT_USER, User::getName);
            case "LIST" -> list(request, "user default on nopass ~* &* +@all", AclCommands::rules);
            case "HELP" ->
                SlowLogCommands.help(
                        "ACL <subcommand>. To change users, see 'aitta user --help'.",
                        "WHOAMI: the name of this connection's user.",
                        "USERS: the names of all users.",
                        "LIST: all users with their roles, written as ACL rules.");
            case "SETUSER" ->
                throw instead(request, "use 'aitta user create', 'aitta user alter' or 'aitta user rotate'");
            case "DELUSER" -> throw instead(request, "use 'aitta user revoke'");
            case "GETUSER", "DRYRUN" -> throw instead(request, "use ACL LIST or 'aitta user list'");
            case "GENPASS" -> throw instead(request, "'aitta user create' and 'aitta user rotate' create tokens");
            case "CAT" ->
                throw instead(
                        request,
                        "users have the roles read-only, read-write and admin; see 'aitta user create --help'");
            case "LOG" ->
                throw instead(request, "rejected requests are in each node's audit log, the logger aitta.audit");
            case "LOAD", "SAVE" ->
                throw instead(
                        request,
                        "the cluster stores each change by 'aitta user', and nodes reload their token file by themselves");
            default -> throw request.unknownSubcommand();
        };
    }

    private static RedisException instead(Request request, String advice) {
        return new RedisException(
                "ERR ACL " + request.word(1).toUpperCase(Locale.ROOT) + " is not supported: " + advice);
    }

    /**
     * Replies with one line for each user.
     *
     * @param ifOpen the single line to return if this node has authentication disabled, and so ignores the cluster's
     *     users
     */
    private static Plan list(Request request, String ifOpen, Function<User, String> line) {
        request.requireSize(2);
        var permissions = request.services.permissions();
        if (permissions.isOpen()) {
            return Reply.of(List.of(ifOpen));
        }
        permissions.require(request, caller -> caller.requireEverywhere(Role.ADMIN));
        // Asynchronous, so that the reply is charged to the connection's memory.
        return new Plan.Async(() -> {
            var access = permissions.access();
            var lines = Stream.concat(access.tokenFileUsers().stream(), access.clusterUsers().stream())
                    .sorted(Comparator.comparing(User::getName))
                    .map(line)
                    .distinct()
                    .toList();
            request.client
                    .collected()
                    .require(lines.stream()
                            .mapToLong(text -> LINE_BYTES + text.length())
                            .sum());
            return CompletableFuture.completedFuture(Reply.of(lines));
        });
    }

    /**
     * Formats a user as a line of ACL LIST. A role for all tables becomes the user's root rules, and a role for some
     * tables becomes a selector. Token hashes are not shown.
     */
    private static String rules(User user) {
        var grants = user.getGrantsList().stream()
                .flatMap(grant -> Grant.parse(grant).stream())
                .toList();
        var everywhere = grants.stream()
                .filter(grant -> grant.tables().equals("*"))
                .map(Grant::role)
                .max(Comparator.naturalOrder());
        var line = new StringBuilder("user " + user.getName() + " on ")
                .append(everywhere.map(role -> rules(role, user)).orElse("resetchannels -@all"));
        grants.stream()
                .filter(grant -> !grant.tables().equals("*"))
                .forEach(grant -> line.append(" (table=" + grant.tables() + " " + rules(grant.role(), user) + ")"));
        return line.toString();
    }

    private static String rules(Role role, User user) {
        String commands =
                switch (role) {
                    case READ_ONLY -> "%R~* &* +@all -@admin -@write";
                    case READ_WRITE -> "~* &* +@all -@admin";
                    case ADMIN -> "~* &* +@all";
                };
        return commands + (user.getNoScripts() ? " -@scripting" : "");
    }
}
