package io.aitta.redis.port;

import io.aitta.api.ApiException;
import io.aitta.api.LogLimiter;
import io.aitta.api.RequestContext;
import io.aitta.api.RequestRecorder;
import io.aitta.api.TableNames;
import io.aitta.common.KeyHash;
import io.aitta.partition.replica.requests.ReadLevel;
import io.aitta.platform.metrics.RequestMetrics;
import io.aitta.platform.metrics.RequestMetrics.Kind;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.redis.DataCommands;
import io.aitta.redis.commands.Keys;
import io.aitta.redis.commands.RedisException;
import io.aitta.redis.port.Command.Permission;
import io.aitta.redis.port.cluster.ClusterView;
import io.aitta.redis.port.resp.Errors;
import java.nio.charset.StandardCharsets;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.TreeMap;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Finds the command of a request, checks permissions and quotas, and plans the work. Also counts the results.
 * Thread-safe.
 */
public final class CommandDispatcher {
    private static final Logger LOG = LoggerFactory.getLogger(CommandDispatcher.class);
    /** The placeholder for unknown commands. */
    private static final Command UNKNOWN =
            new Command("unknown", -1, Permission.OPEN, Keys.NONE, false, CommandDispatcher::unknown);

    private static final int ARGUMENTS_SHOWN = 128;

    private final Map<String, Command> commands = new TreeMap<>();
    private final Services services;
    final RequestRecorder recorder;
    private final Map<String, RequestMetrics.Operation> operations;
    private final LogLimiter httpLog =
            new LogLimiter(1, count -> LOG.warn("{} more Redis connections were closed for HTTP requests", count));

    public CommandDispatcher(Collection<Command> commands, Services services, RequestRecorder recorder) {
        commands.forEach(command -> this.commands.put(command.name(), command));
        this.services = services;
        this.recorder = recorder;
        operations = new HashMap<>();
        commands.forEach(command -> count(command.name(), kind(command.right())));
        count(UNKNOWN.name(), Kind.OTHER);
    }

    /** Creates a dispatcher for a subset of the commands of {@code all}, with which it shares the request metrics. */
    public CommandDispatcher(Collection<Command> commands, Services services, CommandDispatcher all) {
        commands.forEach(command -> this.commands.put(command.name(), command));
        this.services = services;
        recorder = all.recorder;
        operations = all.operations;
    }

    private void count(String command, Kind kind) {
        operations.put(command, recorder.operation("redis_" + command, kind));
    }

    private static Kind kind(Permission right) {
        return right == Permission.READ ? Kind.READ : right == Permission.WRITE ? Kind.WRITE : Kind.OTHER;
    }

    /** @param arguments at least the command's name */
    Request request(Client client, List<byte[]> arguments) {
        String name = new String(arguments.get(0), StandardCharsets.ISO_8859_1).toLowerCase(Locale.ROOT);
        return new Request(commands.getOrDefault(name, UNKNOWN), client, services, arguments);
    }

    /**
     * Returns whether the request is a line of an HTTP request, and logs it if so. The connection must then be closed:
     * any web page can make a browser post to this port, and the lines of the body would run as inline commands. As in
     * Redis, the signs are POST and the Host header, which comes before any body.
     */
    boolean isHttp(Request request) {
        boolean isHttp = request.command == UNKNOWN
                && (request.text(0).equalsIgnoreCase("POST") || request.text(0).equalsIgnoreCase("Host:"));
        if (isHttp && httpLog.tryAcquire()) {
            LOG.warn(
                    "Closing the Redis connection from {}: it sent an HTTP request. Either a client uses the wrong port,"
                            + " or this is a cross-protocol attack",
                    request.client.address);
        }
        return isHttp;
    }

    private static Plan unknown(Request request) {
        var shown = new StringBuilder();
        for (int i = 1; i < request.size() && shown.length() < ARGUMENTS_SHOWN; i++) {
            String argument = request.text(i);
            int capacity = ARGUMENTS_SHOWN - shown.length();
            shown.append('\'')
                    .append(argument, 0, Math.min(argument.length(), capacity))
                    .append("' ");
        }
        String name = request.text(0);
        name = name.substring(0, Math.min(name.length(), ARGUMENTS_SHOWN));
        throw Errors.of(ApiException.inField(
                ErrorReason.MALFORMED_REQUEST,
                name,
                "unknown command '" + name + "', with args beginning with: " + shown));
    }

    RequestContext context(Request request) {
        var context = new RequestContext(operations.get(request.command.name()), System.nanoTime());
        context.setUser(ClientCommands.userOf(request.client));
        context.addBytes(request.byteCount);
        context.setClient(request.client.address, request.client.name());
        context.setTable(request.command.keys() == Keys.NONE ? "" : request.client.table);
        return context;
    }

    /**
     * Returns whether a command must run exclusively. This includes EXEC if a command without keys is queued: such a
     * command runs after the commit, and may change how later commands are planned.
     */
    boolean isExclusive(Request request) {
        return request.client.isInTransaction() && !isSelect(request)
                ? request.command.name().equals("exec") && request.client.hasQueuedOptions()
                : request.command.exclusive() || request.isClientSubcommand("KILL");
    }

