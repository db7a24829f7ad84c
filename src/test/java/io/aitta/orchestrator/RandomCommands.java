package io.aitta.orchestrator;

import com.google.protobuf.Message;
import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.common.Release;
import io.aitta.platform.security.Tokens;
import io.aitta.proto.record.v1.LoadCommand;
import io.aitta.proto.record.v1.LockCommand;
import io.aitta.proto.record.v1.LockPause;
import io.aitta.proto.v1.AlterUserRequest;
import io.aitta.proto.v1.BeginLoadRequest;
import io.aitta.proto.v1.CreateUserRequest;
import io.aitta.proto.v1.Maintenance;
import io.aitta.proto.v1.MoveCause;
import io.aitta.proto.v1.RecordBackupRequest;
import io.aitta.proto.v1.ResetSettingRequest;
import io.aitta.proto.v1.ResumeLocksRequest;
import io.aitta.proto.v1.RevokeUserRequest;
import io.aitta.proto.v1.RotateTokenRequest;
import io.aitta.proto.v1.SetSettingRequest;
import io.aitta.proto.v1.TableOptions;
import io.aitta.raft.Term;
import io.aitta.topology.Epoch;
import io.aitta.topology.LoadInfo;
import io.aitta.topology.Move;
import io.aitta.topology.NodeInfo;
import io.aitta.topology.PlannedMove;
import io.aitta.topology.Preference;
import io.aitta.topology.Primary;
import io.aitta.topology.ReplicaInfo;
import io.aitta.topology.TableInfo;
import io.aitta.topology.Topology;
import io.aitta.topology.TopologyCommand;
import io.aitta.topology.rules.AdminRequests;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.OptionalLong;
import java.util.Random;
import java.util.Set;
import java.util.TreeMap;
import java.util.function.Supplier;
import java.util.stream.Collectors;

/**
 * Commands of all kinds, most of them sensible for a topology, some of them nonsense. Equal seeds give equal commands.
 */
final class RandomCommands {
    private final Random random;
    private final Topology topology;

    private RandomCommands(Random random, Topology topology) {
        this.random = random;
        this.topology = topology;
    }

    static TopologyCommand next(long seed, Topology topology) {
        var random = new Random(seed);
        random.nextInt();
        return new RandomCommands(random, topology).command();
    }

    private TopologyCommand command() {
        return switch (random.nextInt(15)) {
            case 0 ->
                random.nextBoolean()
                        ? new TopologyCommand.RegisterNode(newcomer())
                        : new TopologyCommand.ByAdmin(userCommand(), up(), 3, random.nextInt(1_000));
            case 1 -> new TopologyCommand.ReportPrimaries(some(this::report));
            case 2 -> new TopologyCommand.BeginMoves(basis(), some(this::planned), random.nextInt(1_000));
            case 3 -> new TopologyCommand.ReportPromoted(some(this::preference));
            case 4 ->
                random.nextInt(4) == 0
                        ? new TopologyCommand.AbortMove(move())
                        : new TopologyCommand.EndMoves(some(this::end), random.nextInt(1_000));
            case 5 ->
                switch (random.nextInt(5)) {
                    case 3 -> new TopologyCommand.ReportReturned();
                    case 2 ->
                        new TopologyCommand.BeginSplits(
                                expected(),
                                some(() -> new TopologyCommand.PlannedSplit(
                                        partition(), OptionalInt.of(48 * random.nextInt(5)), "at random")),
                                true);
                    case 0 -> new TopologyCommand.PreferPrimaries(List.of(preference()));
                    case 1 -> new TopologyCommand.ReportBalanced(expected(), some(this::table));
                    default -> new TopologyCommand.ReportRecovered(some(this::partition));
                };
            case 6 -> recover();
            case 14 -> random.nextBoolean() ? maintenance() : locks();
            case 7, 8 ->
                random.nextInt(8) == 0
                        ? overdueLoad()
                        : new TopologyCommand.ByAdmin(load(), up(), 3, random.nextInt(1_000));
            default -> new TopologyCommand.ByAdmin(adminCommand(), up(), 3, random.nextInt(1_000));
        };
    }

    private TopologyCommand locks() {
        if (random.nextInt(4) == 0) {
            return new TopologyCommand.EndLockPauses(
                    Set.copyOf(topology.lockPauses().all()));
        }
        var command = LockCommand.newBuilder().setTable(table());
        Message request = switch (random.nextInt(3)) {
            case 0 -> command.setAllowMillis(1_000 + random.nextInt(10_000)).build();
            case 1 ->
                command.setPause(LockPause.newBuilder()
                                .setKeyHash(random.nextLong())
                                .setMillis(1_000))
                        .build();
            default -> ResumeLocksRequest.newBuilder().setTable(table()).build();
        };
        return new TopologyCommand.ByAdmin(request, up(), 3, random.nextInt(1_000));
    }

