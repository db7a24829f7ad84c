package io.aitta.redis.port;

import io.aitta.api.ApiException;
import io.aitta.partition.replica.requests.ReadLevel;
import io.aitta.platform.security.AccessDenied;
import io.aitta.platform.security.Principal;
import io.aitta.redis.commands.Numbers;
import io.aitta.redis.commands.RedisException;
import io.aitta.redis.port.cluster.ReplicationView;
import io.aitta.redis.port.resp.Errors;
import java.util.LinkedHashMap;
import java.util.List;

/** Commands that authenticate the client and set the options of its connection. */
public final class ConnectionCommands {
    /** The Redis version that Aitta reports. Clients use it to decide which commands to send. */
    public static final String REDIS_VERSION = "7.4.0";

    public static final String DEFAULT_USER = "default";

    private ConnectionCommands() {}

    // ---- authentication ---------------------------------------------------------------------------------------------

    /** AUTH [USER] TOKEN. USER may also be USER@TABLE, for clients that cannot send SELECT. */
    public static Plan authenticate(Request request) {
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
        Principal caller;
        try {
            caller = request.services.permissions().identify(request.client, token);
        } catch (AccessDenied denied) {
            // An unknown token is WRONGPASS too, with the text of Redis.
            throw denied.isExpiredToken()
                    ? new RedisException("WRONGPASS " + denied.getMessage())
                    : Errors.of(ApiException.of(denied));
        }
        // A user name may contain an @ but a table name cannot, so the table follows the last @.
        int at = userAndTable.equals(caller.name()) ? -1 : userAndTable.lastIndexOf('@');
        String user = at < 0 ? userAndTable : userAndTable.substring(0, at);
        boolean isRight = user.equals(DEFAULT_USER) || user.isEmpty() || user.equals(caller.name());
        if (!isRight) {
            throw wrongPassword();
        }
        if (at >= 0) {
            String table = userAndTable.substring(at + 1);
            request.services
                    .permissions()
                    .requireOf(caller, request, known -> CommandRights.requireVisible(known, table));
            Databases.choose(request, table);
        }
        request.client.caller = caller;
    }

    private static RedisException wrongPassword() {
        return new RedisException("WRONGPASS invalid username-password pair or user is disabled.");
    }

    /** HELLO [VERSION [AUTH USER TOKEN] [SETNAME NAME]]. */
    public static Plan hello(Request request) {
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
                name = ClientCommands.name(request, ++i);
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
        // redis-py rejects client-side caching if the server has any other name. INFO reports the real name.
        properties.put("server", "redis");
        properties.put("version", REDIS_VERSION);
        properties.put("proto", protocol);
        properties.put("id", client.id);
        if (client.isOnSentinelPort) {
            properties.put("mode", ReplicationView.SENTINEL_MODE);
        } else {
            var replication = request.replication();
            properties.put("mode", replication.mode());
            properties.put("role", replication.isReplica(request.services.node().self()) ? "replica" : "master");
        }
        properties.put("modules", client.isOnSentinelPort ? List.of() : Modules.list());
        return Reply.of(properties);
    }

    // ---- options ----------------------------------------------------------------------------------------------------

    public static Plan ping(Request request) {
        if (request.size() > 2) {
            throw request.wrongArity();
        }
        if (request.client.isInSubscribedMode()) {
            return Reply.of(List.of("pong", request.size() == 1 ? "" : Reply.bulk(request.bytes(1))));
        }
        return request.size() == 1 ? Reply.status("PONG") : Reply.bulk(request.bytes(1));
    }

    public static Plan quit(Request request) {
        request.client.isClosing = true;
        return Reply.OK;
    }

    public static Plan reset(Request request) {
        request.services.release(request.client);
        request.client.reset();
        request.services.permissions().authenticateImplicitly(request.client);
        return Reply.status("RESET");
    }

    /** Lets any replica serve the reads that follow, even if it lags behind. */
    public static Plan readOnly(Request request) {
        request.client.readLevel = ReadLevel.EVENTUAL;
        request.client.followsRedirects = request.replication().isCluster();
        return Reply.OK;
    }

    public static Plan readWrite(Request request) {
        request.client.readLevel = ReadLevel.STRONG;
        return Reply.OK;
    }
}
