package io.aitta.redis.port.commands;

import io.aitta.redis.DataCommands;
import io.aitta.redis.commands.Keys;
import io.aitta.redis.port.ClientCommands;
import io.aitta.redis.port.Command;
import io.aitta.redis.port.Command.Handler;
import io.aitta.redis.port.Command.Permission;
import io.aitta.redis.port.CommandPlanner;
import io.aitta.redis.port.ConnectionCommands;
import io.aitta.redis.port.Databases;
import io.aitta.redis.port.Modules;
import io.aitta.redis.port.Monitors;
import io.aitta.redis.port.Plan;
import io.aitta.redis.port.Reply;
import io.aitta.redis.port.ScriptCommands;
import io.aitta.redis.port.TimeCommand;
import io.aitta.redis.port.TransactionCommands;
import io.aitta.redis.port.push.Subscription;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.atomic.AtomicBoolean;

/**
 * All supported commands: those of {@link DataCommands}, and those that need the connection or the node. Any other
 * command gets the reply that Redis gives to unknown commands.
 */
public final class PortCommands {
    private static final Set<String> SENTINEL_COMMANDS = Set.of(
            "acl",
            "auth",
            "client",
            "command",
            "hello",
            "info",
            "ping",
            "psubscribe",
            "punsubscribe",
            "quit",
            "reset",
            "role",
            "sentinel",
            "subscribe",
            "unsubscribe");

    private final Map<String, Command> commands = new TreeMap<>();

    /** @param estimatesDbsize whether DBSIZE replies with the estimate of a large table, instead of scanning it */
    public PortCommands(boolean estimatesDbsize) {
        for (var data : DataCommands.all()) {
            var right = data.isRead() ? Permission.READ : Permission.WRITE;
            if (data.mayBlock()) {
                addExclusive(
                        data.name(), data.arity(), right, data.keys(), request -> BlockingCommands.plan(request, data));
            } else {
                add(data.name(), data.arity(), right, data.keys(), request -> CommandPlanner.plan(request, data));
            }
        }

        // Scripts. They need only the right to read; the right to write is checked when a script calls a write command.
        for (String name : List.of("eval", "eval_ro", "evalsha", "evalsha_ro")) {
            add(name, -3, Permission.READ, Keys.counted(2), ScriptCommands::plan);
        }
        add("script", -2, Permission.READ, Keys.NONE, ScriptCommands::plan);

        // Scans.
        addTableRead("dbsize", 1, Keys.TABLE, new SizeCommand(estimatesDbsize)::plan);
        add("hscan", -3, Permission.READ, Keys.ONE, HashScans::scan);
        addTableRead("keys", 2, Keys.TABLE, ScanCommands::keys);
        addTableRead("randomkey", 1, Keys.TABLE, ScanCommands::randomKey);
        addTableRead("scan", -2, Keys.TABLE, ScanCommands::scan);

        // Search. A search is exclusive, so that it sees the earlier writes of its connection.
        add("ft.create", -2, Permission.WRITE, Keys.NONE, SearchCommands::create);
        addExclusive("ft.drop", -2, Permission.WRITE, Keys.NONE, SearchCommands::drop);
        addExclusive("ft.dropindex", -2, Permission.WRITE, Keys.NONE, SearchCommands::drop);
        addTableRead("ft.aggregate", -3, Keys.NONE, SearchCommands::search);
        addExclusive("ft.cursor", -4, Permission.READ, Keys.NONE, SearchCommands::search);
        addTableRead("ft.info", 2, Keys.NONE, SearchCommands::search);
        addTableRead("ft.search", -3, Keys.NONE, SearchCommands::search);
        addTableRead("ft.tagvals", 3, Keys.NONE, SearchCommands::search);
        add("module", -2, Permission.ANY_TOKEN, Keys.NONE, Modules::module);

        // Transactions. This WATCH replaces the data command of the same name, which it calls to read the keys'
        // versions.
        add("discard", 1, Permission.ANY_TOKEN, Keys.NONE, TransactionCommands::discard);
        add("exec", 1, Permission.ANY_TOKEN, Keys.NONE, TransactionCommands::execute);
        add("multi", 1, Permission.ANY_TOKEN, Keys.NONE, TransactionCommands::begin);
        add("unwatch", 1, Permission.ANY_TOKEN, Keys.NONE, TransactionCommands::unwatch);
        addExclusive("watch", -2, Permission.READ, Keys.ALL, TransactionCommands::watch);

        // Publish and subscribe. Outside scripts and transactions, a message needs no partition.
        add("publish", 3, Permission.WRITE, Keys.NONE, PubSubCommands::publish);
        add("spublish", 3, Permission.WRITE, Keys.NONE, PubSubCommands::publish);
        addExclusive("pubsub", -2, Permission.READ, Keys.NONE, PubSubCommands::pubsub);
        for (var kind : Subscription.Kind.values()) {
            addExclusive(
                    kind.prefix + "subscribe",
                    -2,
                    Permission.ANY_TOKEN,
                    Keys.NONE,
                    request -> PubSubCommands.subscribe(request, kind));
            addExclusive(
                    kind.prefix + "unsubscribe",
                    -1,
                    Permission.ANY_TOKEN,
                    Keys.NONE,
                    request -> PubSubCommands.unsubscribe(request, kind));
        }

        // Connection.
        add("asking", 1, Permission.ANY_TOKEN, Keys.NONE, request -> Reply.OK);
        add("auth", -2, Permission.OPEN, Keys.NONE, ConnectionCommands::authenticate);
        add("client", -2, Permission.ANY_TOKEN, Keys.NONE, ClientCommands::client);
        add("echo", 2, Permission.ANY_TOKEN, Keys.NONE, request -> Reply.bulk(request.bytes(1)));
        add("hello", -1, Permission.OPEN, Keys.NONE, ConnectionCommands::hello);
        add("ping", -1, Permission.ANY_TOKEN, Keys.NONE, ConnectionCommands::ping);
        add("quit", -1, Permission.OPEN, Keys.NONE, ConnectionCommands::quit);
        addExclusive("readonly", 1, Permission.ANY_TOKEN, Keys.NONE, ConnectionCommands::readOnly);
        add("readwrite", 1, Permission.ANY_TOKEN, Keys.NONE, ConnectionCommands::readWrite);
        add("reset", 1, Permission.OPEN, Keys.NONE, ConnectionCommands::reset);
        addExclusive("select", 2, Permission.ANY_TOKEN, Keys.NONE, Databases::select);

        // Server.
        add("acl", -2, Permission.ANY_TOKEN, Keys.NONE, request -> AclCommands.acl(request, this));
        add("cluster", -2, Permission.ANY_TOKEN, Keys.NONE, ClusterCommands::cluster);
        add("command", -1, Permission.ANY_TOKEN, Keys.NONE, request -> ServerCommands.command(request, this));
        add("flushall", -1, Permission.WRITE, Keys.TABLE, Databases::flushAll);
        add("monitor", 1, Permission.ANY_TOKEN, Keys.NONE, Monitors::monitor);
        add("role", 1, Permission.ANY_TOKEN, Keys.NONE, ServerCommands::role);
        addExclusive("sentinel", -2, Permission.ANY_TOKEN, Keys.NONE, Sentinel::sentinel);
        addExclusive("config", -2, Permission.ANY_TOKEN, Keys.NONE, ServerCommands::config);
        var keyCounts = new KeyCounts(System::nanoTime);
        addExclusive("info", -1, Permission.ANY_TOKEN, Keys.NONE, request -> ServerCommands.info(request, keyCounts));
        add("lastsave", 1, Permission.ANY_TOKEN, Keys.NONE, ServerCommands::lastSave);
        add("latency", -2, Permission.ANY_TOKEN, Keys.NONE, SlowLogCommands::latency);
        addExclusive("slowlog", -2, Permission.ANY_TOKEN, Keys.NONE, SlowLogCommands::slowLog);
        add("time", 1, Permission.ANY_TOKEN, Keys.NONE, new TimeCommand()::plan);
        addExclusive("wait", 3, Permission.ANY_TOKEN, Keys.NONE, ServerCommands::waitForReplicas);
        addExclusive("waitaof", 4, Permission.ANY_TOKEN, Keys.NONE, ServerCommands::waitForFsync);
    }

