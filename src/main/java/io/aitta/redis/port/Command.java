package io.aitta.redis.port;

import io.aitta.redis.commands.Keys;
import io.aitta.redis.scripts.ScriptRegistry;
import java.util.ArrayList;
import java.util.List;

/**
 * A Redis command. {@code PortCommands} lists them all. Command dispatch, permissions, the reply to COMMAND and the
 * test of docs/reference/redis-commands.md use these properties.
 *
 * @param name in lower case
 * @param arity the number of arguments, including the command's name; -N: at least N
 * @param right the permission that the command needs
 * @param keys the positions of its keys
 * @param exclusive whether the command runs with no other command of its connection in progress: it waits for all
 *     earlier ones, and later ones wait for it
 */
public record Command(String name, int arity, Permission right, Keys keys, boolean exclusive, Handler handler) {
    /** The permission that a command needs. */
    public enum Permission {
        /** None. Such a command authenticates the client, or resets or closes the connection. */
        OPEN,
        /** Any valid token. */
        ANY_TOKEN,
        READ,
        WRITE
    }

    /** Parses the arguments. Throws {@link RedisException} if they are invalid, in which case no key has changed. */
    @FunctionalInterface
    public interface Handler {
        Plan plan(Request request);
    }

    public boolean takes(int arguments) {
        return arity >= 0 ? arguments == arity : arguments >= -arity;
    }

    /** Returns whether the command runs immediately within a transaction instead of being queued. */
    boolean controlsTransaction() {
        return switch (name) {
            case "multi", "watch", "exec", "discard", "quit", "reset" -> true;
            default -> false;
        };
    }

    /** Returns whether the command is allowed only outside a transaction. Inside one, it fails the transaction. */
    boolean isForbiddenInTransaction() {
        return name.equals("monitor") || (name.startsWith("ft.") && !isSearch());
    }

    /** Whether the command may be part of a {@link SearchTransaction}. */
    boolean isSearch() {
        return name.equals("ft.search") || name.equals("ft.aggregate") || name.equals("ft.tagvals");
    }

    /** Whether the argument at a position may be a token or a password. MONITOR and the slow log must not show it. */
    public boolean mayBeSecret(int position) {
        return switch (name) {
            case "auth" -> position > 0;
            case "acl" -> position > 1;
            case "hello" -> position > 2;
            default -> false;
        };
    }

    /** As in Redis, handshakes, INFO and Pub/Sub are allowed. PING is not, because scripts wait for its PONG. */
    boolean isRejectedWhileLoading() {
        return keys != Keys.NONE || name.equals("ping");
    }

    boolean mayWrite() {
        return right == Permission.WRITE || name.equals("eval") || name.equals("evalsha");
    }

    boolean usesScripts() {
        return ScriptRegistry.isEval(name) || name.equals("script");
    }

    boolean publishes() {
        return name.endsWith("publish");
    }

    boolean changesSubscriptions() {
        return name.endsWith("subscribe");
    }

    boolean isAllowedInSubscribedMode() {
        return changesSubscriptions() || name.equals("ping") || name.equals("quit") || name.equals("reset");
    }

    /** The flags in the reply to COMMAND. Cluster clients use them to find the keys and to choose a replica. */
    public List<String> flags() {
        var flags = new ArrayList<String>();
        // EVAL and EVALSHA get neither flag: they require only the right to read, but their scripts may write.
        if (keys != Keys.NONE && !name.equals("eval") && !name.equals("evalsha")) {
            flags.add(right == Permission.WRITE ? "write" : "readonly");
        }
        if (publishes() || changesSubscriptions()) {
            flags.add("pubsub");
        }
        if (right == Permission.OPEN) {
            flags.add("no_auth");
        }
        if (keys.isMovable()) {
            flags.add("movablekeys");
        }
        return flags;
    }

    /** The positions of the keys among a request's arguments. The request must have a valid number of arguments. */
    public List<Integer> keysOf(Request request) {
        return keys.positions(request);
    }
}
