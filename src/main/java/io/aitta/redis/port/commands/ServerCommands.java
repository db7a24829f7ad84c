package io.aitta.redis.port.commands;

import com.google.common.base.Ascii;
import com.google.protobuf.ByteString;
import io.aitta.common.NumberedDatabases;
import io.aitta.platform.metrics.MetricsSettings;
import io.aitta.platform.security.AuditLog;
import io.aitta.proto.v1.AlterTableRequest;
import io.aitta.proto.v1.Role;
import io.aitta.proto.v1.SetSettingRequest;
import io.aitta.proto.v1.TableOptions;
import io.aitta.redis.commands.Glob;
import io.aitta.redis.commands.Numbers;
import io.aitta.redis.commands.RedisException;
import io.aitta.redis.port.Command;
import io.aitta.redis.port.Plan;
import io.aitta.redis.port.Reply;
import io.aitta.redis.port.Request;
import io.aitta.redis.port.cluster.ReplicationView;
import io.aitta.redis.port.push.KeyspaceEvents;
import io.aitta.redis.scripts.ScriptRegistry;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.LongFunction;
import java.util.function.Supplier;
import java.util.stream.Collectors;

/** Commands about the server as a whole. */
public final class ServerCommands {
    private static final String SLOW_THRESHOLD = "slowlog-log-slower-than";
    private static final String SLOW_CAPACITY = "slowlog-max-len";

    private ServerCommands() {}

    // ---- COMMAND ----------------------------------------------------------------------------------------------------

    public static Plan command(Request request, PortCommands commands) {
        if (request.size() == 1 || request.size() == 2 && request.word(1).equals("INFO")) {
            return Reply.lazy(() -> Reply.array(
                    commands.all().stream().map(ServerCommands::described).toList()));
        }
        return switch (request.word(1)) {
            case "COUNT" -> Reply.integer(commands.all().size());
            case "LIST" -> names(request, commands);
            case "INFO" ->
                Reply.array(request.from(2).stream()
                        .map(name -> commands.find(Ascii.toLowerCase(name.toStringUtf8()))
                                .map(command -> Reply.lazy(() -> described(command)))
                                .orElse(Reply.NIL_ARRAY))
                        .toList());
            case "GETKEYS" -> keysOf(request, commands);
            // Aitta has no command documentation to return. redis-cli works without it, but shows no hints.
            case "DOCS" -> Reply.of(Map.of());
            default -> throw request.unknownSubcommand();
        };
    }

    private static Plan names(Request request, PortCommands commands) {
        if (request.size() > 2) {
            throw new RedisException("ERR COMMAND LIST has no filters here; call it without arguments");
        }
        return Reply.lazy(
                () -> Reply.of(commands.all().stream().map(Command::name).toList()));
    }

    private static Plan keysOf(Request request, PortCommands commands) {
        if (request.size() < 3) {
            throw request.wrongSubcommandArity();
        }
        var arguments = request.from(2).stream().map(ByteString::toByteArray).toList();
        var command = commands.find(Ascii.toLowerCase(request.text(2)))
                .orElseThrow(() -> new RedisException("ERR Invalid command specified"));
        var inner = new Request(command, request.client, request.services, arguments);
        if (!command.takes(inner.size())) {
            throw new RedisException("ERR Invalid number of arguments specified for command");
        }
        var keys = command.keysOf(inner);
        if (keys.isEmpty() && !ScriptRegistry.isEval(command.name())) {
            throw new RedisException("ERR The command has no key arguments");
        }
        return Reply.bulks(keys.stream().map(inner::bytes).toList());
    }

    private static Reply described(Command command) {
        var flags = command.flags().stream().map(Reply::status).toList();
        var keys = command.keys();
        int step = keys.first() == 0 ? 0 : keys.step();
        // The last four elements are empty: ACL categories, tips, key specifications and subcommands.
        var none = List.of();
        return Reply.of(List.of(
                command.name(), command.arity(), flags, keys.first(), keys.last(), step, none, none, none, none));
    }

    // ---- CONFIG -----------------------------------------------------------------------------------------------------

