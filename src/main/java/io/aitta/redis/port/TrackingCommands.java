package io.aitta.redis.port;

import com.google.protobuf.ByteString;
import io.aitta.proto.v1.RedisReply;
import io.aitta.redis.commands.RedisException;
import io.aitta.redis.port.push.Tracker;
import io.aitta.redis.port.push.Tracker.Mode;
import io.aitta.redis.port.push.Tracking;
import java.util.ArrayList;
import java.util.EnumSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/** The subcommands of CLIENT for client-side caching, and its part in other commands: see {@link Tracking}. */
final class TrackingCommands {
    private TrackingCommands() {}

    /** TRACKING ON | OFF [REDIRECT id] [PREFIX prefix ..] [BCAST] [OPTIN] [OPTOUT]. */
    static Plan tracking(Request request) {
        if (request.size() < 3) {
            throw request.wrongSubcommandArity();
        }
        var modes = EnumSet.noneOf(Mode.class);
        var prefixes = new ArrayList<ByteString>();
        Client receiver = null;
        for (int i = 3; i < request.size(); i++) {
            String option = request.word(i);
            if (option.equals("BCAST") || option.equals("OPTIN") || option.equals("OPTOUT")) {
                modes.add(Mode.valueOf(option));
            } else if (option.equals("PREFIX") && request.hasAfter(i)) {
                prefixes.add(request.bytes(++i));
            } else if (option.equals("REDIRECT") && request.hasAfter(i)) {
                if (receiver != null) {
                    throw new RedisException("ERR A client can only redirect to a single other client");
                }
                receiver = receiver(request, request.integer(++i));
            } else if (option.equals("NOLOOP")) {
                throw new RedisException("ERR NOLOOP is not supported, because the binlog does not say which client has"
                        + " written a key. Leave it out: the client then gets invalidations for its own writes too");
            } else {
                throw RedisException.syntax();
            }
        }
        return switch (request.word(2)) {
            case "ON" ->
                enable(request, mode(request.client.tracker(), modes, !prefixes.isEmpty()), receiver, prefixes);
            case "OFF" -> {
                request.services.tracking().stop(request.client);
                yield Reply.OK;
            }
            default -> throw RedisException.syntax();
        };
    }

    /**
     * Finds the target of REDIRECT, which must use the same token as the requesting client. Invalidations reveal key
     * names, and could be used to flood another user's connection.
     */
    private static Client receiver(Request request, long id) {
        var receiver = request.services.clients().find(id);
        var caller = receiver == null ? null : receiver.caller();
        if (receiver == null
                || caller == null
                || !caller.name().equals(request.client.authenticatedCaller().name())) {
            throw new RedisException("ERR The client ID you want redirect to does not exist. It must be a connection to"
                    + " the same node, with the same token");
        }
        return receiver;
    }

    /** @param current the client's tracker; null if tracking is off */
    private static Mode mode(@Nullable Tracker current, Set<Mode> chosen, boolean hasPrefixes) {
        boolean isBroadcast = chosen.contains(Mode.BCAST);
        if (hasPrefixes && !isBroadcast) {
            throw new RedisException("ERR PREFIX option requires BCAST mode to be enabled");
        }
        if (chosen.size() > 1) {
            throw new RedisException(
                    isBroadcast
                            ? "ERR OPTIN and OPTOUT are not compatible with BCAST"
                            : "ERR You can't use both OPTIN and OPTOUT");
        }
        var mode = chosen.stream().findAny().orElse(Mode.DEFAULT);
        if (current != null && current.mode != mode) {
            throw new RedisException("ERR You can't switch "
                    + (isBroadcast || current.mode == Mode.BCAST ? "BCAST mode on/off" : "OPTIN/OPTOUT mode")
                    + " before disabling tracking for this client, and then re-enabling it with a different mode.");
        }
        return mode;
    }

    /** @param receiver the client that REDIRECT names; null without REDIRECT */
    private static Plan enable(Request request, Mode mode, @Nullable Client receiver, List<ByteString> prefixes) {
        var client = request.client;
        var tracker = client.tracker() == null ? new Tracker(client, mode) : client.tracker();
        boolean isForAllKeys = mode == Mode.BCAST && prefixes.isEmpty();
        var started = request.services
                .tracking()
                .start(
                        tracker,
                        receiver == null ? client : receiver,
                        isForAllKeys ? List.of(ByteString.EMPTY) : prefixes);
        tracker.setRedirect(receiver == null ? 0 : receiver.id);
        client.setTracker(tracker);
        return new Plan.Async(() -> started.thenApply(done -> Reply.OK));
    }

