package io.aitta.integrations.compare;

import com.google.protobuf.ByteString;
import io.aitta.client.ReadOutcome;
import io.aitta.client.VersionedValue;
import io.aitta.client.WriteOutcome;
import io.aitta.tools.bench.BenchStore;
import io.aitta.tools.cli.node.NodePlan;
import java.io.Closeable;
import java.io.EOFException;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.InetSocketAddress;
import java.net.ProtocolException;
import java.net.StandardSocketOptions;
import java.nio.ByteBuffer;
import java.nio.channels.ClosedSelectorException;
import java.nio.channels.SelectionKey;
import java.nio.channels.Selector;
import java.nio.channels.SocketChannel;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Deque;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ConcurrentLinkedDeque;
import java.util.concurrent.ThreadLocalRandom;
import java.util.function.Consumer;

/**
 * Drives a Redis port as redis-benchmark does: one thread serves all connections, and each has one command or pipeline in
 * flight. Redis needs about a microsecond for a pipelined GET, so a client must do very little, or it is the client that
 * is measured. There are as many connections as concurrent requests. Thread-safe.
 */
final class RedisStore implements PlainStore, Closeable {
    /** Words of a command for {@link #sending}: the key and the value of the operation, and a random number. */
    static final String KEY = "<key>";

    static final String VALUE = "<value>";
    static final String NUMBER = "<number>";

    /** Holds a whole pipeline, or all of its replies. */
    private static final int BUFFER_BYTES = 32 << 10;

    private static final byte[] GET = "*2\r\n$3\r\nGET\r\n".getBytes(StandardCharsets.US_ASCII);
    private static final byte[] SET = "*3\r\n$3\r\nSET\r\n".getBytes(StandardCharsets.US_ASCII);
    private static final short CRLF = '\r' << 8 | '\n';

    private final InetSocketAddress address;
    private final String database;
    private final List<String> afterWrites;
    private final Selector selector = Selector.open();
    private final Deque<Connection> idle = new ConcurrentLinkedDeque<>();

    /** @param afterWrites the words of a command that is sent along with each write or pipeline of them; may be empty */
    RedisStore(int port, String database, List<String> afterWrites) throws IOException {
        this.address = new InetSocketAddress(NodePlan.HOST, port);
        this.database = database;
        this.afterWrites = afterWrites;
        new Thread(this::receive, "redis-replies").start();
    }

    @Override
    public CompletionStage<Optional<VersionedValue>> get(ByteString key) {
        return send(connection -> connection.get(key)).thenApply(values -> values.get(0));
    }

    @Override
    public CompletionStage<?> set(ByteString key, ByteString value) {
        return multiSet(List.of(Map.entry(key, value)));
    }

    @Override
    public CompletionStage<List<ReadOutcome>> multiGet(List<ByteString> keys) {
        return send(connection -> keys.forEach(connection::get))
                .thenApply(values -> values.stream().map(PlainStore::outcome).toList());
    }

    @Override
    public CompletionStage<List<WriteOutcome>> multiSet(List<Map.Entry<ByteString, ByteString>> entries) {
        return write(connection -> entries.forEach(connection::set))
                .thenApply(values -> PlainStore.written(entries.size()));
    }

    /** A view that sends this command for each single read or write; the store itself if there are no words. */
    BenchStore sending(List<String> words) {
        return words.isEmpty() ? this : new OtherCommand(words);
    }

    private final class OtherCommand implements PlainStore {
        private final List<String> words;

        OtherCommand(List<String> words) {
            this.words = words;
        }

        /** Has the first string of the reply, so an empty array counts as a missing key. */
        @Override
        public CompletionStage<Optional<VersionedValue>> get(ByteString key) {
            return send(connection -> connection.command(words, key, ByteString.EMPTY))
                    .thenApply(values -> values.isEmpty() ? Optional.empty() : values.get(0));
        }

        @Override
        public CompletionStage<?> set(ByteString key, ByteString value) {
            return write(connection -> connection.command(words, key, value));
        }

        @Override
        public CompletionStage<List<ReadOutcome>> multiGet(List<ByteString> keys) {
            throw new UnsupportedOperationException("only GET and SET are pipelined");
        }

        @Override
        public CompletionStage<List<WriteOutcome>> multiSet(List<Map.Entry<ByteString, ByteString>> entries) {
            throw new UnsupportedOperationException("only GET and SET are pipelined");
        }
    }

    private CompletionStage<?> write(Consumer<Connection> commands) {
        return send(connection -> {
            commands.accept(connection);
            if (!afterWrites.isEmpty()) {
                connection.command(afterWrites);
            }
        });
    }

    @Override
    public void close() throws IOException {
        for (Connection connection : idle) {
            connection.channel.close();
        }
        selector.close();
    }

