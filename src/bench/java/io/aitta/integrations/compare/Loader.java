package io.aitta.integrations.compare;

import com.google.protobuf.ByteString;
import io.aitta.Await;
import io.aitta.tools.cli.node.NodePlan;
import java.io.BufferedReader;
import java.io.Closeable;
import java.io.IOException;
import java.io.InputStreamReader;
import java.net.ProtocolException;
import java.net.Socket;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.atomic.AtomicLong;
import java.util.stream.Stream;

/**
 * A connection that writes keys of the {@link Dataset} with large MSETs, and takes little CPU time from the server. Not
 * thread-safe.
 */
final class Loader implements Closeable {
    /** About 256 KB. */
    static final int BATCH_KEYS = 180;

    private static final int CONNECTIONS = 8;
    private static final Duration RETRY_DELAY = Duration.ofMillis(100);
    private static final Duration PROGRESS_INTERVAL = Duration.ofSeconds(10);

    /** A store may stall writes for long while its compactions catch up. */
    private static final Duration TIMEOUT = Duration.ofMinutes(2);

    private final Dataset dataset;
    private final List<Integer> ports;
    private final ByteBuffer request = ByteBuffer.allocate(2 * BATCH_KEYS * Dataset.ENTRY_BYTES);
    private int failures;
    /** Null while there is no connection. */
    private Socket socket;

    private BufferedReader replies;

    /** @param ports Redis ports. After a failure, the next one is used */
    Loader(Dataset dataset, List<Integer> ports) {
        this.dataset = dataset;
        this.ports = ports;
    }

    /**
     * Writes all keys through several connections, and prints the progress.
     *
     * @param end no batch starts after this time
     * @return the number of keys that were written, without gaps; not all only if the time ran out
     */
    static long load(String name, int port, Dataset dataset, Instant end) throws InterruptedException {
        long keys = dataset.keys();
        var next = new AtomicLong();
        Runnable connection = () -> {
            try (var loader = new Loader(dataset, List.of(port))) {
                long first;
                while (Instant.now().isBefore(end) && (first = next.getAndAdd(BATCH_KEYS)) < keys) {
                    loader.write(first, (int) Math.min(BATCH_KEYS, keys - first));
                }
            }
        };
        var done = CompletableFuture.allOf(Stream.generate(
                        () -> CompletableFuture.runAsync(connection, task -> new Thread(task).start()))
                .limit(CONNECTIONS)
                .toArray(CompletableFuture[]::new));
        for (long before = 0; ; before = next.get()) {
            try {
                done.get(PROGRESS_INTERVAL.toSeconds(), TimeUnit.SECONDS);
                return Math.min(keys, next.get());
            } catch (TimeoutException stillLoading) {
                System.err.printf(
                        "%s: loaded %d %%, %.0f MB/s%n",
                        name,
                        100 * next.get() / keys,
                        (next.get() - before) * Dataset.ENTRY_BYTES / 1e6 / PROGRESS_INTERVAL.toSeconds());
            } catch (ExecutionException e) {
                throw new IllegalStateException(
                        "loading failed: " + e.getCause().getMessage(), e);
            }
        }
    }

    /**
     * Writes consecutive keys. It retries after any error, because writing the same values twice does no harm.
     *
     * @param count at most {@link #BATCH_KEYS}
     * @throws IllegalStateException if no attempt has succeeded within the timeout
     */
    void write(long first, int count) {
        request.clear().put(ascii("*" + (1 + 2 * count) + "\r\n$4\r\nMSET\r\n"));
        for (long number = first; number < first + count; number++) {
            add(dataset.key(number));
            add(Dataset.value(number));
        }
        Instant end = Instant.now().plus(TIMEOUT);
        while (true) {
            try {
                send();
                return;
            } catch (IOException e) {
                failures++;
                close();
                if (Instant.now().isAfter(end)) {
                    throw new IllegalStateException("an MSET has failed for " + TIMEOUT.toSeconds() + " s: " + e, e);
                }
                Await.pass(RETRY_DELAY);
            }
        }
    }

    private void add(ByteString argument) {
        request.put(ascii("$" + argument.size() + "\r\n"));
        argument.copyTo(request);
        request.put((byte) '\r').put((byte) '\n');
    }

    private static byte[] ascii(String text) {
        return text.getBytes(StandardCharsets.US_ASCII);
    }

    private void send() throws IOException {
        if (socket == null) {
            socket = new Socket(NodePlan.HOST, ports.get(failures % ports.size()));
            socket.setTcpNoDelay(true);
            socket.setSoTimeout((int) TIMEOUT.toMillis());
            replies = new BufferedReader(new InputStreamReader(socket.getInputStream(), StandardCharsets.UTF_8));
        }
        socket.getOutputStream().write(request.array(), 0, request.position());
        String reply = replies.readLine();
        if (!"+OK".equals(reply)) {
            throw new ProtocolException(reply == null ? "the server has closed the connection" : reply);
        }
    }

    @Override
    public void close() {
        try {
            if (socket != null) {
                socket.close();
            }
            socket = null;
        } catch (IOException e) {
            throw new IllegalStateException("a connection cannot be closed: " + e, e);
        }
    }
}
