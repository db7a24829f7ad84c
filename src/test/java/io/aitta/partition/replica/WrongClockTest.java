package io.aitta.partition.replica;

import static io.aitta.partition.replica.Statuses.N1;
import static io.aitta.partition.replica.Statuses.N2;
import static io.aitta.partition.replica.Statuses.N3;
import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.aitta.kv.Operations;
import io.aitta.partition.replica.requests.ReadLevel;
import java.util.List;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** The clock of a primary is briefly wrong by a year. Keys expire as they should, within the allowed error. */
@Timeout(120)
@Tag("slow")
class WrongClockTest extends LiveGroup {
    private static final long HOUR = TimeUnit.HOURS.toMillis(1);
    private static final long ALLOWED_ERROR = TimeUnit.SECONDS.toMillis(2);

    @ParameterizedTest(name = "wrong by {0} days; one node is down: {1}")
    @CsvSource({"365, false", "365, true", "-365, true"})
    void noKeyExpiresEarlyOrLate(int days, boolean isOneDown) {
        start(N1, N2, N3);
        for (var node : nodes) {
            node.resources.clock().setMembers(Set.of(N1, N2, N3));
        }
        for (var node : nodes) {
            node.await(
                    "it has a confirmed time",
                    () -> node.resources.clock().reading().confirmedMillis() != 0);
        }
        var primary = primary().orElseThrow();
        long begin = System.currentTimeMillis();
        primary.write(P, setForAnHour("before"));
        nodes.forEach(node -> node.await("it has the key", () -> node.read(P, "before", ReadLevel.EVENTUAL) != null));
        if (isOneDown) {
            var down = otherThan(primary);
            nodes.remove(down);
            down.close();
            primary.await("it misses " + down.id, () -> !primary.health.isReachable(down.id));
        }

        primary.clockErrorMillis = TimeUnit.DAYS.toMillis(days);
        assertThat(primary.read(P, "before", ReadLevel.EVENTUAL)).isNotNull();
        assertThat(primary.read(P, "before", ReadLevel.STRONG)).isNotNull();
        primary.write(P, setForAnHour("during"));
        primary.write(P, Operations.removeExpired(100));
        primary.clockErrorMillis = 0;
        primary.write(P, setForAnHour("after"));

        long end = System.currentTimeMillis();
        for (var key : List.of("before", "during", "after")) {
            var value = primary.value(P, key, ReadLevel.STRONG);
            assertThat(value).as(key).isPresent();
            assertThat(value.get().expiresAtMillis())
                    .as(key)
                    .isBetween(begin + HOUR - ALLOWED_ERROR, end + HOUR + ALLOWED_ERROR);
        }
    }

    private static byte[] setForAnHour(String key) {
        return Operations.set(ByteString.copyFromUtf8(key), ByteString.copyFromUtf8("value"), HOUR, null);
    }
}
