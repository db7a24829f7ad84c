package io.aitta.partition.replica;

import static java.util.concurrent.TimeUnit.MILLISECONDS;
import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.aitta.common.PartitionId;
import io.aitta.partition.replica.PinnedStates.Found;
import io.aitta.proto.record.v1.Pin;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import org.junit.jupiter.api.Test;

class PinnedStatesTest {
    private static final PartitionId FIRST = new PartitionId("t", 3, 0);
    private static final PartitionId SECOND = FIRST.sibling(1);

    private final PinnedStates states = new PinnedStates(2, 3);
    private final Set<FakePinnedState> open = new HashSet<>();

    private long index;
    private long ageMillis;
    private long nowNanos;

    @Test
    void aPrimaryRejectsAPinBeyondTheLimitOfItsPartitionOrNode() {
        pin(FIRST, "a", 100);
        assertThat(states.rejection(FIRST, 1)).isEmpty();
        assertThat(states.rejection(FIRST, 2)).isPresent();

        List.of("d", "e").forEach(name -> pin(SECOND, name, 100));
        assertThat(states.rejection(FIRST, 1)).isPresent();
        assertThat(states.rejection(FIRST, 0)).isEmpty();
    }

    @Test
    void atTwiceALimitANewPinIsDeclinedAndNoOtherIsEvicted() {
        List.of("a", "a2", "b", "b2", "c").forEach(name -> pin(FIRST, name, 100));
        List.of("d", "d2", "e").forEach(name -> pin(SECOND, name, 100));

        assertThat(find(FIRST, "a")).isEqualTo(Found.Pinned.class);
        assertThat(find(FIRST, "c")).isEqualTo(Found.Declined.class);
        assertThat(find(SECOND, "d")).isEqualTo(Found.Pinned.class);
        assertThat(find(SECOND, "e")).isEqualTo(Found.Declined.class);

        pin(FIRST, "a", 0);
        pin(SECOND, "f", 100);
        assertThat(find(FIRST, "a")).isEqualTo(Found.Missing.class);
        assertThat(find(SECOND, "f")).isEqualTo(Found.Pinned.class);
        assertThat(open).hasSize(states.size()).hasSize(6);
    }

    @Test
    void thePinsOfAnEntryShareOneStateUntilTheLastIsClosed() {
        var pins = List.of(
                named("a").setLifetimeMillis(100).build(),
                named("b").setLifetimeMillis(100).build());
        states.apply(FIRST, () -> index++, pins, () -> new FakePinnedState(open, index), 0, nowNanos);

        pin(FIRST, "a", 0);
        assertThat(find(FIRST, "b")).isEqualTo(Found.Pinned.class);
        assertThat(open).hasSize(1);
        pin(FIRST, "b", 0);
        assertThat(open).isEmpty();
    }

    @Test
    void aStateEndsWithItsLifetimeOrItsReplicaButNotDuringARead() {
        pin(FIRST, "short", 100);
        pin(SECOND, "long", 200);
        var reading = (Found.Pinned) states.find(FIRST, ByteString.copyFromUtf8("short"), index, nowNanos);
        nowNanos += MILLISECONDS.toNanos(100);
        assertThat(find(FIRST, "short")).isEqualTo(Found.Missing.class);

        states.releaseExpired(nowNanos);
        assertThat(open).hasSize(2);
        reading.state().close();
        assertThat(open).hasSize(1);
        states.releaseAllOf(SECOND);
        assertThat(open).isEmpty();
        assertThat(states.size()).isZero();
    }

    @Test
    void aPinThatIsLoggedAgainNeverServesTheLaterState() {
        pin(FIRST, "a", 100);
        pin(FIRST, "a", 100);
        index = 1;
        assertThat(find(FIRST, "a")).isEqualTo(Found.Pinned.class);

        states.releaseAllOf(FIRST);
        pin(FIRST, "a", 100);
        index = 1;
        assertThat(find(FIRST, "a")).isEqualTo(Found.Missing.class);
    }

    @Test
    void aPinIsNotMissingWhileItsEntryIsApplied() {
        Runnable apply = () -> assertThat(find(FIRST, "a")).isEqualTo(Found.Pending.class);
        states.apply(FIRST, apply, List.of(), () -> new FakePinnedState(open, index), 0, nowNanos);
        assertThat(find(FIRST, "a")).isEqualTo(Found.Missing.class);
    }

    @Test
    void aReplicaThatCatchesUpKeepsAPinOnlyForTheRestOfItsLifetime() {
        ageMillis = 22_000;
        pin(FIRST, "expired", 20_000);
        pin(FIRST, "live", 30_000);
        assertThat(open).hasSize(1);

        pass(8_000);
        assertThat(find(FIRST, "live")).isEqualTo(Found.Pinned.class);
        pass(1_000);
        assertThat(open).isEmpty();
    }

    @Test
    void aPinWithATimeoutLastsWhileItIsRenewedButNotBeyondItsLifetime() {
        log(FIRST, named("renewed").setLifetimeMillis(100).setTimeoutMillis(60));
        log(FIRST, named("abandoned").setLifetimeMillis(100).setTimeoutMillis(60));
        pass(50);
        log(FIRST, named("renewed").setTimeoutMillis(60));
        pass(49);
        log(FIRST, named("abandoned").setTimeoutMillis(60));
        assertThat(find(FIRST, "renewed")).isEqualTo(Found.Pinned.class);
        assertThat(find(FIRST, "abandoned")).isEqualTo(Found.Missing.class);

        pass(1);
        assertThat(open).isEmpty();
    }

    @Test
    void aPrefixClosesThePinsOfAllAttemptsOfOneRequest() {
        List.of("a1", "a2", "b1").forEach(name -> pin(FIRST, name, 100));
        log(FIRST, named("a").setClosedPrefix(ByteString.copyFromUtf8("a")));

        assertThat(open).hasSize(1);
        assertThat(find(FIRST, "b1")).isEqualTo(Found.Pinned.class);
    }

    private void pass(long millis) {
        nowNanos += MILLISECONDS.toNanos(millis);
        states.releaseExpired(nowNanos);
    }

    private static Pin.Builder named(String name) {
        return Pin.newBuilder().setName(ByteString.copyFromUtf8(name));
    }

    private void pin(PartitionId partition, String name, int lifetimeMillis) {
        log(partition, named(name).setLifetimeMillis(lifetimeMillis));
    }

    private void log(PartitionId partition, Pin.Builder pin) {
        states.apply(
                partition,
                () -> index++,
                List.of(pin.build()),
                () -> new FakePinnedState(open, index),
                ageMillis,
                nowNanos);
    }

    private Class<?> find(PartitionId partition, String name) {
        var found = states.find(partition, ByteString.copyFromUtf8(name), index, nowNanos);
        if (found instanceof Found.Pinned(var state)) {
            state.close();
        }
        return found.getClass();
    }
}
