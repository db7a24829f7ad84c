package io.aitta.redis.port.commands;

import static java.util.Objects.requireNonNull;

import io.aitta.platform.metrics.SlowLog;
import io.aitta.platform.security.Role;
import io.aitta.redis.commands.Numbers;
import io.aitta.redis.commands.RedisException;
import io.aitta.redis.port.Plan;
import io.aitta.redis.port.Reply;
import io.aitta.redis.port.Request;
import io.aitta.redis.port.SlowLogEntry;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.function.Predicate;
import java.util.stream.Stream;

/** SLOWLOG, a view of the node's {@link SlowLog}. Like MONITOR, it shows commands to the administrators of their tables. */
public final class SlowLogCommands {
    private static final int DEFAULT_COUNT = 10;

    /** The heap size of an entry in a reply, without its arguments. */
    private static final int ENTRY_BYTES = 512;

    private SlowLogCommands() {}

    public static Plan slowLog(Request request) {
        var log = request.services.node().metrics().slowLog();
        return switch (request.word(1)) {
            case "GET" -> {
                long count = count(request);
                var tables = tables(request);
                // Asynchronous, so that the reply is charged to the connection's memory.
                yield new Plan.Async(() -> CompletableFuture.completedFuture(Reply.array(log.commands(tables).stream()
                        .limit(count)
                        .map(entry -> reply(request, entry))
                        .toList())));
            }
            case "LEN" -> {
                request.requireSize(2);
                yield Reply.integer(log.commands(tables(request)).size());
            }
            case "RESET" -> {
                request.requireSize(2);
                log.forgetCommands(tables(request));
                request.services.permissions().auditChange(request, "reset");
                yield Reply.OK;
            }
            case "HELP" ->
                help(
                        "SLOWLOG <subcommand>, about this node and the tables for which you are admin:",
                        "GET [<count>]: the newest slow commands (default: 10, -1: all). Each has an id, its time,",
                        "    its duration in microseconds, its arguments, and its client's address and name.",
                        "LEN: the number of slow commands.",
                        "RESET: forget them.");
            default -> throw request.unknownSubcommand();
        };
    }

    private static Predicate<String> tables(Request request) {
        return table -> request.client.may(Role.ADMIN, table);
    }

    private static long count(Request request) {
        if (request.size() == 2) {
            return DEFAULT_COUNT;
        }
        request.requireSize(3);
        long count = Numbers.read(request.bytes(2)).orElse(Long.MIN_VALUE);
        if (count < -1) {
            throw new RedisException("ERR count should be greater than or equal to -1");
        }
        return count == -1 ? Long.MAX_VALUE : count;
    }

    private static Reply reply(Request request, SlowLog.Entry entry) {
        var command = requireNonNull(entry.command());
        request.client
                .collected()
                .require(ENTRY_BYTES
                        + 2L
                                * SlowLogEntry.MAX_ARGUMENT_BYTES
                                * command.arguments().size());
        return Reply.of(List.of(
                entry.id(),
                entry.request().wallMillis() / 1000,
                entry.request().nanos() / 1000,
                Reply.bulks(command.arguments()),
                command.clientAddress(),
                command.clientName()));
    }

    /**
     * The LATENCY command. It replies as Redis does by default, with the latency monitor turned off. It is supported
     * because metrics exporters send it on every scrape.
     */
    public static Plan latency(Request request) {
        return switch (request.word(1)) {
            case "LATEST", "HISTORY" -> {
                request.requireSize(request.word(1).equals("LATEST") ? 2 : 3);
                yield Reply.array(List.of());
            }
            case "RESET" -> Reply.integer(0);
            case "HELP" ->
                help(
                        "LATENCY LATEST, HISTORY <event> and RESET [<event> ..] find no events: there is no latency monitor.",
                        "Use SLOWLOG, or the histograms of the node's metrics.");
            default -> throw request.unknownSubcommand();
        };
    }

    static Reply help(String... lines) {
        return Reply.array(Stream.of(lines).map(Reply::status).toList());
    }
}