    /** The settings that Redis clients ask for. The node's own settings are in its configuration. */
    private static Map<String, String> settings(Request request) {
        var settings = new LinkedHashMap<String, String>();
        settings.put("appendfsync", "always");
        settings.put("appendonly", "yes");
        settings.put("databases", Integer.toString(NumberedDatabases.TABLES.size()));
        settings.put("latency-monitor-threshold", "0");
        settings.put("maxclients", Integer.toString(request.services.clients().limit()));
        settings.put("maxmemory", "0");
        settings.put("maxmemory-policy", "noeviction");
        settings.put(
                KeyspaceEvents.SETTING,
                KeyspaceEvents.ofTable(request.services.routing().now(), request.client.table())
                        .toString());
        settings.put(
                "proto-max-bulk-len", Integer.toString(request.services.limits().valueBytes()));
        settings.put("save", "");
        var slowLog = request.services.node().metrics().slowLog();
        settings.put(SLOW_THRESHOLD, Long.toString(slowLog.thresholdNanos() / 1000));
        settings.put(SLOW_CAPACITY, Integer.toString(slowLog.capacity()));
        settings.put("timeout", "0");
        return settings;
    }

    public static Plan config(Request request) {
        return switch (request.word(1)) {
            case "GET" -> {
                if (request.size() < 3) {
                    throw request.wrongSubcommandArity();
                }
                var settings = settings(request);
                var names = request.from(2).stream()
                        .map(pattern -> new Glob(
                                Ascii.toLowerCase(pattern.toStringUtf8()).getBytes(StandardCharsets.UTF_8)))
                        .flatMap(pattern -> settings.keySet().stream()
                                .filter(name -> pattern.matches(name.getBytes(StandardCharsets.UTF_8))))
                        .collect(Collectors.toSet());
                settings.keySet().retainAll(names);
                yield Reply.of(settings);
            }
            case "SET" -> setConfig(request);
            case "RESETSTAT" -> {
                request.requireSize(2);
                request.services.statistics().reset();
                request.services.permissions().auditChange(request, "resetstat");
                yield Reply.OK;
            }
            default -> throw request.unknownSubcommand();
        };
    }

    /**
     * CONFIG SET. Only the settings of keyspace notifications and of the slow log can be changed. Setting any other
     * succeeds only if the new value equals the current one.
     */
    private static Plan setConfig(Request request) {
        if (request.size() < 4 || request.size() % 2 != 0) {
            throw request.wrongSubcommandArity();
        }
        var settings = settings(request);
        var changes = new ArrayList<Supplier<CompletionStage<?>>>();
        for (int i = 2; i < request.size(); i += 2) {
            String name = Ascii.toLowerCase(request.text(i));
            boolean isSame = request.text(i + 1).equals(settings.get(name));
            if (name.equals(KeyspaceEvents.SETTING)) {
                changes.add(keyspaceEventsChange(request, request.text(i + 1)));
            } else if (name.equals(SLOW_THRESHOLD) || name.equals(SLOW_CAPACITY)) {
                var change = slowLogChange(request, name, request.bytes(i + 1));
                if (!isSame) {
                    changes.add(change);
                }
            } else if (!isSame) {
                throw setFailed(name, whyFixed(name, settings));
            }
        }
        return changes.isEmpty()
                ? Reply.OK
                : new Plan.Async(() -> {
                    CompletionStage<?> done = CompletableFuture.completedFuture(null);
                    for (var change : changes) {
                        done = done.thenCompose(previous -> change.get());
                    }
                    return done.thenApply(last -> Reply.OK);
                });
    }

    private static String whyFixed(String name, Map<String, String> settings) {
        return switch (name) {
            case "maxmemory", "maxmemory-policy" ->
                "Aitta keeps its data on disk and never evicts keys; give the keys of a cache a time to live";
            case "maxclients" -> "set aitta.redis.connections in the node's configuration file instead";
            case "proto-max-bulk-len" -> "set aitta.limits.value-bytes in the node's configuration file instead";
            default ->
                settings.containsKey(name)
                        ? "in Aitta, this setting is always '" + settings.get(name) + "'"
                        : "Aitta has no such setting";
        };
    }

    private static RedisException setFailed(String name, String reason) {
        return new RedisException("ERR CONFIG SET failed (possibly related to argument '" + name + "') - " + reason);
    }

