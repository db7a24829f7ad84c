package io.aitta.redis.port;

import com.google.common.base.Ascii;
import io.aitta.common.NumberedDatabases;
import io.aitta.proto.v1.RedisReply;
import io.aitta.redis.commands.Numbers;
import io.aitta.redis.commands.RedisException;
import io.aitta.redis.commands.Replies;
import io.aitta.redis.port.RedisQueries.Call;
import io.aitta.redis.port.push.Subscription;
import java.util.HashMap;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.Stream;

/**
 * The CLIENT command. Only administrators may see or affect other clients. Those clients may be connected to any node,
 * so such subcommands run on all nodes ({@link RedisQueries}).
 */
public final class ClientCommands {
    private ClientCommands() {}

    public static Plan client(Request request) {
        var client = request.client;
        String subcommand = request.word(1);
        switch (subcommand) {
            case "ID", "GETNAME", "INFO", "GETREDIR", "TRACKINGINFO" -> request.requireSize(2);
            case "SETNAME", "REPLY", "CACHING", "NO-EVICT", "NO-TOUCH" -> request.requireSize(3);
            case "SETINFO" -> request.requireSize(4);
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
            case "INFO" -> text(line(request.services, client));
            case "LIST" -> onAllNodes(request, ClientCommands::joinLines);
            case "KILL" -> onAllNodes(request, responses -> killed(request, responses));
            case "UNBLOCK" -> onAllNodes(request, responses -> Reply.value(Replies.merge(responses)));
            case "REPLY" -> setReplyMode(request);
            case "TRACKING" -> {
                if (client.isOnSentinelPort) {
                    throw new RedisException("ERR a Sentinel has no keys to track; use the Redis port");
                }
                yield TrackingCommands.tracking(request);
            }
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
                "ERR " + Ascii.toLowerCase(request.text(2))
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

    private static Plan onAllNodes(Request request, Function<List<RedisReply>, Reply> merge) {
        return RedisQueries.plan(request, ClientCommands::respond, merge);
    }

    /** Runs LIST, KILL or UNBLOCK for the clients of this node. */
    public static RedisReply respond(Call call) {
        return switch (call.word(1)) {
            case "LIST" -> list(call);
            case "KILL" -> kill(call);
            case "UNBLOCK" -> unblock(call);
            default -> throw call.unknownSubcommand();
        };
    }

    private static Stream<Client> all(Call call) {
        // Leave out killed clients at once, as Redis does, even if their own threads have not closed the connections
        // yet.
        return call.services.clients().all().stream().filter(client -> !client.outbox.isDisconnected());
    }

    /** LIST [TYPE type | ID id ..]. */
    private static RedisReply list(Call call) {
        var clients = all(call);
        if (call.size() > 3 && call.word(2).equals("ID")) {
            var ids = IntStream.range(3, call.size()).mapToObj(call::integer).collect(Collectors.toSet());
            clients = clients.filter(client -> ids.contains(client.id));
        } else if (call.size() > 2) {
            clients = clients.filter(filters(call, false));
        }
        return Replies.bulk(clients.map(client -> line(call.services, client)).collect(Collectors.joining()));
    }

    private static Reply joinLines(List<RedisReply> responses) {
        return text(
                responses.stream().map(lines -> lines.getText().toStringUtf8()).collect(Collectors.joining()));
    }

    /** KILL address, or KILL with filters. Returns the number of this node's clients that were killed. */
    private static RedisReply kill(Call call) {
        if (call.size() < 3) {
            throw call.wrongSubcommandArity();
        }
        var victims = all(call)
                .filter(call.size() == 3 ? client -> client.address.equals(call.text(2)) : filters(call, true))
                .toList();
        for (var victim : victims) {
            if (victim == call.localCaller) {
                victim.isClosing = true;
            } else {
                victim.outbox.disconnect();
            }
        }
        return Replies.integer(victims.size());
    }

    private static Reply killed(Request request, List<RedisReply> responses) {
        long victims = Replies.merge(responses).getInteger();
        boolean isByAddress = request.size() == 3;
        if (isByAddress && victims == 0) {
            throw new RedisException("ERR No such client");
        }
        request.services.permissions().auditChange(request, "killed " + victims + " clients");
        return isByAddress ? Reply.OK : Reply.integer(victims);
    }

    private static Predicate<Client> filters(Call call, boolean skipsCaller) {
        var filters = new HashMap<String, Predicate<Client>>();
        filters.put("SKIPME", client -> !skipsCaller || client != call.localCaller);
        for (int i = 2; i < call.size(); i += 2) {
            if (!call.hasAfter(i)) {
                throw RedisException.syntax();
            }
            filters.put(call.word(i), filter(call, i));
        }
        return filters.values().stream().reduce(Predicate::and).orElseThrow();
    }

    private static Predicate<Client> filter(Call call, int position) {
        String value = call.text(position + 1);
        return switch (call.word(position)) {
            case "ID" -> {
                long id = call.integer(position + 1);
                yield client -> client.id == id;
            }
            case "ADDR" -> client -> client.address.equals(value);
            case "LADDR" -> client -> client.localAddress.equals(value);
            case "USER" -> client -> userOf(client).equals(value);
            case "TYPE" -> ofType(call, position + 1);
            case "MAXAGE" -> connectedForAtLeast(call, position + 1);
            case "SKIPME" ->
                switch (call.word(position + 1)) {
                    case "YES" -> client -> client != call.localCaller;
                    case "NO" -> client -> true;
                    default -> throw RedisException.syntax();
                };
            default -> throw RedisException.syntax();
        };
    }

    private static Predicate<Client> ofType(Call call, int position) {
        return switch (call.word(position)) {
            case "NORMAL" -> client -> client.subscriptionCount() == 0;
            case "PUBSUB" -> client -> client.subscriptionCount() > 0;
            // Replication does not use the Redis port.
            case "MASTER", "REPLICA", "SLAVE" -> client -> false;
            default -> throw new RedisException("ERR Unknown client type '" + call.text(position) + "'");
        };
    }

    private static Predicate<Client> connectedForAtLeast(Call call, int position) {
        long seconds = Numbers.read(call.bytes(position))
                .orElseThrow(() -> new RedisException("ERR maxage is not an integer or out of range"));
        if (seconds <= 0) {
            throw new RedisException("ERR maxage should be greater than 0");
        }
        return client -> client.age().toSeconds() >= seconds;
    }

    /** UNBLOCK id [TIMEOUT | ERROR]. */
    private static RedisReply unblock(Call call) {
        if (call.size() < 3 || call.size() > 4) {
            throw call.wrongSubcommandArity();
        }
        Reply reply = switch (call.size() == 4 ? call.word(3) : "TIMEOUT") {
            case "TIMEOUT" -> Reply.NIL_ARRAY;
            case "ERROR" -> Reply.error("UNBLOCKED client unblocked via CLIENT UNBLOCK");
            default -> throw new RedisException("ERR CLIENT UNBLOCK reason should be TIMEOUT or ERROR");
        };
        long id = call.integer(2);
        var target = all(call).filter(client -> client.id == id).findAny();
        return Replies.flag(target.isPresent() && Waiter.unblock(target.get(), reply));
    }

    private static Reply text(String lines) {
        return to -> to.verbatim(lines);
    }

    /** The name of the client's user, or an empty string if the client has no caller yet. */
    static String userOf(Client client) {
        var caller = client.caller;
        return caller == null ? "" : caller.name();
    }

    /**
     * Formats a client's line of CLIENT LIST. The fields for Redis's buffer sizes are always 0, but are included
     * because client libraries parse them.
     */
    private static String line(Services services, Client client) {
        String flags = (services.monitors().contains(client) ? "O" : "")
                + (client.subscriptionCount() > 0 ? "P" : "")
                + (client.isInTransaction() ? "x" : "")
                + (client.blockedBy() != null ? "b" : "")
                + TrackingCommands.flagsOf(client);
        return "id=" + client.id + " addr=" + client.address + " laddr=" + client.localAddress + " fd=0 name="
                + client.name
                + " age=" + client.age().toSeconds()
                + " idle=" + TimeUnit.NANOSECONDS.toSeconds(System.nanoTime() - client.lastCommandNanos)
                + " flags=" + (flags.isEmpty() ? "N" : flags)
                + " db=" + NumberedDatabases.numberOf(client.table) + " table=" + client.table
                + " sub=" + client.subscriptions(Subscription.Kind.CHANNEL).size()
                + " psub=" + client.subscriptions(Subscription.Kind.PATTERN).size()
                + " ssub=" + client.subscriptions(Subscription.Kind.SHARD).size()
                + " multi=" + client.queuedCommands() + " qbuf=0 qbuf-free=0 argv-mem=0 obl=0 oll=0 omem=0 tot-mem=0"
                + " cmd=" + (client.lastCommand == null ? "NULL" : client.lastCommand.name()) + " user="
                + userOf(client) + " redir=" + TrackingCommands.redirectOf(client)
                + " lib-name=" + client.library + " lib-ver=" + client.libraryVersion + " resp=" + client.protocol
                + " tot-net-in=" + client.bytesIn + " tot-net-out=" + client.bytesOut + " tot-cmds=" + client.commands
                + "\n";
    }
}
