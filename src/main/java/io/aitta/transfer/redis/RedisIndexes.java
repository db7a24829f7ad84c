package io.aitta.transfer.redis;

import com.google.protobuf.TextFormat;
import io.aitta.proto.v1.RedisReply;
import io.aitta.transfer.IndexDefinitions;
import java.io.BufferedInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.net.Socket;
import java.util.List;
import java.util.Optional;
import java.util.stream.Collectors;

/** The search indexes of a Redis server: an export creates them, and an import reports that it leaves them out. */
public final class RedisIndexes {

    private static final int MAX_NAMES = 10;

    private RedisIndexes() {}

    /**
     * The warning for an import from a server that has search indexes, or may have some. An import cannot copy them,
     * because Redis has no command that returns a complete definition.
     */
    public static Optional<String> importWarning(RedisAddress server) throws IOException {
        RedisReply reply;
        try (var socket = RedisConnections.connect(server)) {
            // Redis has indexes only in database 0.
            reply = call(socket, new BufferedInputStream(socket.getInputStream()), List.of("FT._LIST"));
        }
        String advice = ". Afterwards, create them with FT.CREATE, which needs a table with one partition";
        if (reply.getKind() == RedisReply.Kind.ERROR) {
            // A server without a query engine does not know the command, whatever the user's permissions are.
            return Optional.of(reply.getText().toStringUtf8())
                    .filter(error -> !error.contains("unknown command"))
                    .map(error -> "search indexes are not imported, and " + server + " may have some (FT._LIST: "
                            + error + ")" + advice);
        }
        int count = reply.getElementsCount();
        String names = reply.getElementsList().stream()
                .map(name -> "'" + TextFormat.escapeBytes(name.getText()) + "'")
                .sorted()
                .limit(MAX_NAMES)
                .collect(
                        Collectors.joining(", ", "", count > MAX_NAMES ? " and " + (count - MAX_NAMES) + " more" : ""));
        return count == 0
                ? Optional.empty()
                : Optional.of("the search indexes of " + server + " are not imported: " + names + advice);
    }

    /**
     * Sends the commands of {@link IndexDefinitions#read}. An index or alias that exists already is kept, so that an
     * export can be resumed.
     *
     * @throws IOException also if the server rejects a command, for example because it has no query engine
     */
    public static void create(RedisAddress server, List<List<String>> commands) throws IOException {
        if (commands.isEmpty()) {
            return;
        }
        try (var socket = RedisConnections.connect(server)) {
            var in = select(socket, server);
            for (var command : commands) {
                var reply = call(socket, in, command);
                String text = reply.getText().toStringUtf8();
                if (reply.getKind() == RedisReply.Kind.ERROR && !text.contains("already exists")) {
                    throw new IOException("all keys are exported, but the search index or alias '" + command.get(1)
                            + "' was rejected: " + text
                            + ". FT._DEFINITIONS in Aitta lists the commands for all of them");
                }
            }
        }
    }

    /** Selects the database of the address, and returns the stream of further replies. */
    private static InputStream select(Socket socket, RedisAddress server) throws IOException {
        var in = new BufferedInputStream(socket.getInputStream());
        int database = server.database().orElse(0);
        if (database != 0) {
            var reply = call(socket, in, List.of("SELECT", Integer.toString(database)));
            if (reply.getKind() == RedisReply.Kind.ERROR) {
                throw new IOException(reply.getText().toStringUtf8());
            }
        }
        return in;
    }

    private static RedisReply call(Socket socket, InputStream in, List<String> command) throws IOException {
        Resp.write(socket.getOutputStream(), IndexDefinitions.bytesOf(command));
        return Resp.read(in);
    }
}
