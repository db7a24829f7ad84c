package io.aitta.tools.transfer.redis;

import com.google.common.io.Closer;
import io.aitta.kv.types.Element;
import io.aitta.proto.v1.RedisReply;
import java.io.BufferedInputStream;
import java.io.Closeable;
import java.io.IOException;
import java.io.InputStream;
import java.net.Socket;
import java.util.HashMap;
import java.util.Map;
import redis.clients.jedis.exceptions.JedisException;

/** Keeps one connection to each server that it is asked to query. Not thread-safe. */
final class RedisConnections implements RedisInfo.Queries, Closeable {
    private record Connection(Socket socket, InputStream in) {}

    private final Map<RedisAddress, Connection> connections = new HashMap<>();

    @Override
    public String query(RedisAddress server, String... command) throws IOException {
        var connection = connections.get(server);
        if (connection == null) {
            var socket = connect(server);
            connection = new Connection(socket, new BufferedInputStream(socket.getInputStream()));
            connections.put(server, connection);
        }
        RedisReply reply;
        try {
            Resp.write(
                    connection.socket.getOutputStream(),
                    Element.of((Object[]) command).items());
            reply = Resp.read(connection.in);
        } catch (IOException e) {
            connections.remove(server);
            connection.socket.close();
            throw e;
        }
        if (reply.getKind() == RedisReply.Kind.ERROR) {
            throw new IOException(reply.getText().toStringUtf8());
        }
        return reply.getText().toStringUtf8();
    }

    /** Opens a connection that the caller owns. */
    static Socket connect(RedisAddress server) throws IOException {
        try {
            return server.openSocket(null);
        } catch (JedisException e) {
            throw RedisRows.failure(e);
        }
    }

    @Override
    public void close() throws IOException {
        try (var closer = Closer.create()) {
            connections.values().forEach(connection -> closer.register(connection.socket));
            connections.clear();
        }
    }
}
