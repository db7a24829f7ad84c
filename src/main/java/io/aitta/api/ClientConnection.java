package io.aitta.api;

import io.aitta.api.MemoryBudget.Account;
import io.aitta.common.HostPort;
import io.aitta.platform.security.ConnectionGate;
import io.aitta.platform.security.TlsConnection;
import java.net.InetSocketAddress;
import java.util.Optional;
import java.util.function.BooleanSupplier;

/**
 * What a connection to the gRPC, Redis or HTTP port holds: a place in the port's {@link ConnectionGate}, and an account in
 * the {@link MemoryBudget}. Both evict unauthenticated connections first, and this class keeps them in agreement on
 * which those are. Thread-safe.
 */
public final class ClientConnection implements AutoCloseable {
    private final ConnectionGate.Pass pass;
    private final Account account;
    private final Runnable abort;

    private ClientConnection(ConnectionGate.Pass pass, Account account, Runnable abort) {
        this.pass = pass;
        this.account = account;
        this.abort = abort;
    }

    /**
     * Admits a connection, which the caller must close. Returns empty if the port is full of authenticated connections.
     *
     * @param fixedBytes see {@link MemoryBudget#open}
     * @param abort closes the connection without waiting for its client; must not block
     */
    public static Optional<ClientConnection> open(
            ConnectionGate gate, MemoryBudget budget, InetSocketAddress from, int fixedBytes, Runnable abort) {
        var account = budget.open(nameOf(gate, from), from.getAddress(), fixedBytes);
        var pass = gate.enter(from.getAddress(), new ConnectionGate.Connection() {
            @Override
            public void abort() {
                abort.run();
            }

            @Override
            public void revoked() {
                account.unauthenticated();
            }
        });
        if (pass.isEmpty()) {
            account.close();
        }
        return pass.map(admitted -> new ClientConnection(admitted, account, abort));
    }

    /** The connection's name for the log. */
    public static String nameOf(ConnectionGate gate, InetSocketAddress from) {
        return "the " + gate.port() + " connection from "
                + HostPort.of(from.getAddress().getHostAddress(), from.getPort());
    }

    public Account account() {
        return account;
    }

    /** See {@link ConnectionGate.Pass#watch}. */
    public void watch(TlsConnection tls) {
        pass.watch(tls);
    }

    /** See {@link ConnectionGate.Pass#handshakeDone}. */
    public void handshakeDone() {
        pass.handshakeDone();
    }

    /** See {@link ConnectionGate.Pass#authenticate}. */
    public boolean authenticate(String user, BooleanSupplier isStillValid) {
        boolean isAccepted = pass.authenticate(user, isStillValid);
        if (isAccepted) {
            account.authenticated();
        }
        return isAccepted;
    }

    /** See {@link ConnectionGate.Pass#restartHandshake}. */
    public void logOut() {
        pass.restartHandshake();
        account.unauthenticated();
    }

    /** Closes the socket without waiting for the client. */
    public void abort() {
        abort.run();
    }

    /** Reports that the socket has closed. Idempotent. */
    @Override
    public void close() {
        account.close();
        pass.close();
    }
}
