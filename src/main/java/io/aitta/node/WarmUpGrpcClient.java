package io.aitta.node;

import static java.nio.charset.StandardCharsets.US_ASCII;
import static java.util.Objects.requireNonNull;

import com.google.protobuf.ByteString;
import io.aitta.proto.v1.GetRequest;
import io.aitta.proto.v1.PipelineCall;
import io.aitta.proto.v1.PipelineRequest;
import io.aitta.proto.v1.PipelineResponse;
import io.aitta.proto.v1.SetRequest;
import java.io.BufferedInputStream;
import java.io.BufferedOutputStream;
import java.io.ByteArrayOutputStream;
import java.io.DataInputStream;
import java.io.DataOutputStream;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.net.Socket;
import java.nio.ByteBuffer;
import java.util.Optional;
import java.util.concurrent.ThreadLocalRandom;
import org.jspecify.annotations.Nullable;

/**
 * Sends Get and Set in a stream session (Kv/Pipeline), as the Java client does. It writes the few frames of HTTP/2 (RFC 9113)
 * itself: gRPC's library would add thousands of classes to the node, and more work for the JIT compiler than the port does.
 * One small call is in flight, so the client never exhausts the server's flow-control window. Not thread-safe.
 */
final class WarmUpGrpcClient implements WarmUp.Client {
    private static final int SENDS_PER_CONNECTION = 100;
    private static final int STREAM = 1;
    private static final int MESSAGE_PREFIX_BYTES = 5;

    // Frame types, and their flags.
    private static final int DATA = 0;
    private static final int HEADERS = 1;
    private static final int RST_STREAM = 3;
    private static final int SETTINGS = 4;
    private static final int GOAWAY = 7;
    private static final int END_STREAM = 1;
    private static final int ACK = 1;
    private static final int END_HEADERS = 4;

    private record Connection(Socket socket, DataInputStream in, DataOutputStream out) {
        void writeFrame(int type, int flags, int stream, byte[] payload) throws IOException {
            out.writeInt(payload.length << 8 | type);
            out.writeByte(flags);
            out.writeInt(stream);
            out.write(payload);
        }
    }

    private final InetSocketAddress address;
    private final Optional<String> token;

    /** Null before the first request. */
    private @Nullable Connection connection;

    private int sends;

    WarmUpGrpcClient(InetSocketAddress address, Optional<String> token) {
        this.address = address;
        this.token = token;
    }

    @Override
    public void send() throws IOException {
        var open = connection;
        // The responses of one connection fit into the initial window of 64 KiB, so the client sends no WINDOW_UPDATE.
        if (open == null || sends % SENDS_PER_CONNECTION == 0) {
            open = reconnect();
        }
        byte[] request = PipelineRequest.newBuilder()
                .addCalls(randomCall().setId(++sends))
                .build()
                .toByteArray();
        var message = ByteBuffer.allocate(MESSAGE_PREFIX_BYTES + request.length);
        open.writeFrame(
                DATA,
                0,
                STREAM,
                message.put((byte) 0).putInt(request.length).put(request).array());
        open.out().flush();
    }

    private static PipelineCall.Builder randomCall() {
        var random = ThreadLocalRandom.current();
        var key = ByteString.copyFromUtf8("key:" + random.nextInt(WarmUpRedisClient.KEYS));
        var call = PipelineCall.newBuilder().setTimeoutMillis(WarmUpRedisClient.TIMEOUT_MILLIS);
        return random.nextBoolean()
                ? call.setGet(
                        GetRequest.newBuilder().setTable(ScratchCluster.TABLE).setKey(key))
                : call.setSet(SetRequest.newBuilder()
                        .setTable(ScratchCluster.TABLE)
                        .setKey(key)
                        .setValue(key));
    }

    private Connection reconnect() throws IOException {
        close();
        var socket = new Socket(address.getAddress(), address.getPort());
        var open = new Connection(
                socket,
                new DataInputStream(new BufferedInputStream(socket.getInputStream())),
                new DataOutputStream(new BufferedOutputStream(socket.getOutputStream())));
        connection = open;
        socket.setTcpNoDelay(true);
        socket.setSoTimeout(WarmUpRedisClient.TIMEOUT_MILLIS);
        open.out().writeBytes("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n");
        open.writeFrame(SETTINGS, 0, 0, new byte[0]);
        var headers = new ByteArrayOutputStream();
        addHeader(headers, ":method", "POST");
        addHeader(headers, ":scheme", "http");
        addHeader(headers, ":path", "/aitta.v1.Kv/Pipeline");
        addHeader(headers, ":authority", address.getHostString());
        addHeader(headers, "content-type", "application/grpc");
        addHeader(headers, "te", "trailers");
        token.ifPresent(secret -> addHeader(headers, "authorization", "Bearer " + secret));
        open.writeFrame(HEADERS, END_HEADERS, STREAM, headers.toByteArray());
        return open;
    }

    /** A literal field without indexing (RFC 7541, section 6.2.2). The name and the value must be below 127 bytes. */
    private static void addHeader(ByteArrayOutputStream block, String name, String value) {
        block.write(0);
        block.write(name.length());
        block.writeBytes(name.getBytes(US_ASCII));
        block.write(value.length());
        block.writeBytes(value.getBytes(US_ASCII));
    }

    @Override
    public void receive() throws IOException {
        var open = requireNonNull(connection);
        while (true) {
            var message = ByteString.EMPTY;
            while (message.size() < MESSAGE_PREFIX_BYTES
                    || message.size()
                            < MESSAGE_PREFIX_BYTES
                                    + message.asReadOnlyByteBuffer().getInt(1)) {
                message = message.concat(readData(open));
            }
            var results = PipelineResponse.parseFrom(message.substring(MESSAGE_PREFIX_BYTES))
                    .getResultsList();
            if (!results.isEmpty()) {
                if (results.get(0).hasError()) {
                    throw new IOException("a gRPC call has failed: "
                            + results.get(0).getError().getMessage());
                }
                return;
            }
        }
    }

    /** Reads one frame, and returns its payload if it is DATA, and otherwise no bytes. */
    private static ByteString readData(Connection open) throws IOException {
        int lengthAndType = open.in().readInt();
        int type = lengthAndType & 0xff;
        int flags = open.in().readUnsignedByte();
        open.in().skipNBytes(Integer.BYTES);
        byte[] payload = open.in().readNBytes(lengthAndType >>> 8);
        if (type == GOAWAY || type == RST_STREAM || (type == HEADERS && (flags & END_STREAM) != 0)) {
            throw new IOException("the gRPC port has ended the session, with a frame of type " + type);
        }
        if (type == SETTINGS && (flags & ACK) == 0) {
            open.writeFrame(SETTINGS, ACK, 0, new byte[0]);
        }
        return type == DATA ? ByteString.copyFrom(payload) : ByteString.EMPTY;
    }

    @Override
    public void close() throws IOException {
        if (connection != null) {
            connection.socket().close();
        }
    }
}
