package io.aitta.integrations.compare;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import io.aitta.client.ReadOutcome;
import io.aitta.client.VersionedValue;
import io.aitta.client.WriteOutcome;
import io.aitta.tools.cli.node.NodePlan;
import java.io.EOFException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletionStage;
import java.util.function.Function;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

@Timeout(60)
class RedisStoreTest {
    private static final ByteString KEY = ByteString.copyFromUtf8("k");

    @Test
    void readsValuesAndMissingKeysThatArriveInFragments() throws Exception {
        var value = new VersionedValue(ByteString.copyFromUtf8("-two\r\nlines"), PlainStore.VERSION);
        List<ReadOutcome> outcomes =
                exchange(store -> store.multiGet(List.of(KEY, KEY)), "$11\r\n-two\r\nlines\r\n$-1\r\n");
        assertThat(outcomes).containsExactly(new ReadOutcome.Found(value), new ReadOutcome.Missing());
    }

    @Test
    void aWriteFailsUnlessTheWaitForReplicasSucceeds() throws Exception {
        Function<RedisStore, CompletionStage<List<WriteOutcome>>> write =
                store -> store.multiSet(List.of(Map.entry(KEY, KEY)));
        assertThat(exchange(write, "+OK\r\n*2\r\n:1\r\n:1\r\n")).hasSize(1);
        assertThatThrownBy(() -> exchange(write, "+OK\r\n-ERR no AOF\r\n")).hasMessageContaining("ERR no AOF");
        assertThatThrownBy(() -> exchange(write, "+OK\r\n*2\r\n:1\r\n")).hasCauseInstanceOf(EOFException.class);
    }

    @Test
    void anotherCommandWaitsForReplicasTooAndAnEmptyRangeIsAMiss() throws Exception {
        assertThatThrownBy(() ->
                        exchange(store -> store.sending(Scenario.ZADD.command).set(KEY, KEY), ":1\r\n-ERR no AOF\r\n"))
                .hasMessageContaining("ERR no AOF");
        Function<RedisStore, CompletionStage<Boolean>> finds =
                store -> store.sending(Scenario.LRANGE.command).get(KEY).thenApply(Optional::isPresent);
        assertThat(exchange(finds, "*2\r\n$1\r\na\r\n$1\r\nb\r\n")).isTrue();
        assertThat(exchange(finds, "*0\r\n")).isFalse();
    }

    /** Replies to SELECT and to the request, byte by byte, and then ends the stream. */
    private static <T> T exchange(Function<RedisStore, CompletionStage<T>> request, String replies) throws Exception {
        try (var server = new ServerSocket(0, 1, InetAddress.getByName(NodePlan.HOST));
                var store = new RedisStore(server.getLocalPort(), "0", List.of("WAITAOF", "1", "1", "0"))) {
            CompletionStage<T> response = request.apply(store);
            try (var socket = server.accept()) {
                socket.setTcpNoDelay(true);
                for (byte next : ("+OK\r\n" + replies).getBytes(StandardCharsets.US_ASCII)) {
                    socket.getOutputStream().write(next);
                }
                socket.shutdownOutput();
                return response.toCompletableFuture().get();
            }
        }
    }
}
