package io.aitta.api.redis;

import io.aitta.kv.redis.Numbers;
import io.aitta.kv.redis.RedisException;
import io.aitta.security.Role;
import java.util.HashMap;
import java.util.Locale;
import java.util.concurrent.TimeUnit;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.Stream;

/** CLIENT. It knows the clients of this node, and only administrators may see or affect those of others. */
final class ClientCommands {
    private ClientCommands() {}

    static Plan client(Request request) {
        var client = request.client;
        String subcommand = request.word(1);
        switch (subcommand) {
            case "ID", "GETNAME", "INFO", "GETREDIR", "TRACKINGINFO" -> ServerCommands.requireSize(request, 2);
            case "SETNAME", "REPLY", "CACHING", "NO-EVICT", "NO-TOUCH" -> ServerCommands.requireSize(request, 3);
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
            case "INFO" -> text(line(request, client));
            case "LIST" -> list(request);
            case "KILL" -> kill(request);
            case "UNBLOCK" -> unblock(request);
            case "REPLY" -> setReplyMode(request);
            case "TRACKING" -> TrackingCommands.tracking(request);
            case "CACHING" -> TrackingCommands.caching(request);
            case "GETREDIR" -> Reply.integer(TrackingCommands.redirectOf(client));
            case "TRACKINGINFO" -> TrackingCommands.info(client);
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

    private static Plan setReplyMode(Request request) {
        var client = request.client;
        client.replyMode = switch (request.word(2)) {
            case "ON" -> Client.ReplyMode.ON;
            case "OFF" -> Client.ReplyMode.OFF;
            case "SKIP" -> client.replyMode == Client.ReplyMode.OFF ? Client.ReplyMode.OFF : Client.ReplyMode.SKIP;
            default -> throw RedisException.syntax();
        };
        return Reply.OK;
    }

    // ---- other clients ------------------------------------------------------------------------------------------

    private static Stream<Client> all(Request request) {
        request.services.permissions().require(request, caller -> caller.requireEverywhere(Role.ADMIN));
        // A client that was killed is gone at once, as in Redis, although its own thread has yet to close the
        // connection.
        return request.services.clients().all().stream().filter(client -> !client.outbox.isDisconnected());
    }

    /** LIST [TYPE type | ID id ..]. */
    private static Plan list(Request request) {
        var clients = all(request);
        if (request.size() > 3 && request.word(2).equals("ID")) {
            var ids = IntStream.range(3, request.size())
                    .mapToObj(request::integer)
                    .collect(Collectors.toSet());
            clients = clients.filter(client -> ids.contains(client.id));
        } else if (request.size() > 2) {
            clients = clients.filter(filters(request, false));
        }
        return text(clients.map(client -> line(request, client)).collect(Collectors.joining()));
    }

    /** KILL address, or KILL with filters. */
    private static Plan kill(Request request) {
        if (request.size() < 3) {
            throw request.wrongSubcommandArity();
        }
        boolean isByAddress = request.size() == 3;
        var victims = all(request)
                .filter(isByAddress ? client -> client.address.equals(request.text(2)) : filters(request, true))
                .toList();
        if (isByAddress && victims.isEmpty()) {
            throw new RedisException("ERR No such client");
        }
        for (var victim : victims) {
            if (victim == request.client) {
                victim.isClosing = true;
            } else {
                victim.outbox.disconnect();
            }
        }
        request.services.permissions().auditChange(request, "killed " + victims.size() + " clients");
        return isByAddress ? Reply.OK : Reply.integer(victims.size());
    }

    private static Predicate<Client> filters(Request request, boolean skipsCaller) {
        var filters = new HashMap<String, Predicate<Client>>();
        filters.put("SKIPME", client -> !skipsCaller || client != request.client);
        for (int i = 2; i < request.size(); i += 2) {
            if (!request.hasAfter(i)) {
                throw RedisException.syntax();
            }
            filters.put(request.word(i), filter(request, i));
        }
        return filters.values().stream().reduce(Predicate::and).orElseThrow();
    }

    private static Predicate<Client> filter(Request request, int position) {
        String value = request.text(position + 1);
        return switch (request.word(position)) {
            case "ID" -> client -> client.id == request.integer(position + 1);
            case "ADDR" -> client -> client.address.equals(value);
            case "LADDR" -> client -> client.localAddress.equals(value);
            case "USER" -> client -> userOf(client).equals(value);
            case "TYPE" -> client -> value.equalsIgnoreCase(client.subscriptionCount() > 0 ? "pubsub" : "normal");
            case "MAXAGE" -> connectedForAtLeast(request, position + 1);
            case "SKIPME" -> client -> value.equalsIgnoreCase("no") || client != request.client;
            default -> throw RedisException.syntax();
        };
    }

    private static Predicate<Client> connectedForAtLeast(Request request, int position) {
        long seconds = Numbers.read(request.bytes(position))
                .orElseThrow(() -> new RedisException("ERR maxage is not an integer or out of range"));
        if (seconds <= 0) {
            throw new RedisException("ERR maxage should be greater than 0");
        }
        return client -> (System.currentTimeMillis() - client.sinceMillis) / 1000 >= seconds;
    }

    /** UNBLOCK id [TIMEOUT | ERROR]. */
    private static Plan unblock(Request request) {
        if (request.size() < 3 || request.size() > 4) {
            throw request.wrongSubcommandArity();
        }
        Reply reply =
                switch (request.size() == 4 ? request.word(3) : "TIMEOUT") {
                    case "TIMEOUT" -> Reply.NIL_ARRAY;
                    case "ERROR" -> Reply.error("UNBLOCKED client unblocked via CLIENT UNBLOCK");
                    default -> throw new RedisException("ERR CLIENT UNBLOCK reason should be TIMEOUT or ERROR");
                };
        long id = request.integer(2);
        var target = all(request).filter(client -> client.id == id).findAny();
        return Reply.integer(target.isPresent() && Waiter.unblock(target.get(), reply) ? 1 : 0);
    }

    private static Reply text(String lines) {
        return to -> to.verbatim(lines);
    }

    private static String userOf(Client client) {
        var caller = client.caller;
        return caller == null ? "" : caller.name();
    }

    /** Client libraries parse the sizes of Redis's buffers, so they are present, but 0. */
    private static String line(Request request, Client client) {
        String flags = (request.services.monitors().contains(client) ? "O" : "")
                + (client.subscriptionCount() > 0 ? "P" : "")
                + (client.isInTransaction() ? "x" : "")
                + (client.blockedBy() != null ? "b" : "")
                + TrackingCommands.flagsOf(client);
        return "id=" + client.id + " addr=" + client.address + " laddr=" + client.localAddress + " fd=0 name="
                + client.name
                + " age=" + (System.currentTimeMillis() - client.sinceMillis) / 1000
                + " idle=" + TimeUnit.NANOSECONDS.toSeconds(System.nanoTime() - client.lastCommandNanos)
                + " flags=" + (flags.isEmpty() ? "N" : flags) + " db=" + Databases.numberOf(client.table) + " table="
                + client.table
                + " sub=" + client.subscriptions(Subscription.Kind.CHANNEL).size()
                + " psub=" + client.subscriptions(Subscription.Kind.PATTERN).size()
                + " ssub=" + client.subscriptions(Subscription.Kind.SHARD).size()
                + " multi=" + client.queuedCommands() + " qbuf=0 qbuf-free=0 argv-mem=0 obl=0 oll=0 omem=0 tot-mem=0"
                + " cmd=" + (client.lastCommand == null ? "NULL" : client.lastCommand.name()) + " user="
                + userOf(client) + " redir=" + TrackingCommands.redirectOf(client)
                + " lib-name=" + client.library + " lib-ver=" + client.libraryVersion + " resp=" + client.protocol
                + "\n";
    }
}