    /** The commands of the Sentinel port. As in Redis Sentinel, none of them accesses keys. */
    public static PortCommands ofSentinel() {
        var table = new PortCommands(false);
        table.commands.keySet().retainAll(SENTINEL_COMMANDS);
        table.add("role", 1, Permission.ANY_TOKEN, Keys.NONE, Sentinel::role);
        return table;
    }

    public Optional<Command> find(String name) {
        return Optional.ofNullable(commands.get(name));
    }

    public Collection<Command> all() {
        return commands.values();
    }

    private void add(String name, int arity, Permission right, Keys keys, Handler handler) {
        commands.put(name, new Command(name, arity, right, keys, false, handler));
    }

    /** Adds an exclusive read that has no fragments. If the switch of a load interrupts it, it begins again. */
    private void addTableRead(String name, int arity, Keys keys, Handler handler) {
        addExclusive(name, arity, Permission.READ, keys, request -> {
            var first = handler.plan(request);
            if (request.isQueued()) {
                return first;
            }
            var isBegun = new AtomicBoolean();
            return new Plan.Later(() -> request.services
                    .routing()
                    .acrossSwitch(
                            request.table(),
                            request.services.deadline(),
                            routes -> start(isBegun.getAndSet(true) ? handler.plan(request.in(routes)) : first)));
        });
    }

    private static CompletionStage<Plan> start(Plan plan) {
        return plan instanceof Plan.Later later
                ? later.work().get()
                : ((Plan.Async) plan).work().get().thenApply(reply -> reply);
    }

    private void addExclusive(String name, int arity, Permission right, Keys keys, Handler handler) {
        commands.put(name, new Command(name, arity, right, keys, true, handler));
    }
}
