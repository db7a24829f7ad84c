package io.aitta.redis.port;

import com.google.protobuf.ByteString;
import io.aitta.common.NumberedDatabases;
import io.aitta.platform.security.Principal;
import io.aitta.platform.security.Role;
import io.aitta.redis.DataCommands;
import io.aitta.redis.commands.DataCommand;
import io.aitta.redis.commands.ReservedChannels;
import io.aitta.redis.commands.scripts.KeyAccess;
import io.aitta.redis.port.Command.Permission;
import io.aitta.redis.port.push.KeyspaceEvents;
import java.util.List;
import java.util.Locale;
import java.util.Set;
import java.util.stream.Collectors;

/**
 * The permissions that each command of the Redis port needs. All of them are here, so ACL DRYRUN gives the same verdict as the
 * command. Only scripts and searches are checked again at the primary, where their keys become known.
 */
public final class CommandRights {
    private static final Set<String> ADMIN_COMMANDS = DataCommands.all().stream()
            .filter(command -> command.access() == DataCommand.Access.ADMIN)
            .map(DataCommand::name)
            .collect(Collectors.toUnmodifiableSet());

    private final Principal caller;
    private final Request request;
    private final String table;

    private CommandRights(Principal caller, Request request) {
        this.caller = caller;
        this.request = request;
        this.table = request.client.table;
    }

    /**
     * @param request has a valid number of arguments
     * @throws io.aitta.platform.security.AccessDenied if the caller may not send it in the table that its client has selected
     */
    public static void require(Principal caller, Request request) {
        var rights = new CommandRights(caller, request);
        switch (request.command.right()) {
            case OPEN -> {}
            case ANY_TOKEN -> rights.requireForServerCommand();
            case READ, WRITE -> rights.requireForTableCommand();
        }
    }

    private void requireForTableCommand() {
        var command = request.command;
        boolean writes = command.right() == Permission.WRITE;
        if (writes && ADMIN_COMMANDS.contains(command.name())) {
            caller.require(Role.ADMIN, table);
        }
        if (!caller.requireKeys(writes ? Role.READ_WRITE : Role.READ_ONLY, table)
                .isAll()) {
            requireForPrefixUser(writes);
        }
        if (command.usesScripts()) {
            caller.requireScripts();
        }
        if (writes && command.name().startsWith("flush")) {
            caller.requireFlush(table);
        } else if (command.name().equals("script") && request.word(1).equals("FLUSH")) {
            caller.requireEverywhere(Role.READ_WRITE);
        }
    }

    private void requireForPrefixUser(boolean writes) {
        switch (request.command.name()) {
            // These leave out the keys of others.
            case "keys", "scan" -> {}
            // The primary rejects an index that covers the keys of others.
            case "ft.aggregate", "ft.cursor", "ft.info", "ft.search", "ft.tagvals" -> {}
            // Each user has its own scripts.
            case "script" -> {}
            case "pubsub" -> {
                if (request.word(1).endsWith("NUMSUB")) {
                    request.from(2).forEach(this::requireChannel);
                }
            }
            default -> requireKeys(writes);
        }
    }

    private void requireKeys(boolean writes) {
        KeyAccess.require(
                request.command.name(),
                writes,
                request.command.keys(),
                request,
                (isWrite, key) -> caller.require(isWrite ? Role.READ_WRITE : Role.READ_ONLY, table, key));
    }

    private void requireChannel(ByteString channel) {
        caller.require(Role.READ_ONLY, table, ReservedChannels.subjectOf(channel, ByteString.EMPTY));
    }

    private void requireForServerCommand() {
        caller.requireKnown();
        switch (request.command.name()) {
            case "acl" -> {
                boolean isAboutOther = isSubcommand("GETUSER", "DRYRUN")
                        && request.size() > 2
                        && !request.text(2).equals(caller.name());
                requireClusterAdminIf(isAboutOther || isSubcommand("USERS", "LIST"));
            }
            case "client" -> requireClusterAdminIf(isSubcommand("LIST", "KILL", "UNBLOCK"));
            case "config" -> requireForConfig();
            case "monitor" -> caller.require(Role.ADMIN, table);
            case "select" -> requireForSelect(request.text(1));
            case "sentinel" -> requireClusterAdminIf(isSubcommand("FAILOVER"));
            case "slowlog" -> {
                if (!isSubcommand("HELP")) {
                    caller.require(Role.ADMIN, table);
                }
            }
            case "subscribe", "ssubscribe" -> requireForSubscription();
            default -> {}
        }
    }

    private void requireForConfig() {
        requireClusterAdminIf(isSubcommand("RESETSTAT"));
        for (int i = 2; isSubcommand("SET") && i < request.size(); i += 2) {
            String setting = request.text(i).toLowerCase(Locale.ROOT);
            requireClusterAdminIf(setting.startsWith("slowlog-"));
            if (setting.equals(KeyspaceEvents.SETTING)) {
                caller.require(Role.ADMIN, NumberedDatabases.settingsTableOf(request.routes()::hasTable, table));
            }
        }
    }

    private void requireForSelect(String selected) {
        if (NumberedDatabases.numberOf(selected) > 0
                && !request.services.routing().now().hasTable(selected)) {
            // This SELECT creates the database.
            caller.requireKeys(Role.READ_WRITE, selected);
        }
        requireVisible(caller, selected);
    }

    /** Keeps a caller from learning whether a table of others exists. The names of the numbered databases are no secret. */
    static void requireVisible(Principal caller, String table) {
        if (!NumberedDatabases.TABLES.contains(table) && !table.equals("0")) {
            caller.requireKeys(Role.READ_ONLY, table);
        }
    }

    /**
     * Each message is checked when it is delivered, because it may come from any table. This check only spares a user with
     * key prefixes from waiting for messages that would never arrive.
     */
    private void requireForSubscription() {
        if (!caller.keys(Role.READ_ONLY, table).isEmpty()) {
            request.from(1).stream()
                    .filter(channel -> !ReservedChannels.isForAllSubscribers(channel))
                    .forEach(this::requireChannel);
        }
    }

    private boolean isSubcommand(String... names) {
        return request.size() > 1 && List.of(names).contains(request.word(1));
    }

    private void requireClusterAdminIf(boolean isNeeded) {
        if (isNeeded) {
            caller.requireEverywhere(Role.ADMIN);
        }
    }
}