    /**
     * CLIENT KILL is exclusive because its audit entry is written only after all nodes have responded. An AUTH or RESET
     * in the meantime would change the caller that the entry names.
     */
    private static boolean isSelect(Request request) {
        return request.command.name().equals("select");
    }

    /**
     * Whether a request must wait for the connection's earlier commands because it starts or ends a run of PUBLISH
     * commands. A message often announces the writes before it, so PUBLISH waits for those writes. The command after a
     * PUBLISH waits too: it may be a script whose messages another node sends, and these must not overtake the earlier
     * message. Consecutive PUBLISH commands are pipelined.
     */
    boolean awaitsEarlierCommands(Request request) {
        var previous = request.client.lastCommand;
        return previous != null && request.command.publishes() != previous.publishes();
    }

    /**
     * Checks a request, and returns the work to do.
     *
     * @param context receives the key, if there is only one
     * @throws RuntimeException if the request is rejected; {@link Errors#of(Throwable)} translates it
     */
    Plan plan(Request request, RequestContext context) {
        var client = request.client;
        var command = request.command;
        try {
            if (command == UNKNOWN) {
                return unknown(request);
            }
            if (!command.takes(request.size())) {
                throw request.wrongArity();
            }
            if (request.rejection != null) {
                throw request.rejection;
            }
            services.permissions().admit(request);
            client.mayHaveWritten |= command.mayWrite();
            if (services.isLoading() && command.isRejectedWhileLoading() && !client.isOnSentinelPort) {
                throw TableNames.notKnownYet();
            }
            if (client.isInSubscribedMode() && !command.isAllowedInSubscribedMode()) {
                throw new RedisException(
                        "ERR Can't execute '" + command.name()
                                + "': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET are allowed in this context");
            }
            if (client.isInTransaction() && command.isForbiddenInTransaction()) {
                throw new RedisException("ERR Command not allowed inside a transaction");
            }
            if (client.isInTransaction() && !command.controlsTransaction()) {
                requireEnabled(command);
                // A queued SELECT may change this command's table, so quotas and MONITOR handle the command at EXEC.
                client.queue(request);
                return isSelect(request) ? Databases.afterCreating(request, () -> Reply.QUEUED) : Reply.QUEUED;
            }
            services.permissions().takeQuota(request);
            if (!client.isInTransaction() || !command.name().equals("exec")) {
                services.monitors().show(request);
            }
        } catch (RuntimeException rejected) {
            if (client.isInTransaction()) {
                client.failTransaction();
            } else if (command.name().equals("watch")) {
                TransactionCommands.watchFailed(client, rejected);
            }
            if (command != UNKNOWN) {
                services.statistics().rejected(command);
            }
            throw rejected;
        }
        request.isAdmitted = true;
        // Keep AUTH and HELLO out of the slow log, because their arguments contain tokens.
        if (command.right() != Permission.OPEN) {
            String selected = client.table;
            context.setCommand(() -> SlowLogEntry.of(request, selected));
        }
        var plan = command.handler().plan(request);
        if ((plan instanceof Waiter waiter ? waiter.attempt : plan) instanceof Plan.Keyed keyed
                && (keyed.fragments().size() == 1 || command.name().equals("exec"))) {
            keyed.fragments().forEach(fragment -> fragment.describeIn(context));
        }
        int key = command.keys().isMovable()
                ? command.keysOf(request).stream().findFirst().orElse(0)
                : command.keys().first();
        if (key > 0
                && key < request.size()
                && (plan instanceof Waiter waiter ? waiter.attempt : plan) instanceof Plan.Keyed keyed) {
            if (keyed.fragments().size() == 1) {
                context.setKey(keyed.fragments().get(0).partition, request.raw(key));
            }
            if (client.followsRedirects) {
                redirect(request, keyed);
            }
        }
        TrackingCommands.beforeRead(request, request);
        return plan;
    }

    /**
     * Rejects a command that the cluster version does not enable yet. That fails the whole transaction, just as it
     * would on a node of an older release, to which the command is unknown.
     */
    private void requireEnabled(Command command) {
        DataCommands.find(command.name())
                .ifPresent(data -> data.requireEnabledAt(
                        services.node().topology().current().getClusterVersion()));
    }

    /** Redirects a cluster-mode client to the primary, if all keys are in one partition. */
    private void redirect(Request request, Plan.Keyed plan) {
        boolean mayBeAnyReplica =
                request.client.readLevel != ReadLevel.STRONG && request.command.right() == Permission.READ;
        var partitions = plan.fragments().stream()
                .map(fragment -> fragment.partition)
                .distinct()
                .limit(2)
                .toList();
        if (mayBeAnyReplica || partitions.size() != 1 || partitions.get(0).isCoordinator()) {
            return;
        }
        var partition = partitions.get(0);
        String primary = services.table(partition.table()).primaryOf(partition.partition());
        if (primary.isEmpty() || primary.equals(services.node().self().value())) {
            return;
        }
        int slot = KeyHash.slotOf(request.raw(request.command.keysOf(request).get(0)));
        services.node().topology().current().getNodesList().stream()
                .filter(node -> node.getId().equals(primary))
                .flatMap(node -> ClusterView.member(node, request.client.isExternal).stream())
                .findFirst()
                .ifPresent(member -> {
                    throw new RedisException("MOVED " + slot + " " + member.endpoint());
                });
    }
}
