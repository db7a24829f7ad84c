package io.aitta.orchestrator;

import static java.util.concurrent.CompletableFuture.completedFuture;
import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.common.NodeId;
import io.aitta.platform.security.Tokens;
import io.aitta.proto.v1.User;
import io.aitta.topology.Epoch;
import io.aitta.topology.NodeInfo;
import io.aitta.topology.Topology;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.OptionalLong;
import java.util.concurrent.CompletableFuture;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;

class UserConfirmerTest {
    private static final Duration LIMIT = Duration.ofMinutes(5);
    private static final Topology WITHOUT_USERS = new Topology(
            new Epoch(12),
            "a-cluster",
            IntStream.rangeClosed(1, 5)
                    .mapToObj(i ->
                            NodeInfo.unregistered(new NodeId("n" + i), "disk-" + i, "n" + i, 7400, 7401, 7402, "z", 1))
                    .toList(),
            Map.of());
    private static final Topology FIVE = WITHOUT_USERS.toBuilder()
            .put(User.newBuilder()
                    .setName("app")
                    .addGrants("read-only")
                    .setTokenHash(Tokens.hashed("t"))
                    .build())
            .build();
    private static final long EPOCH = FIVE.epoch().value();

    private long now;
    private CompletableFuture<OptionalLong> head = completedFuture(OptionalLong.empty());
    private List<Long> epochsOfNodes = List.of(EPOCH);
    private int reads;
    private final UserConfirmer users = new UserConfirmer(TestViews.of(FIVE), LIMIT, () -> now);

    @Test
    void aNodeThatStartsCutOffAcceptsNoUser() {
        assertThat(users.areUsersCurrent()).isFalse();
        assertThat(isCurrentAfter(LIMIT)).isFalse();
    }

    @Test
    void usersStayCurrentUntilTheLimitAfterTheLastReadOfMeta() {
        head = completedFuture(OptionalLong.of(EPOCH));
        assertThat(isCurrentAfter(LIMIT)).isTrue();
        assertThat(reads).isEqualTo(10);

        head = completedFuture(OptionalLong.empty());
        assertThat(isCurrentAfter(Duration.ofMinutes(4))).isTrue();
        assertThat(isCurrentAfter(Duration.ofMinutes(1))).isFalse();

        head = completedFuture(OptionalLong.of(EPOCH));
        assertThat(isCurrentAfter(UserConfirmer.TICK)).isTrue();
    }

    @Test
    void aNewerEpochInMetaConfirmsNothing() {
        head = completedFuture(OptionalLong.of(EPOCH + 1));
        epochsOfNodes = List.of(EPOCH, EPOCH, EPOCH);
        assertThat(isCurrentAfter(LIMIT)).isFalse();
    }

    @Test
    void aResponseThatWasDelayedCountsFromItsRequest() {
        head = new CompletableFuture<>();
        isCurrentAfter(UserConfirmer.TICK);
        now += LIMIT.toNanos();
        head.complete(OptionalLong.of(EPOCH));
        assertThat(users.areUsersCurrent()).isFalse();
    }

    @Test
    void withoutMetaMostNodesMustHaveNoNewerEpoch() {
        epochsOfNodes = List.of(EPOCH, EPOCH, EPOCH + 1, 0L);
        assertThat(isCurrentAfter(LIMIT)).isFalse();

        epochsOfNodes = List.of(EPOCH, EPOCH, EPOCH - 1);
        assertThat(isCurrentAfter(LIMIT.multipliedBy(3))).isTrue();
    }

    @Test
    void theFirstUserOfAClusterWorksAtOnce() {
        users.onTopology(WITHOUT_USERS);
        assertThat(users.areUsersCurrent()).isTrue();
    }

    private boolean isCurrentAfter(Duration time) {
        var sources = new UserConfirmer.Sources(
                () -> {
                    reads++;
                    return head;
                },
                topology -> completedFuture(epochsOfNodes));
        for (long end = now + time.toNanos(); now < end; ) {
            now += UserConfirmer.TICK.toNanos();
            users.tick(sources);
        }
        return users.areUsersCurrent();
    }
}
