package io.aitta.api.redis;

import io.aitta.kv.redis.Numbers;
import io.aitta.kv.redis.RedisException;
import io.aitta.node.security.AccessDenied;
import io.aitta.node.security.Principal;
import io.aitta.node.security.Role;
import io.aitta.partition.replica.PartitionAccess.ReadLevel;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.stream.Collectors;

/** Commands that authenticate the client and set the options of its connection. */
final class ConnectionCommands {
    private static final String DEFAULT_USER = "default";

    private ConnectionCommands() {}

    // ---- authentication ---------------------------------------------------------------------------------------------

    /** AUTH [USER] TOKEN. USER may also be USER@TABLE, for clients that cannot send SELECT. */
    static Plan authenticate(Request request) {
        if (request.size() > 3) {
            throw RedisException.syntax();
        }
        boolean hasUser = request.size() == 3;
        if (!hasUser && request.services.permissions().isOpen()) {
            throw new RedisException("ERR AUTH <password> called without any password configured for the default user."
                    + " Are you sure your configuration is correct?");
        }
        authenticate(request, hasUser ? request.text(1) : DEFAULT_USER, request.text(request.size() - 1));
        return Reply.OK;
    }

    private static void authenticate(Request request, String userAndTable, String token) {
        int at = userAndTable.indexOf('@');
        String user = at < 0 ? userAndTable : userAndTable.substring(0, at);
        Principal caller;
        try {
            caller = request.services.permissions().identify(request.client, token);
        } catch (AccessDenied denied) {
            throw wrongPassword();
        }
        boolean isRight = user.equals(DEFAULT_USER) || user.isEmpty() || user.equals(caller.name());
        if (!isRight) {
            throw wrongPassword();
        }
        if (at >= 0) {
            choose(request, userAndTable.substring(at + 1));
        }
        request.client.caller = caller;
    }

    private static RedisException wrongPassword() {
        return new RedisException("WRONGPASS invalid username-password pair or user is disabled.");
    }

    /** HELLO [VERSION [AUTH USER TOKEN] [SETNAME NAME]]. */
    static Plan hello(Request request) {
        var client = request.client;
        int protocol = client.protocol;
        if (request.size() > 1) {
            long wanted = Numbers.read(request.bytes(1))
                    .orElseThrow(() -> new RedisException("ERR Protocol version is not an integer or out of range"));
            if (wanted != 2 && wanted != 3) {
                throw new RedisException("NOPROTO unsupported protocol version");
            }
            protocol = (int) wanted;
        }
        String name = null;
        for (int i = 2; i < request.size(); i++) {
            String option = request.word(i);
            if (option.equals("AUTH") && i + 2 < request.size()) {
                authenticate(request, request.text(i + 1), request.text(i + 2));
                i += 2;
            } else if (option.equals("SETNAME") && request.hasAfter(i)) {
                name = name(request, ++i);
            } else {
                throw new RedisException("ERR Syntax error in HELLO option '" + request.text(i) + "'");
            }
        }
        if (client.caller == null) {
            throw new RedisException("NOAUTH HELLO must be called with the client already authenticated, otherwise the"
                    + " HELLO <proto> AUTH <user> <pass> option can be used to authenticate the client and select the"
                    + " RESP protocol version at the same time");
        }
        client.protocol = protocol;
        client.name = name == null ? client.name : name;
        var properties = new LinkedHashMap<String, Object>();
        properties.put("server", "aitta");
        properties.put("version", ServerCommands.REDIS_VERSION);
        properties.put("proto", protocol);
        properties.put("id", client.id);
        properties.put("mode", "standalone");
        properties.put("role", "master");
        properties.put("modules", List.of());
        return Reply.of(properties);
    }

    // ---- options ----------------------------------------------------------------------------------------------------

    /** SELECT TABLE. The number 0 selects the table {@code default}, unless there is a table named 0. */
    static Plan select(Request request) {
        String table = request.text(1);
        if (Numbers.read(request.bytes(1)).isPresent()
                && !request.services.routing().now().hasTable(table)) {
            if (!table.equals("0")) {
                throw new RedisException("ERR DB index is out of range");
            }
            table = Client.DEFAULT_TABLE;
        }
        choose(request, table);
        return Reply.OK;
    }

