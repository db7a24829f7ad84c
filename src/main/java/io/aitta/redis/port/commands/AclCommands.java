package io.aitta.redis.port.commands;

import com.google.common.base.Ascii;
import com.google.common.collect.ImmutableMap;
import com.google.protobuf.ByteString;
import io.aitta.common.Exceptions;
import io.aitta.common.OutsideText;
import io.aitta.common.keys.KeyPrefixes;
import io.aitta.platform.security.AccessDenied;
import io.aitta.platform.security.Grant;
import io.aitta.platform.security.Principal;
import io.aitta.platform.security.Role;
import io.aitta.proto.v1.User;
import io.aitta.redis.commands.RedisException;
import io.aitta.redis.port.CommandRights;
import io.aitta.redis.port.ConnectionCommands;
import io.aitta.redis.port.Plan;
import io.aitta.redis.port.Reply;
import io.aitta.redis.port.Request;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.function.Function;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * The ACL command, which shows the users of the cluster and of the token file. It cannot change users: Redis's rules
 * are about commands and keys, and cannot be translated faithfully into Aitta's roles for tables.
 */
public final class AclCommands {
    /** The heap size of a line of a reply, without its text. */
    private static final int LINE_BYTES = 96;

    private AclCommands() {}

    public static Plan acl(Request request, PortCommands commands) {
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
            case "LIST" -> list(request, "user default on nopass ~* &* +@all", AclCommands::line);
            case "GETUSER" -> {
                request.requireSize(3);
                yield user(request).map(AclCommands::describe).orElse(Reply.NIL);
            }
            case "DRYRUN" -> dryRun(request, commands);
            case "HELP" ->
                SlowLogCommands.help(
                        "ACL <subcommand>. To change users, see 'aitta user --help'.",
                        "WHOAMI: the name of this connection's user.",
                        "USERS: the names of all users.",
                        "LIST: all users with their roles, written as ACL rules.",
                        "GETUSER <user>: the same rules for one user.",
                        "DRYRUN <user> <command> [<arg> ...]: whether the user may send the command in the selected table.");
            case "SETUSER" ->
                throw instead(request, "use 'aitta user create', 'aitta user alter' or 'aitta user rotate'");
            case "DELUSER" -> throw instead(request, "use 'aitta user revoke'");
            case "GENPASS" -> throw instead(request, "'aitta user create' and 'aitta user rotate' create tokens");
            case "CAT" ->
                throw instead(
                        request,
                        "users have the roles monitor, read-only, read-write and admin; see 'aitta user create --help'");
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

    /** The user that the request's third argument names. A name may have several tokens, so the caller's own token goes first. */
    private static Optional<User> user(Request request) {
        var permissions = request.services.permissions();
        String name = request.text(2);
        if (permissions.isOpen()) {
            return Optional.of(User.newBuilder()
                            .setName(name)
                            .addGrants(Role.ADMIN.word())
                            .build())
                    .filter(user -> name.equals(ConnectionCommands.DEFAULT_USER));
        }
        var access = permissions.access();
        return Stream.of(
                        List.of(request.client.authenticatedCaller().describe()),
                        access.tokenFileUsers(),
                        access.clusterUsers())
                .flatMap(List::stream)
                .filter(user -> user.getName().equals(name))
                .findFirst();
    }

    /** For a script, this checks only the declared keys, as Redis does. The index of a search is not checked. */
    private static Plan dryRun(Request request, PortCommands commands) {
        if (request.size() < 4) {
            throw request.wrongSubcommandArity();
        }
        var user = user(request)
                .orElseThrow(
                        () -> new RedisException("ERR User '" + OutsideText.name(request.text(2)) + "' not found"));
        var command = commands.find(Ascii.toLowerCase(request.text(3)))
                .orElseThrow(
                        () -> new RedisException("ERR Command '" + OutsideText.name(request.text(3)) + "' not found"));
        var tried = new Request(
                command,
                request.client,
                request.services,
                request.from(3).stream().map(ByteString::toByteArray).toList());
        if (!command.takes(tried.size())) {
            throw tried.wrongArity();
        }
        try {
            CommandRights.require(Principal.of(user), tried);
            return Reply.OK;
        } catch (AccessDenied denied) {
            return Reply.bulk(Exceptions.messageOf(denied));
        }
    }

    /** A grant in the words of Redis. A grant for all tables has no {@code table}, which Redis does not know. */
    private record Rules(String table, String keys, String channels, String commands) {
        static final Rules NONE = new Rules(Grant.ALL, "", "", "-@all");

        static Rules of(Grant grant, User user) {
            String pattern = KeyPrefixes.prefixText(grant.keyPrefix()) + "*";
            boolean mayFlush = grant.keyPrefix().isEmpty() && !user.getNoFlush();
            String commands = switch (grant.role()) {
                case MONITOR -> "+@all -@admin -@write -@read -@pubsub";
                case READ_ONLY -> "+@all -@admin -@write";
                case READ_WRITE -> "+@all -@admin" + (mayFlush ? "" : " -flushall -flushdb");
                case ADMIN -> "+@all";
            };
            if (grant.role() == Role.MONITOR) {
                return new Rules(grant.tables(), "", "", commands);
            }
            return new Rules(
                    grant.tables(),
                    (grant.role() == Role.READ_ONLY ? "%R~" : "~") + pattern,
                    "&" + pattern,
                    commands + (user.getNoScripts() ? " -@scripting" : ""));
        }

        /** The root rules of a user, followed by its selectors. The root has the highest role for all keys of all tables. */
        static List<Rules> of(User user) {
            var grants = user.getGrantsList().stream()
                    .flatMap(grant -> Grant.parse(grant).stream())
                    .collect(Collectors.partitioningBy(grant -> grant.tables().equals(Grant.ALL)
                            && grant.keyPrefix().isEmpty()));
            var root = grants.getOrDefault(true, List.of()).stream().max(Comparator.comparing(Grant::role));
            return Stream.concat(
                            Stream.of(root.map(grant -> of(grant, user)).orElse(NONE)),
                            grants.getOrDefault(false, List.of()).stream().map(grant -> of(grant, user)))
                    .toList();
        }

        String text() {
            return (keys.isEmpty() ? "resetchannels" : keys + " " + channels) + " " + commands;
        }

        Map<String, Object> fields() {
            return ImmutableMap.of("commands", commands, "keys", keys, "channels", channels);
        }
    }

    /** Formats a user as a line of ACL LIST. Token hashes are not shown. */
    private static String line(User user) {
        var rules = Rules.of(user);
        var line = new StringBuilder(
                "user " + user.getName() + " on " + rules.get(0).text());
        rules.stream()
                .skip(1)
                .forEach(selector -> line.append(" (table=" + selector.table() + " " + selector.text() + ")"));
        return line.toString();
    }

    /** The reply to ACL GETUSER. */
    private static Reply describe(User user) {
        var rules = Rules.of(user);
        var fields = new LinkedHashMap<String, Object>();
        fields.put("flags", List.of("on"));
        fields.put("passwords", List.of());
        fields.putAll(rules.get(0).fields());
        fields.put(
                "selectors",
                rules.stream()
                        .skip(1)
                        .map(selector -> ImmutableMap.builder()
                                .putAll(selector.fields())
                                .put("table", selector.table())
                                .buildOrThrow())
                        .toList());
        return Reply.of(fields);
    }
}