    /** Validates a new value of a slow log setting, and returns the action that stores it as {@code aitta config set} does. */
    private static Supplier<CompletionStage<?>> slowLogChange(Request request, String name, ByteString text) {
        long value =
                Numbers.read(text).orElseThrow(() -> setFailed(name, "argument couldn't be parsed into an integer"));
        boolean isCapacity = name.equals(SLOW_CAPACITY);
        long min = isCapacity ? 0 : -1;
        long max = isCapacity ? MetricsSettings.MAX_SLOW_ENTRIES : MetricsSettings.MAX_THRESHOLD.toNanos() / 1000;
        if (value < min || value > max) {
            throw setFailed(name, "argument must be between " + min + " and " + max + " inclusive");
        }
        var set = SetSettingRequest.newBuilder()
                .setKey(isCapacity ? "aitta.slow-log.entries" : "aitta.slow-log.threshold")
                .setValue(isCapacity ? Long.toString(value) : value < 0 ? "off" : value + " us")
                .build();
        var services = request.services;
        return () -> services.admin()
                .setSetting(set)
                .thenRun(() -> services.permissions().auditChange(request, AuditLog.text(set)));
    }

    private static Supplier<CompletionStage<?>> keyspaceEventsChange(Request request, String flags) {
        var services = request.services;
        String table = NumberedDatabases.settingsTableOf(services.routing().now()::hasTable, request.client.table());
        if (flags.contains("n") || flags.contains("m")) {
            throw setFailed(
                    KeyspaceEvents.SETTING, "the events 'new' (n) and 'keymiss' (m) are not supported; leave them out");
        }
        var alter = AlterTableRequest.newBuilder()
                .setName(table)
                .setOptions(TableOptions.newBuilder().setKeyspaceEvents(flags))
                .build();
        return () -> services.admin().alterTable(alter).thenCompose(altered -> {
            services.permissions().auditChange(request, AuditLog.text(alter));
            return NotificationsQuery.awaitAllNodes(request);
        });
    }

    // ---- INFO and others --------------------------------------------------------------------------------------------

    static Plan info(Request request, KeyCounts keyCounts) {
        var info = new ServerInfo(request, keyCounts);
        return new Plan.Async(() -> info.sections().thenApply(text -> to -> to.verbatim(text)));
    }

    /**
     * Returns the number of replicas, besides the primary, that are guaranteed to have the client's writes. Every
     * acknowledged write is on a majority, so only a client that asks for more has to wait.
     */
    public static Plan waitForReplicas(Request request) {
        return waitForReplicas(request, 1, Reply::integer);
    }

    /** Every replica fsyncs a write before it acknowledges it, so this is WAIT with another form of reply. */
    public static Plan waitForFsync(Request request) {
        if (request.integer(1) != 0 && request.integer(1) != 1) {
            throw new RedisException("ERR value is out of range, value must between 0 and 1");
        } else if (request.integer(2) < 0) {
            throw new RedisException("ERR value is out of range, must be positive");
        }
        return waitForReplicas(request, 2, replicas -> Reply.of(List.of(1, replicas)));
    }

    /** @param position the position of the argument with the number of replicas; the timeout is the next argument */
    private static Plan waitForReplicas(Request request, int position, LongFunction<Reply> toReply) {
        long wanted = request.integer(position);
        long timeoutMillis = request.integer(position + 1);
        if (timeoutMillis < 0) {
            throw new RedisException("ERR timeout is negative");
        }
        int voters = request.services.node().topology().current().getPartitionsList().stream()
                .filter(partition -> partition.getTable().equals(request.client.table()))
                .mapToInt(partition -> (int) partition.getReplicasList().stream()
                        .filter(replica -> replica.getRole() != Role.ROLE_LEARNER)
                        .count())
                .min()
                .orElse(1);
        return WaitCommand.plan(request, wanted, timeoutMillis, voters / 2, toReply);
    }

    /** Every acknowledged write is on disk, so the last save is always now. */
    public static Plan lastSave(Request request) {
        return Reply.integer(request.services.node().partitions().nowMillis() / 1000);
    }

    public static Plan role(Request request) {
        var view = request.replication();
        int offset = ReplicationView.OFFSET;
        if (view.isReplica(request.services.node().self())) {
            return Reply.of(List.of(
                    "slave", view.knownMaster().host(), view.knownMaster().port(), "connected", offset));
        }
        var replicas = view.replicas().stream()
                .map(replica -> List.of(replica.host(), "" + replica.port(), "" + offset))
                .toList();
        return Reply.of(List.of("master", offset, replicas));
    }
}
