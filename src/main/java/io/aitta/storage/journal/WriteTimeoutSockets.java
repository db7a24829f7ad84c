package io.aitta.storage.journal;

import java.io.FilterOutputStream;
import java.io.IOException;
import java.io.OutputStream;
import java.net.InetAddress;
import java.net.Socket;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import javax.net.SocketFactory;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Creates sockets for PostgreSQL's driver whose read timeout applies to writes too. Java has no timeout for writes: if a
 * connection is lost while a request fills the socket's buffer, the write blocks until TCP gives up, which takes a quarter
 * of an hour, or forever behind a proxy that hangs. Public, because the driver instantiates it by name.
 */
public final class WriteTimeoutSockets extends SocketFactory {
    private static final Logger LOG = LoggerFactory.getLogger(WriteTimeoutSockets.class);

    @Override
    public Socket createSocket() {
        return new TimedSocket();
    }

    @Override
    public Socket createSocket(String host, int port) {
        throw onlyUnconnected();
    }

    @Override
    public Socket createSocket(InetAddress host, int port) {
        throw onlyUnconnected();
    }

    @Override
    public Socket createSocket(String host, int port, InetAddress localHost, int localPort) {
        throw onlyUnconnected();
    }

    @Override
    public Socket createSocket(InetAddress host, int port, InetAddress localHost, int localPort) {
        throw onlyUnconnected();
    }

    private static UnsupportedOperationException onlyUnconnected() {
        return new UnsupportedOperationException("the driver connects its sockets itself");
    }

    private static final class TimedSocket extends Socket {
        @Override
        public OutputStream getOutputStream() throws IOException {
            return new FilterOutputStream(super.getOutputStream()) {
                @Override
                public void write(byte[] bytes, int offset, int length) throws IOException {
                    var written = closeUnlessCompleted(getSoTimeout());
                    try {
                        out.write(bytes, offset, length);
                    } finally {
                        written.complete(true);
                    }
                }
            };
        }

        /** @param timeoutMillis 0 for no timeout */
        private CompletableFuture<Boolean> closeUnlessCompleted(int timeoutMillis) {
            var written = new CompletableFuture<Boolean>();
            if (timeoutMillis > 0) {
                written.completeOnTimeout(false, timeoutMillis, TimeUnit.MILLISECONDS)
                        .thenAccept(isInTime -> {
                            if (!isInTime) {
                                abort(timeoutMillis);
                            }
                        });
            }
            return written;
        }

        private void abort(int timeoutMillis) {
            LOG.warn("A write to the journal's database has blocked for {} ms; closing the connection", timeoutMillis);
            try {
                close();
            } catch (IOException e) {
                LOG.warn("The connection cannot be closed", e);
            }
        }
    }
}
