package io.aitta.tools.transfer.redis;

import static java.nio.charset.StandardCharsets.ISO_8859_1;

import com.google.protobuf.ByteString;
import io.aitta.kv.ByteText;
import io.aitta.proto.v1.RedisReply;
import io.aitta.tools.transfer.IndexDefinitions;
import java.io.BufferedInputStream;
import java.io.Closeable;
import java.io.IOException;
import java.io.InputStream;
import java.net.Socket;
import java.util.Collection;
import java.util.List;
import java.util.Set;
import java.util.TreeSet;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * The search indexes of a Redis server. An export creates them. An import cannot copy them, because Redis has no
 * command that returns a complete definition, or that lists the aliases. Not thread-safe.
 */
public final class RedisIndexes implements Closeable {

    private static final int MAX_NAMES = 10;

    /** A server without a query engine replies so, whatever the user's permissions are. */
    private static final String NO_ENGINE = "unknown command";

    /** Is always rejected, and so changes nothing. Redis checks the permission and the database before the schema. */
    private static final List<String> INVALID_CREATE = List.of("FT.CREATE", "aitta:export", "SCHEMA", "field", "NONE");

    private final RedisAddress server;
    private final Socket socket;
    private final InputStream in;
    private int database;

    private RedisIndexes(RedisAddress server) throws IOException {
        this.server = server;
        socket = RedisConnections.connect(server);
        in = new BufferedInputStream(socket.getInputStream());
    }

    /** @throws TransferFailure if the databases to import have search indexes, or may have some */
    public static void requireNone(RedisAddress server) throws IOException {
        String advice = ". Add --skip-indexes to import only the keys. Afterwards, create the indexes with the"
                + " application's own FT.CREATE, which needs a table with one partition";
        var names = new TreeSet<String>();
        try (var redis = new RedisIndexes(server)) {
            if (errorOf(redis.call(List.of("FT._LIST"))).contains(NO_ENGINE)) {
                return;
            }
            for (int database : redis.databasesToImport()) {
                redis.select(database);
                var reply = redis.call(List.of("FT._LIST"));
                if (!errorOf(reply).isEmpty()) {
                    throw new TransferFailure(server + " may have search indexes, which an import cannot copy:"
                            + " FT._LIST has failed (" + errorOf(reply) + ")" + advice);
                }
                names.addAll(namesIn(reply));
            }
        }
        if (!names.isEmpty()) {
            throw new TransferFailure(
                    server + " has search indexes, which an import cannot copy: " + quoted(names) + advice);
        }
    }

    /** Redis has indexes only in database 0, but Valkey in any. */
    private Set<Integer> databasesToImport() throws IOException {
        var databases = new TreeSet<>(Set.of(server.database().orElse(0)));
        if (server.database().isEmpty()) {
            RedisInfo.Queries queries =
                    (address, command) -> call(List.of(command)).getText().toStringUtf8();
            databases.addAll(RedisInfo.of(queries, server).databases().keySet());
        }
        return databases;
    }

    /**
     * Checks that {@link #create} is likely to succeed, without changing anything.
     *
     * @param isNew false if the export continues an earlier run, which may have created the indexes
     * @throws TransferFailure if the database takes no indexes, or has some of these names already
     */
    public static void requireCreatable(RedisAddress server, List<List<String>> commands, boolean isNew)
            throws IOException {
        if (commands.isEmpty()) {
            return;
        }
        try (var redis = new RedisIndexes(server)) {
            redis.select(server.database().orElse(0));
            String error = errorOf(redis.call(INVALID_CREATE));
            if (Stream.of(NO_ENGINE, "NOPERM", "db != 0").anyMatch(error::contains)) {
                throw new TransferFailure("the table has search indexes, and " + server + " rejects FT.CREATE (" + error
                        + "). Export into database 0 of a server with a query engine, as a user with +ft.create"
                        + " +ft.aliasadd, or add --skip-indexes to export only the keys");
            }
            // Without the permission for FT._LIST, a name that is taken is only noticed by create().
            var taken = new TreeSet<>(namesIn(redis.call(List.of("FT._LIST"))));
            taken.retainAll(commands.stream().map(command -> command.get(1)).collect(Collectors.toSet()));
            if (isNew && !taken.isEmpty()) {
                throw new TransferFailure(server + " has the search indexes " + quoted(taken) + " already, and they"
                        + " may differ from the table's. Drop them there with FT.DROPINDEX, or add --skip-indexes to"
                        + " export only the keys");
            }
        }
    }

    /**
     * Sends the commands of {@link IndexDefinitions#read}.
     *
     * @throws TransferFailure if the server rejects a command
     */
    public static void create(RedisAddress server, List<List<String>> commands) throws IOException {
        if (commands.isEmpty()) {
            return;
        }
        try (var redis = new RedisIndexes(server)) {
            redis.select(server.database().orElse(0));
            for (var command : commands) {
                String error = errorOf(redis.call(command));
                if (!error.isEmpty()) {
                    throw new TransferFailure("all keys are exported, but " + server + " has rejected the search index"
                            + " or alias " + quoted(List.of(command.get(1))) + " (" + error + "). Create it and the"
                            + " later ones by hand: FT._DEFINITIONS in Aitta lists their commands");
                }
            }
        }
    }

    /** Each character stands for one byte, as in {@link IndexDefinitions}. */
    private static List<String> namesIn(RedisReply list) {
        return list.getElementsList().stream()
                .map(name -> name.getText().toString(ISO_8859_1))
                .toList();
    }

    private static String quoted(Collection<String> names) {
        String more = names.size() > MAX_NAMES ? " and " + (names.size() - MAX_NAMES) + " more" : "";
        return names.stream()
                .limit(MAX_NAMES)
                .map(name -> "'" + ByteText.QUOTED.write(ByteString.copyFrom(name, ISO_8859_1)) + "'")
                .collect(Collectors.joining(", ", "", more));
    }

    /** Empty if the reply is no error. */
    private static String errorOf(RedisReply reply) {
        return reply.getKind() == RedisReply.Kind.ERROR
                ? reply.getText().toStringUtf8().strip()
                : "";
    }

    private void select(int next) throws IOException {
        String error = next == database ? "" : errorOf(call(List.of("SELECT", Integer.toString(next))));
        if (!error.isEmpty()) {
            throw new IOException(error);
        }
        database = next;
    }

    private RedisReply call(List<String> command) throws IOException {
        Resp.write(socket.getOutputStream(), IndexDefinitions.bytesOf(command));
        return Resp.read(in);
    }

    @Override
    public void close() throws IOException {
        socket.close();
    }
}