    private TopologyCommand maintenance() {
        if (random.nextInt(4) == 0) {
            var over = new TreeMap<NodeId, Maintenance>();
            topology.nodes().stream()
                    .filter(node -> node.inMaintenance() && random.nextBoolean())
                    .forEach(node -> over.put(node.id(), node.maintenance().orElseThrow()));
            return new TopologyCommand.ExpireMaintenance(over);
        }
        Message command = random.nextBoolean()
                ? AdminRequests.beginMaintenance(topology, List.of(node()), Duration.ofSeconds(1), random.nextBoolean())
                : AdminRequests.endMaintenance(node());
        return new TopologyCommand.ByAdmin(command, up(), 3, random.nextInt(1_000));
    }

    private Message adminCommand() {
        return switch (random.nextInt(21)) {
            case 0 ->
                AdminRequests.createTable(
                        "t" + random.nextInt(3),
                        OptionalInt.of(random.nextInt(4)),
                        random.nextBoolean() ? OptionalInt.of(random.nextInt(9)) : OptionalInt.empty(),
                        TableOptions.getDefaultInstance());
            case 1 ->
                AdminRequests.alterTable(
                        table(),
                        TableOptions.newBuilder()
                                .setDefaultTimeToLiveMillis(random.nextInt(5))
                                .build());
            case 2 -> AdminRequests.dropTable("t" + random.nextInt(3));
            case 3 -> AdminRequests.setNodeWeight(node(), random.nextInt(5) - 1);
            case 4 -> AdminRequests.setNodeZone(node(), List.of("a", "b", "?").get(random.nextInt(3)));
            case 5 -> AdminRequests.drainNode(node(), perhaps(this::node));
            case 6 -> random.nextBoolean() ? AdminRequests.undrainNode(node()) : settingCommand();
            case 7, 8 -> AdminRequests.removeNode(node(), random.nextBoolean());
            case 9 -> AdminRequests.setReplicas(table(), random.nextInt(9));
            case 10 -> AdminRequests.setLearners(table(), random.nextBoolean() ? "a" : "b", random.nextInt(3));
            case 11, 12, 13 -> {
                var expected = random.nextInt(8) == 0 ? OptionalLong.of(random.nextInt(9)) : OptionalLong.empty();
                yield AdminRequests.moveReplica(
                        table(),
                        random.nextInt(3),
                        perhaps(this::node),
                        perhaps(this::node),
                        random.nextInt(3) == 0,
                        expected);
            }
            case 14 ->
                random.nextInt(4) > 0
                        ? AdminRequests.cancelMove(move())
                        : RecordBackupRequest.newBuilder()
                                .setLocation("/backups")
                                .setStartedMillis(random.nextInt(1_000))
                                .build();
            case 17 -> AdminRequests.finalizeUpgrade(random.nextBoolean() ? 7 : 2 + random.nextInt(7));
            case 18 -> AdminRequests.place(random.nextBoolean() ? "a" : "b", Map.of("b", random.nextInt(2)));
            case 19 -> AdminRequests.moveToRegion(random.nextBoolean() ? "a" : "b");
            case 16 -> AdminRequests.splitTable(table(), OptionalInt.of(random.nextInt(9)));
            case 15 -> AdminRequests.preferPrimary(table(), random.nextInt(3), node());
            default ->
                random.nextBoolean()
                        ? AdminRequests.rebalance(perhaps(this::table), OptionalLong.empty())
                        : AdminRequests.pauseBalancing(random.nextBoolean());
        };
    }

    private Message load() {
        String name = table();
        var command = LoadCommand.newBuilder().setTable(name);
        var load = topology.load(name).orElse(null);
        if (load == null) {
            return command.setBegin(BeginLoadRequest.newBuilder()
                            .setModeValue(random.nextInt(4))
                            .setDescription("load")
                            .setSource("s")
                            .setReplacesEpoch(topology.table(name)
                                    .map(old -> old.createdEpoch().value())
                                    .orElse(0L)))
                    .build();
        }
        switch (random.nextInt(6)) {
            case 0 -> command.setCancel(true);
            case 1 -> command.setAbortSwitch(load.switchEpoch());
            case 2, 3 -> command.setBeginSwitch(true);
            default -> command.setCommitSwitch(load.switchEpoch());
        }
        return command.setGeneration(load.generation()).build();
    }

    /** The supervisor's commands may also arrive after their load or attempt has ended. */
    private TopologyCommand overdueLoad() {
        String name = table();
        var load = topology.load(name);
        return random.nextBoolean()
                ? new TopologyCommand.AbortSwitch(
                        name, load.map(LoadInfo::switchEpoch).orElse(1L), "at random")
                : new TopologyCommand.CancelLoad(load.map(LoadInfo::generation).orElse(1L), "at random");
    }

    private Message userCommand() {
        String name = "u" + random.nextInt(2);
        String hash = Tokens.hashed("token" + random.nextInt(9));
        String grant = List.of("admin", "read-only:t*", "read-write:t1,t2", "?").get(random.nextInt(4));
        return switch (random.nextInt(5)) {
            case 0 ->
                AlterUserRequest.newBuilder()
                        .setName(name)
                        .addGrants(grant)
                        .setEndOverlap(random.nextBoolean())
                        .build();
            case 1 ->
                RotateTokenRequest.newBuilder()
                        .setName(name)
                        .setTokenHash(hash)
                        .setOverlapMillis(500L * random.nextInt(3))
                        .build();
            case 2 -> RevokeUserRequest.newBuilder().setName(name).build();
            default ->
                CreateUserRequest.newBuilder()
                        .setName(name)
                        .addGrants(grant)
                        .setTokenHash(hash)
                        .build();
        };
    }

