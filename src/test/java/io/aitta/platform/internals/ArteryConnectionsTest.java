package io.aitta.platform.internals;

import com.typesafe.config.ConfigFactory;
import io.aitta.Await;
import java.io.IOException;
import java.io.OutputStream;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.time.Duration;
import java.util.concurrent.atomic.AtomicInteger;
import org.apache.pekko.actor.ActorRef;
import org.apache.pekko.actor.testkit.typed.javadsl.ActorTestKit;
import org.apache.pekko.actor.typed.javadsl.Adapter;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

@Tag("slow")
class ArteryConnectionsTest {
    private static final Duration LIMIT = Duration.ofSeconds(60);

    /** The last byte of the header with which Artery begins a connection for ordinary messages. */
    private static final int MESSAGE_STREAM_ID = 2;

    private final AtomicInteger accepted = new AtomicInteger();
    private final AtomicInteger open = new AtomicInteger();

    @Test
    void connectionsThatAProxyAcceptsAndClosesAreNotLeaked() throws Exception {
        var sender = remoteSystem();
        try {
            ArteryConnections.start(sender.system());
            var receiver = remoteSystem();
            var address = receiver.system().address();
            var selection = Adapter.toClassic(sender.system()).actorSelection(address + "/user");
            try {
                selection.resolveOne(LIMIT).toCompletableFuture().get();
            } finally {
                receiver.shutdownTestKit();
            }

            try (var proxy = new ServerSocket(address.getPort().orElseThrow(), 50, InetAddress.getLoopbackAddress())) {
                new Thread(() -> acceptAndClose(proxy)).start();
                // Each stream makes four connections, and Artery abandons the last of them.
                Await.until("the sender has used four streams", LIMIT, () -> {
                    selection.tell("hello", ActorRef.noSender());
                    Await.pass(Duration.ofMillis(20));
                    return accepted.get() > 4 * 4;
                });
                // The newest stream may still hold a connection, and a busy machine may have missed one other.
                Await.until(() -> "at most two connections are open, not " + open, LIMIT, () -> open.get() <= 2);
            }
        } finally {
            sender.shutdownTestKit();
        }
    }

    private static ActorTestKit remoteSystem() {
        return ActorTestKit.create("artery", ConfigFactory.parseString("""
                pekko.actor.provider = remote
                pekko.remote.artery {
                  canonical { hostname = 127.0.0.1, port = 0 }
                  advanced { outbound-restart-backoff = 200 ms, outbound-max-restarts = 100 }
                }
                """));
    }

    private void acceptAndClose(ServerSocket proxy) {
        while (!proxy.isClosed()) {
            try {
                var connection = proxy.accept();
                new Thread(() -> awaitCloseBySender(connection)).start();
            } catch (IOException closed) {
                return;
            }
        }
    }

    private void awaitCloseBySender(Socket connection) {
        boolean isCounted = false;
        try (connection) {
            byte[] header = connection.getInputStream().readNBytes(5);
            isCounted = header.length == 5 && header[4] == MESSAGE_STREAM_ID;
            if (isCounted) {
                open.incrementAndGet();
                accepted.incrementAndGet();
            }
            connection.shutdownOutput();
            connection.getInputStream().transferTo(OutputStream.nullOutputStream());
        } catch (IOException reset) {
            // The sender aborts a connection with a reset, which closes it too.
        } finally {
            open.addAndGet(isCounted ? -1 : 0);
        }
    }
}
