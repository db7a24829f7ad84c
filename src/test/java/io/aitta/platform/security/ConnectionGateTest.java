package io.aitta.platform.security;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.common.net.InetAddresses;
import io.aitta.platform.config.FileDescriptorLimit;
import io.aitta.platform.security.ConnectionGate.Pass;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicLong;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;

class ConnectionGateTest {
    private static final Duration TIMEOUT = Duration.ofSeconds(10);

    private final AtomicLong nanos = new AtomicLong(Long.MAX_VALUE - 1);
    private final List<String> aborted = new ArrayList<>();
    private ConnectionGate gate = new ConnectionGate("test", () -> 5, 4, TIMEOUT, nanos::get);

    @Test
    void aFloodEvictsOnlyItsOwnConnectionsTheOldestFirst() {
        enter("authenticated", 9).authenticate("ann", () -> true);
        enter("probe", 1);
        IntStream.range(0, 6).forEach(i -> enter("flood " + i, 9));

        assertThat(aborted).containsExactly("flood 0", "flood 1", "flood 2");
    }

    @Test
    void amongAddressesWithEquallyManyConnectionsTheOldestIsEvicted() {
        IntStream.of(5, 3, 1, 4, 2, 6, 7).forEach(address -> enter("from " + address, address));

        assertThat(aborted).containsExactly("from 5", "from 3");
    }

    @Test
    void aPortThatIsFullOfAuthenticatedConnectionsAdmitsNoMoreUntilOneCloses() {
        gate = new ConnectionGate("test", () -> 1, 1, TIMEOUT, nanos::get);
        var first = enter("first", 1);
        first.authenticate("ann", () -> true);
        assertThat(gate.enter(InetAddresses.fromInteger(2), () -> {})).isEmpty();

        first.close();
        first.authenticate("ann", () -> true);
        first.restartHandshake();
        enter("second", 2);
        assertThat(aborted).isEmpty();
    }

    @Test
    void onlyAnUnfinishedHandshakeTimesOutAndALogoutBeginsANewOne() {
        enter("silent", 1);
        enter("anonymous", 1).handshakeDone();
        var client = enter("client", 1);
        client.authenticate("ann", () -> true);
        pass(TIMEOUT.minusNanos(1));
        assertThat(aborted).isEmpty();
        pass(Duration.ofNanos(1));
        assertThat(aborted).containsExactly("silent");

        client.restartHandshake();
        pass(TIMEOUT.minusNanos(1));
        assertThat(aborted).containsExactly("silent");
        pass(Duration.ofNanos(1));
        assertThat(aborted).containsExactly("silent", "client");
    }

    @Test
    void aConnectionWhoseTokenIsRevokedCanBeEvictedAgain() {
        var isValid = new AtomicBoolean(true);
        enter("revoked", 1).authenticate("ann", isValid::get);
        isValid.set(false);
        gate.sweep();
        assertThat(aborted).isEmpty();

        IntStream.range(2, 7).forEach(address -> enter("other", address));
        assertThat(aborted).containsExactly("revoked");
    }

    @Test
    void usersShareTheAuthenticatedConnectionsAndLeaveTheReserveFree() {
        assertThat(IntStream.range(0, 5).mapToObj(i -> logIn("ann " + i, "ann")))
                .containsExactly(true, true, true, true, false);
        assertThat(IntStream.range(0, 3).mapToObj(i -> logIn("bob " + i, "bob")))
                .containsExactly(true, true, false);

        assertThat(aborted).containsExactly("ann 4", "ann 0", "ann 1");
    }

    @Test
    void allNodesOfALargeClusterCanBeInTheirHandshakesAtOnce() {
        int nodes = Math.min(1_000, FileDescriptorLimit.forHandshakes() / 3);
        gate = ConnectionGate.forNodes("test", 3, () -> nodes);
        IntStream.range(0, 3 * nodes).forEach(i -> enter("node", i / 3));
        assertThat(aborted).isEmpty();

        IntStream.range(0, 200).forEach(i -> enter("flood", -1));
        assertThat(aborted).contains("flood");
    }

    private Pass enter(String name, int address) {
        return gate.enter(InetAddresses.fromInteger(address), () -> aborted.add(name))
                .orElseThrow();
    }

    private boolean logIn(String name, String user) {
        return enter(name, 1).authenticate(user, () -> true);
    }

    private void pass(Duration time) {
        nanos.addAndGet(time.toNanos());
        gate.sweep();
    }
}
