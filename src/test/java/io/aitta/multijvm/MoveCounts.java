package io.aitta.multijvm;

import io.aitta.proto.v1.AdminGrpc.AdminBlockingStub;
import io.aitta.proto.v1.DiffTopologyRequest;
import io.aitta.proto.v1.GetTopologyRequest;
import io.aitta.proto.v1.ListMigrationsRequest;
import io.aitta.proto.v1.Migration;
import io.aitta.proto.v1.MoveCause;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.stream.Collectors;

/**
 * Collects the moves of replicas that begin after its creation, and counts the primaries that the balancer transfers for
 * their CPU time. A cluster lists only its last 100 finished moves, so {@link #update} must be called more often than that.
 * Not thread-safe.
 */
final class MoveCounts {
    private final AdminBlockingStub admin;
    private final long lastEarlierId;
    private final Map<Long, Migration> moves = new HashMap<>();
    private long epoch;
    private long transfers;

    MoveCounts(AdminBlockingStub admin) {
        this.admin = admin;
        epoch = admin.getTopology(GetTopologyRequest.getDefaultInstance()).getEpoch();
        lastEarlierId = listed().stream().mapToLong(Migration::getId).max().orElse(0);
    }

    private List<Migration> listed() {
        return admin.listMigrations(
                        ListMigrationsRequest.newBuilder().setEnded(true).build())
                .getMigrationsList();
    }

    void update() {
        listed().stream().filter(move -> move.getId() > lastEarlierId).forEach(move -> moves.put(move.getId(), move));
        var diff = admin.diffTopology(
                DiffTopologyRequest.newBuilder().setFromEpoch(epoch).build());
        for (var entry : diff.getHistoryList()) {
            epoch = entry.getEpoch();
            transfers += entry.getChangesList().stream()
                    .filter(change -> change.contains(" as its primary, because "))
                    .count();
        }
    }

    Collection<Migration> moves() {
        return moves.values();
    }

    long count(MoveCause cause) {
        return moves().stream().filter(move -> move.getCause() == cause).count();
    }

    long transfers() {
        return transfers;
    }

    @Override
    public String toString() {
        var byCause = moves().stream()
                .collect(Collectors.groupingBy(Migration::getCause, TreeMap::new, Collectors.counting()));
        return moves.size() + " moves of replicas " + byCause + ", and " + transfers
                + " primary transfers for CPU time";
    }
}