    /** CACHING YES | NO. */
    static Plan caching(Request request) {
        var tracker = request.client.tracker();
        if (tracker == null) {
            throw new RedisException("ERR CLIENT CACHING can be called only when the client is in tracking mode with"
                    + " OPTIN or OPTOUT mode enabled");
        }
        var needed = switch (request.word(2)) {
            case "YES" -> Mode.OPTIN;
            case "NO" -> Mode.OPTOUT;
            default -> throw RedisException.syntax();
        };
        if (tracker.mode != needed) {
            throw new RedisException("ERR CLIENT CACHING " + request.word(2)
                    + " is only valid when tracking is enabled in " + needed + " mode.");
        }
        tracker.setHasCachingChoice(true);
        return Reply.OK;
    }

    /** The reply to GETREDIR: -1 without tracking, 0 without REDIRECT. */
    static long redirectOf(Client client) {
        var tracker = client.tracker();
        return tracker == null ? -1 : tracker.redirectId();
    }

    /** TRACKINGINFO. */
    static Plan info(Client client) {
        var tracker = client.tracker();
        var flags = new ArrayList<>(List.of(tracker == null ? "off" : "on"));
        if (tracker != null && tracker.mode != Mode.DEFAULT) {
            flags.add(tracker.mode.name().toLowerCase(Locale.ROOT));
        }
        if (tracker != null && tracker.hasCachingChoice()) {
            flags.add(tracker.mode == Mode.OPTIN ? "caching-yes" : "caching-no");
        }
        if (tracker != null && tracker.isRedirectBroken()) {
            flags.add("broken_redirect");
        }
        var info = new LinkedHashMap<String, Object>();
        info.put("flags", (Reply) to -> {
            to.aggregate(RedisReply.Kind.SET, flags.size());
            flags.forEach(to::bulk);
        });
        info.put("redirect", redirectOf(client));
        info.put("prefixes", Reply.bulks(tracker == null ? List.of() : tracker.prefixes()));
        return Reply.of(info);
    }

    /** The letters that describe tracking in the {@code flags} field of CLIENT LIST. */
    static String flagsOf(Client client) {
        var tracker = client.tracker();
        return tracker == null
                ? ""
                : "t" + (tracker.isRedirectBroken() ? "R" : "") + (tracker.mode == Mode.BCAST ? "B" : "");
    }

    // ---- around other commands ----------------------------------------------------------------------------------

    /**
     * Registers the keys of a command that was planned and has not started, if the client may cache its reply.
     *
     * @param repliedBy the request whose reply will have the result: the command itself, or EXEC
     */
    static void beforeRead(Request command, Request repliedBy) {
        var tracker = command.client.tracker();
        if (tracker == null || command.command.right() != Command.Permission.READ || !tracker.tracksNextRead()) {
            return;
        }
        var keys = command.command.keysOf(command).stream().map(command::bytes).toList();
        if (!keys.isEmpty()) {
            Runnable replied = command.services.tracking().beforeRead(tracker, command.table(), keys);
            if (repliedBy.afterReply.isEmpty()) {
                repliedBy.afterReply = new ArrayList<>(2);
            }
            repliedBy.afterReply.add(replied);
        }
    }

    /** See {@link Tracking#invalidated}. Null if the writer has no cache, or there is nothing to wait for. */
    static @Nullable CompletableFuture<?> invalidated(Services services, Client writer, List<Fragment> fragments) {
        if (writer.tracker() == null) {
            return null;
        }
        var tracking = services.tracking();
        var inPartitions = tracking.invalidated(fragments.stream()
                .flatMap(fragment -> fragment.written.stream())
                .filter(entry -> !entry.partition().isCoordinator()));
        var afterLocks = fragments.stream().flatMap(Fragment::lockedForWriting).map(tracking::invalidatedAfterLock);
        var waits = Stream.concat(Stream.ofNullable(inPartitions), afterLocks).toArray(CompletableFuture[]::new);
        return waits.length == 0 ? null : CompletableFuture.allOf(waits);
    }
}