    /** The stage has the values of the GETs. It fails if any reply is an error. */
    private CompletionStage<List<Optional<VersionedValue>>> send(Consumer<Connection> commands) {
        try {
            Connection connection = idle.poll();
            return (connection == null ? new Connection() : connection).send(commands);
        } catch (IOException e) {
            return CompletableFuture.failedStage(e);
        }
    }

    private void receive() {
        try {
            while (true) {
                selector.select(key -> ((Connection) key.attachment()).receive(key));
            }
        } catch (ClosedSelectorException closed) {
            // This is how close() stops the thread.
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    private final class Connection {
        private final SocketChannel channel = SocketChannel.open(address);
        private final ByteBuffer out = ByteBuffer.allocate(BUFFER_BYTES);
        private final ByteBuffer in = ByteBuffer.allocate(BUFFER_BYTES);
        private CompletableFuture<List<Optional<VersionedValue>>> response = new CompletableFuture<>();
        private List<Optional<VersionedValue>> values;
        private int pendingReplies;

        /** An error among the replies so far; null if there is none. */
        private ProtocolException error;

        Connection() throws IOException {
            command(List.of("SELECT", database));
            channel.setOption(StandardSocketOptions.TCP_NODELAY, true).configureBlocking(false);
            channel.register(selector, SelectionKey.OP_READ, this);
            selector.wakeup();
        }

        synchronized CompletionStage<List<Optional<VersionedValue>>> send(Consumer<Connection> commands)
                throws IOException {
            commands.accept(this);
            values = new ArrayList<>(pendingReplies);
            response = new CompletableFuture<>();
            out.flip();
            while (out.hasRemaining()) {
                channel.write(out);
            }
            out.clear();
            return response;
        }

        void get(ByteString key) {
            out.put(GET);
            argument(key);
            pendingReplies++;
        }

        void set(Map.Entry<ByteString, ByteString> entry) {
            out.put(SET);
            argument(entry.getKey());
            argument(entry.getValue());
            pendingReplies++;
        }

        void command(List<String> words) {
            command(words, ByteString.EMPTY, ByteString.EMPTY);
        }

        void command(List<String> words, ByteString key, ByteString value) {
            header('*', words.size());
            for (String word : words) {
                argument(
                        switch (word) {
                            case KEY -> key;
                            case VALUE -> value;
                            case NUMBER ->
                                ByteString.copyFromUtf8(Integer.toString(
                                        ThreadLocalRandom.current().nextInt()));
                            default -> ByteString.copyFromUtf8(word);
                        });
            }
            pendingReplies++;
        }

        private void argument(ByteString bytes) {
            header('$', bytes.size());
            bytes.copyTo(out);
            out.putShort(CRLF);
        }

        private void header(char type, int length) {
            out.put((byte) type)
                    .put(Integer.toString(length).getBytes(StandardCharsets.US_ASCII))
                    .putShort(CRLF);
        }

        /** A response sends the next request, perhaps through another store, so completing it under the lock could deadlock. */
        void receive(SelectionKey key) {
            read(key).run();
        }

        /** Returns the step that completes the response, if its replies have all arrived. */
        private synchronized Runnable read(SelectionKey key) {
            var awaited = response;
            try {
                if (channel.read(in) < 0) {
                    throw new EOFException("the server has closed the connection");
                }
                in.flip();
                while (readReply()) {
                    pendingReplies--;
                }
                in.compact();
            } catch (IOException e) {
                key.cancel();
                idle.remove(this);
                return () -> awaited.completeExceptionally(e);
            }
            if (pendingReplies > 0) {
                return () -> {};
            }
            var received = values;
            var failure = error;
            error = null;
            idle.push(this);
            return failure == null ? () -> awaited.complete(received) : () -> awaited.completeExceptionally(failure);
        }

        /** Consumes one reply. Returns false if it has not arrived completely. */
        private boolean readReply() {
            byte[] bytes = in.array();
            int start = in.position();
            int lineEnd = start + 1;
            int number = 0;
            while (lineEnd < in.limit() && bytes[lineEnd] != '\r') {
                number = number * 10 + bytes[lineEnd++] - '0';
            }
            boolean hasValue = lineEnd < in.limit() && bytes[start] == '$' && bytes[start + 1] != '-';
            int end = lineEnd + 2 + (hasValue ? number + 2 : 0);
            if (end > in.limit()) {
                return false;
            }
            switch (bytes[start]) {
                case '$' ->
                    values.add(
                            hasValue
                                    ? Optional.of(new VersionedValue(
                                            ByteString.copyFrom(bytes, lineEnd + 2, number), VERSION))
                                    : Optional.empty());
                case '*' -> pendingReplies += number;
                case '+', ':' -> {}
                default ->
                    error = new ProtocolException(new String(bytes, start, lineEnd - start, StandardCharsets.UTF_8));
            }
            in.position(end);
            return true;
        }
    }
}