    /** A recovery of a partition that has lost most of its nodes, most of the time. */
    private TopologyCommand recover() {
        String table = table();
        int number = random.nextInt(3);
        List<NodeId> survivors = topology.partition(table, number)
                .map(held -> held.replicas().stream()
                        .map(ReplicaInfo::node)
                        .filter(node -> random.nextInt(3) == 0)
                        .limit(1)
                        .toList())
                .orElse(List.of());
        Set<NodeId> up = random.nextInt(4) == 0 ? up() : Set.copyOf(survivors);
        return new TopologyCommand.ByAdmin(AdminRequests.recoverPartition(table, number, survivors), up);
    }

    private NodeInfo newcomer() {
        String name = "n" + random.nextInt(9);
        return NodeInfo.unregistered(
                        new NodeId(name), "i-" + name + random.nextInt(2), name, 1, 2, 3, "a", random.nextInt(4))
                .withRelease(new Release("r", 6, random.nextInt(8) == 0 ? 6 : 7));
    }

    private NodeId node() {
        List<NodeInfo> nodes = List.copyOf(topology.nodes());
        return random.nextInt(8) == 0
                ? new NodeId("n" + random.nextInt(9))
                : nodes.get(random.nextInt(nodes.size())).id();
    }

    private Set<NodeId> up() {
        return topology.nodes().stream()
                .map(NodeInfo::id)
                .filter(node -> random.nextInt(8) > 0)
                .collect(Collectors.toSet());
    }

    private String table() {
        List<TableInfo> tables = List.copyOf(topology.tables());
        return random.nextInt(8) == 0
                ? "t" + random.nextInt(3)
                : tables.get(random.nextInt(tables.size())).name();
    }

    private PartitionId partition() {
        String name = table();
        long epoch =
                topology.table(name).map(table -> table.createdEpoch().value()).orElse(1L);
        return new PartitionId(name, epoch + (random.nextInt(20) == 0 ? 1 : 0), random.nextInt(3));
    }

    private PlannedMove planned() {
        return new PlannedMove(
                partition(),
                perhaps(this::node),
                perhaps(this::node),
                random.nextInt(3) == 0 ? ReplicaInfo.Role.LEARNER : ReplicaInfo.Role.VOTER,
                MoveCause.forNumber(1 + random.nextInt(MoveCause.MOVE_CAUSE_BALANCE_VALUE)));
    }

    private Preference preference() {
        List<Move> inProgress = topology.moves().inProgress();
        if (!inProgress.isEmpty() && random.nextBoolean()) {
            Move move = inProgress.get(random.nextInt(inProgress.size()));
            return new Preference(move.partition(), move.to().orElseGet(this::node));
        }
        return new Preference(partition(), node());
    }

    private TopologyCommand.PrimaryReport report() {
        PartitionId partition = partition();
        NodeId primary = topology.partition(partition)
                .map(held -> held.replicas()
                        .get(random.nextInt(held.replicas().size()))
                        .node())
                .orElseGet(this::node);
        return new TopologyCommand.PrimaryReport(partition, new Primary(new Term(1 + random.nextInt(20)), primary));
    }

    private TopologyCommand.MoveEnd end() {
        var outcomes = Move.Outcome.values();
        return new TopologyCommand.MoveEnd(
                move(),
                random.nextBoolean() ? Move.Outcome.DONE : outcomes[random.nextInt(outcomes.length)],
                random.nextBoolean() ? "" : "why");
    }

    private long move() {
        List<Move> inProgress = topology.moves().inProgress();
        return inProgress.isEmpty() || random.nextInt(8) == 0
                ? random.nextInt(20)
                : inProgress.get(random.nextInt(inProgress.size())).id();
    }

    private Topology basis() {
        return random.nextInt(8) == 0 ? Topology.EMPTY : topology;
    }

    private Epoch expected() {
        return random.nextInt(8) == 0 ? new Epoch(1) : topology.epoch();
    }

    private <T> Optional<T> perhaps(Supplier<T> one) {
        return random.nextBoolean() ? Optional.of(one.get()) : Optional.empty();
    }

    private <T> List<T> some(Supplier<T> one) {
        var all = new ArrayList<T>();
        for (int i = random.nextInt(4); i >= 0; i--) {
            all.add(one.get());
        }
        return all;
    }

    private Message settingCommand() {
        String key = "aitta.quota.user.u" + random.nextInt(2);
        return random.nextBoolean()
                ? SetSettingRequest.newBuilder()
                        .setKey(key)
                        .setValue("keys=" + (1 + random.nextInt(2)))
                        .build()
                : ResetSettingRequest.newBuilder().setKey(key).build();
    }
}