    private static void choose(Request request, String table) {
        if (table.startsWith("_")) {
            throw new RedisException("ERR the table '" + table + "' is a system table");
        }
        request.services.table(table);
        request.client.table = table;
    }

    static Plan ping(Request request) {
        if (request.size() > 2) {
            throw request.wrongArity();
        }
        return request.size() == 1 ? Reply.status("PONG") : Reply.bulk(request.bytes(1));
    }

    static Plan quit(Request request) {
        request.client.isClosing = true;
        return Reply.OK;
    }

    static Plan reset(Request request) {
        request.client.reset();
        request.services.permissions().greet(request.client);
        return Reply.status("RESET");
    }

    /** Lets any replica serve the reads that follow, even if it lags behind. */
    static Plan readOnly(Request request) {
        request.client.readLevel = ReadLevel.EVENTUAL;
        request.client.followsRedirects = true;
        return Reply.OK;
    }

    static Plan readWrite(Request request) {
        request.client.readLevel = ReadLevel.STRONG;
        return Reply.OK;
    }

    // ---- CLIENT -----------------------------------------------------------------------------------------------------

    static Plan client(Request request) {
        var client = request.client;
        String subcommand = request.word(1);
        switch (subcommand) {
            case "ID", "GETNAME", "INFO" -> ServerCommands.requireSize(request, 2);
            case "SETNAME", "NO-EVICT", "NO-TOUCH" -> ServerCommands.requireSize(request, 3);
            case "SETINFO" -> ServerCommands.requireSize(request, 4);
            default -> {}
        }
        return switch (subcommand) {
            case "ID" -> Reply.integer(client.id);
            case "GETNAME" -> client.name.isEmpty() ? Reply.NIL : Reply.bulk(client.name);
            case "SETNAME" -> {
                client.name = name(request, 2);
                yield Reply.OK;
            }
            case "SETINFO" -> setInfo(request);
            case "INFO" -> text(line(client) + "\n");
            case "LIST" -> list(request);
            // These options have no effect: Aitta evicts no keys and does not record when keys are read.
            case "NO-EVICT", "NO-TOUCH" -> {
                if (!request.word(2).equals("ON") && !request.word(2).equals("OFF")) {
                    throw RedisException.syntax();
                }
                yield Reply.OK;
            }
            default -> throw request.unknownSubcommand();
        };
    }

    static String name(Request request, int position) {
        return printable(request, position, "ERR Client names cannot contain spaces, newlines or special characters.");
    }

    private static String printable(Request request, int position, String otherwise) {
        for (byte character : request.raw(position)) {
            if (character < '!' || character > '~') {
                throw new RedisException(otherwise);
            }
        }
        return request.text(position);
    }

    private static Plan setInfo(Request request) {
        String value = printable(
                request,
                3,
                "ERR " + request.text(2).toLowerCase(Locale.ROOT)
                        + " cannot contain spaces, newlines or special characters.");
        switch (request.word(2)) {
            case "LIB-NAME" -> request.client.library = value;
            case "LIB-VER" -> request.client.libraryVersion = value;
            default -> throw new RedisException("ERR Unrecognized option '" + request.text(2) + "'");
        }
        return Reply.OK;
    }

    /** Lists all clients. Only administrators may see them. */
    private static Plan list(Request request) {
        ServerCommands.requireSize(request, 2);
        request.services.permissions().require(request, caller -> caller.requireEverywhere(Role.ADMIN));
        return text(request.services.clients().all().stream()
                .map(ConnectionCommands::line)
                .collect(Collectors.joining("\n", "", "\n")));
    }

    private static Reply text(String lines) {
        return to -> to.verbatim(lines);
    }

    private static String line(Client client) {
        return "id=" + client.id + " addr=" + client.address + " laddr=" + client.localAddress + " name=" + client.name
                + " age=" + (System.currentTimeMillis() - client.sinceMillis) / 1000 + " db=0 table=" + client.table
                + " multi=" + client.queuedCommands() + " user="
                + (client.caller == null ? "" : client.caller.name()) + " lib-name=" + client.library + " lib-ver="
                + client.libraryVersion + " resp=" + client.protocol;
    }
}
