package io.aitta.transfer.redis;

import io.aitta.proto.v1.RedisReply;
import io.aitta.transfer.IndexDefinitions;
import java.io.BufferedInputStream;
import java.io.IOException;
import java.util.List;

/** Creates the search indexes of an exported table in a Redis server. */
public final class RedisIndexes {

    private RedisIndexes() {}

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
            var in = new BufferedInputStream(socket.getInputStream());
            for (var command : commands) {
                Resp.write(socket.getOutputStream(), IndexDefinitions.bytesOf(command));
                var reply = Resp.read(in);
                String text = reply.getText().toStringUtf8();
                if (reply.getKind() == RedisReply.Kind.ERROR && !text.contains("already exists")) {
                    throw new IOException("all keys are exported, but the search index or alias '" + command.get(1)
                            + "' was rejected: " + text
                            + ". FT._DEFINITIONS in Aitta lists the commands for all of them");
                }
            }
        }
    }
}
