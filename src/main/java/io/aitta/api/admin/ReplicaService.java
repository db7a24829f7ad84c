package io.aitta.api.admin;

import com.google.protobuf.Message;
import io.aitta.api.ApiException;
import io.aitta.api.Call;
import io.aitta.api.TopologySource;
import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.orchestrator.OrchestratorReply;
import io.aitta.orchestrator.TopologyView;
import io.aitta.proto.record.v1.ReplicaReport;
import io.aitta.proto.v1.AddReplicaRequest;
import io.aitta.proto.v1.ChangeResponse;
import io.aitta.proto.v1.DescribePartitionRequest;
import io.aitta.proto.v1.DescribePartitionResponse;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.ListMigrationsRequest;
import io.aitta.proto.v1.ListMigrationsResponse;
import io.aitta.proto.v1.ListPartitionsRequest;
import io.aitta.proto.v1.ListPartitionsResponse;
import io.aitta.proto.v1.MigrateRequest;
import io.aitta.proto.v1.MigrateResponse;
import io.aitta.proto.v1.MoveCause;
import io.aitta.proto.v1.Partition;
import io.aitta.proto.v1.PlannedMove;
import io.aitta.proto.v1.RebalanceRequest;
import io.aitta.proto.v1.RebalanceResponse;
import io.aitta.proto.v1.RecoverPartitionRequest;
import io.aitta.proto.v1.RemoveReplicaRequest;
import io.aitta.proto.v1.Role;
import io.aitta.proto.v1.Table;
import io.aitta.proto.v1.TransferPrimaryRequest;
import io.aitta.proto.v1.TransferPrimaryResponse;
import io.aitta.topology.Move;
import io.aitta.topology.NodeInfo;
import io.aitta.topology.PartitionInfo;
import io.aitta.topology.Rejection;
import io.aitta.topology.ReplicaInfo;
import io.aitta.topology.TableInfo;
import io.aitta.topology.Topology;
import io.aitta.topology.balancer.DiskBudget;
import io.aitta.topology.balancer.DiskCapacity;
import io.aitta.topology.balancer.Planner;
import io.aitta.topology.reconciler.ClusterUsage;
import io.aitta.topology.reconciler.CostHistory;
import io.aitta.topology.reconciler.PartitionReport;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.TimeUnit;
import java.util.function.Predicate;
import java.util.function.Supplier;
import java.util.stream.Collectors;

/**
 * Describes partitions and their replicas from the topology and the reports of their nodes, and sends requested changes
 * to the orchestrator. Thread-safe.
 *
 * @param planned asks the orchestrator what it has planned
 */
record ReplicaService(
        AdminCommandSender commands,
        TopologyView view,
        TopologySource messages,
        LiveStateCollector live,
        Supplier<CompletionStage<OrchestratorReply.Status>> planned) {
    /** The maximum number of partitions whose live state one request may ask for. */
    static final int MAX_LIVE = 4_096;

    /** The response is sent this long before the deadline, so that it still reaches the client. */
    private static final long MARGIN_NANOS = TimeUnit.MILLISECONDS.toNanos(100);

    // ---- queries ------------------------------------------------------------------------------------------------

    CompletionStage<DescribePartitionResponse> describePartition(DescribePartitionRequest request, Call call) {
        Topology topology = view.current();
        PartitionInfo partition = partition(topology, messages, request.getTable(), request.getPartition());
        return live.ofGroups(List.of(partition), call.deadlineNanos()).thenApply(reports -> {
            var message = DescribePartitionResponse.newBuilder()
                    .setEpoch(topology.epoch().value())
                    .setPartition(LivePartition.all(topology, List.of(partition), reports)
                            .get(0));
            Optional.ofNullable(topology.moves().byPartition().get(partition.id()))
                    .ifPresent(move -> message.setMigration(MigrationEncoder.of(move, reports)));
            return message.build();
        });
    }

    /** @throws ApiException if the topology has no such partition */
    static PartitionInfo partition(Topology topology, TopologySource messages, String table, int number) {
        int partitions = TableService.table(messages.current(), table).getPartitions();
        return topology.partition(table, number)
                .orElseThrow(() -> AdminCommandSender.rejected(new Rejection(
                        ErrorReason.PARTITION_NOT_FOUND,
                        number == PartitionId.COORDINATOR
                                ? "table '" + table + "' has no coordinator; only a split table has one"
                                : "table '" + table + "' has partitions 0 to " + (partitions - 1) + ", not "
                                        + Integer.toUnsignedString(number),
                        Optional.of("partition"))));
    }

    CompletionStage<ListPartitionsResponse> listPartitions(ListPartitionsRequest request, Call call) {
        var now = messages.current();
        List<Partition> wanted = now.getPartitionsList();
        if (!request.getTable().isEmpty()) {
            TableService.table(now, request.getTable());
            wanted = TableService.partitions(now, request.getTable());
        }
        if (!request.getLive()) {
            return CompletableFuture.completedFuture(ListPartitionsResponse.newBuilder()
                    .setEpoch(now.getEpoch())
                    .addAllPartitions(wanted)
                    .addAllCoordinators(now.getTablesList().stream()
                            .filter(table -> request.getTable().isEmpty()
                                    || request.getTable().equals(table.getName()))
                            .filter(Table::hasCoordinator)
                            .map(Table::getCoordinator)
                            .toList())
                    .build());
        }
        if (wanted.size() > MAX_LIVE) {
            throw ApiException.inField(
                    ErrorReason.BAD_OPTION,
                    "live",
                    "the live state of " + wanted.size() + " partitions exceeds the maximum of " + MAX_LIVE
                            + "; ask for one table, or leave out live");
        }
        Topology topology = view.current();
        List<PartitionInfo> groups =
                request.getTable().isEmpty() ? topology.partitions() : topology.groupsOf(request.getTable());
        return live.ofGroups(groups, call.deadlineNanos()).thenApply(reports -> {
            var response = ListPartitionsResponse.newBuilder()
                    .setEpoch(topology.epoch().value());
            for (Partition group : LivePartition.all(topology, groups, reports)) {
                if (group.getPartition() == PartitionId.COORDINATOR) {
                    response.addCoordinators(group);
                } else {
                    response.addPartitions(group);
                }
            }
            return response.build();
        });
    }

    CompletionStage<ListMigrationsResponse> listMigrations(ListMigrationsRequest request, Call call) {
        if (!request.getTable().isEmpty()) {
            TableService.table(messages.current(), request.getTable());
        }
        long epoch = view.current().epoch().value();
        // Fetch the orchestrator's plan before reading the topology. A move that starts in between then appears in the
        // topology, instead of being missed by both.
        return planned.get().thenCompose(waiting -> listMigrations(request, waiting, waiting.epoch() >= epoch, call));
    }

    private CompletionStage<ListMigrationsResponse> listMigrations(
            ListMigrationsRequest request, OrchestratorReply.Status waiting, boolean isPlanCurrent, Call call) {
        Topology topology = view.current();
        String table = request.getTable();
        var inProgress = live.migrations(
                topology, move -> table.isEmpty() || move.partition().table().equals(table), call.deadlineNanos());
        return inProgress.thenApply(moves -> {
            var message = ListMigrationsResponse.newBuilder()
                    .setEpoch(topology.epoch().value())
                    .addAllMigrations(moves)
                    .setBalancingPaused(topology.moves().balancingPaused());
            if (isPlanCurrent) {
                waiting.movesPlanned().ifPresent(message::setPlanned);
            }
            Optional.ofNullable(waiting.balance()).ifPresent(message::setBalance);
            waiting.shortages().forEach(shortage -> message.addSpaceShortages(shortage.message()));
            if (request.getEnded()) {
                topology.moves().ended().stream()
                        .filter(ended ->
                                table.isEmpty() || ended.partition().table().equals(table))
                        .map(Move::message)
                        .forEach(message::addMigrations);
            }
            return message.build();
        });
    }

    // ---- admin commands -----------------------------------------------------------------------------------------

    CompletionStage<RebalanceResponse> rebalance(RebalanceRequest request, Call call) {
        if (!request.getTable().isEmpty()) {
            TableService.table(messages.current(), request.getTable());
        }
        commands.check(request);
        Topology topology = view.current();
        long epoch = topology.epoch().value();
        if (request.hasExpectedEpoch() && request.getExpectedEpoch() < epoch) {
            throw ApiException.of(
                    ErrorReason.STALE_EPOCH,
                    "the topology is at epoch " + epoch + ", not at " + request.getExpectedEpoch()
                            + " any more; look at the plan again");
        }
        Optional<String> table = request.getTable().isEmpty() ? Optional.empty() : Optional.of(request.getTable());
        return live.clusterUsage(call.deadlineNanos()).thenComposeAsync(usage -> {
            var plan = plan(topology, table, usage);
            return request.getDryRun()
                    ? CompletableFuture.completedFuture(plan)
                    : commands.send(request, call).thenApply(done -> plan);
        });
    }

    /** The plan that the orchestrator would make if it balanced the tables now, even if balancing is paused. */
    private RebalanceResponse plan(Topology topology, Optional<String> table, ClusterUsage usage) {
        var lost = topology.nodes().stream()
                .filter(NodeInfo::lost)
                .map(NodeInfo::id)
                .collect(Collectors.toSet());
        Predicate<PartitionId> wanted =
                partition -> table.isEmpty() || partition.table().equals(table.get());
        var costs = CostHistory.costsOf(topology, usage);
        var plan = Planner.plan(
                due(topology, table), new Planner.Conditions(live.health().up(), lost, usage.disks(), costs));
        String paused = topology.moves().balancingPaused()
                ? "; but balancing is paused, so nothing is balanced before 'aitta rebalance resume'"
                : "";
        var message = RebalanceResponse.newBuilder()
                .setEpoch(topology.epoch().value())
                .setBalance(plan.balance() + paused);
        plan.moves().stream()
                .filter(move -> wanted.test(move.partition()))
                .forEach(move -> message.addMoves(change(move.partition(), move.reason())
                        .setFrom(move.from().map(NodeId::value).orElse(""))
                        .setTo(move.to().map(NodeId::value).orElse(""))
                        .setCause(move.cause())
                        .setLearner(move.to().isPresent() && move.role() == ReplicaInfo.Role.LEARNER)));
        var transfers = plan.preferences().stream()
                .filter(preference -> wanted.test(preference.partition()))
                .toList();
        transfers.stream()
                .filter(transfer -> !transfer.reason().isEmpty())
                .forEach(transfer -> message.addTransfers(change(transfer.partition(), transfer.reason())
                        .setFrom(topology.preferredPrimaryOf(
                                        topology.partition(transfer.partition()).orElseThrow())
                                .value())
                        .setTo(transfer.primary().value())
                        .setCause(MoveCause.MOVE_CAUSE_BALANCE)));
        return message.setPrimariesToTransfer(transfers.size()).build();
    }

    private static PlannedMove.Builder change(PartitionId partition, String reason) {
        var change = PlannedMove.newBuilder().setTable(partition.table()).setPartition(partition.partition());
        return reason.isEmpty() ? change : change.setReason(reason);
    }

    private static Topology due(Topology topology, Optional<String> table) {
        var next = topology.toBuilder().pauseBalancing(false);
        for (TableInfo info : topology.tables()) {
            boolean due = !info.isMeta() && (table.isEmpty() || table.get().equals(info.name()));
            next.put(info.withBalanceDue(due));
            topology.groupsOf(info.name()).stream()
                    .filter(partition -> due && partition.isPlacedByHand())
                    .forEach(partition -> next.update(partition.id(), placed -> placed.withPlacedByHand(false)));
        }
        return next.preview();
    }

    CompletionStage<MigrateResponse> migrate(MigrateRequest request, Call call) {
        return move(request, request.getTable(), request.getPartition(), Optional.of(request.getTo()), call);
    }

    CompletionStage<MigrateResponse> addReplica(AddReplicaRequest request, Call call) {
        return move(request, request.getTable(), request.getPartition(), Optional.of(request.getNode()), call);
    }

    CompletionStage<MigrateResponse> removeReplica(RemoveReplicaRequest request, Call call) {
        return move(request, request.getTable(), request.getPartition(), Optional.empty(), call);
    }

    /**
     * Sends a command that moves, adds or removes a replica, after checking the target's disk space.
     *
     * @param to the node that receives a replica; empty if a replica is only removed
     */
    private CompletionStage<MigrateResponse> move(
            Message command, String table, int partition, Optional<String> to, Call call) {
        commands.check(command);
        CompletionStage<Void> checked = to.isEmpty()
                ? CompletableFuture.completedFuture(null)
                : live.diskCapacity(call.deadlineNanos())
                        .thenAccept(capacity -> requireSpace(table, partition, new NodeId(to.get()), capacity));
        return checked.thenCompose(fits -> commands.send(command, call)).thenApply(done -> {
            Topology now = view.current();
            var message = MigrateResponse.newBuilder().setEpoch(done.epoch());
            now.partition(table, partition)
                    .flatMap(info -> MigrationEncoder.newest(now, info.id()))
                    .ifPresent(message::setMigration);
            return message.build();
        });
    }

    /**
     * Rejects a move if the target node lacks the disk space. The orchestrator's rules cannot check this, because the
     * topology has no disk usage.
     */
    private void requireSpace(String table, int number, NodeId to, DiskCapacity capacity) {
        Topology topology = view.current();
        PartitionInfo partition = topology.partition(table, number).orElse(null);
        var budget = new DiskBudget(capacity, topology);
        // Leave the other cases to the orchestrator: it may know a newer table, and has a better error if the node
        // already has a replica.
        if (partition != null && !partition.isHeldBy(to) && !budget.fits(partition.id(), to)) {
            throw ApiException.of(
                    ErrorReason.NOT_ENOUGH_SPACE,
                    "the replica has " + (capacity.bytesOf(partition.id()) >> 20) + " MiB, but node " + to
                            + " can take only " + (budget.remainingBytes(to) >> 20) + " MiB more: moves fill a disk to "
                            + DiskCapacity.WATERMARK_PERCENT + " % of the space above aitta.health.reserve. Choose"
                            + " another node, add disk space, or delete data");
        }
    }

    CompletionStage<TransferPrimaryResponse> transferPrimary(TransferPrimaryRequest request, Call call) {
        return commands.send(request, call)
                .thenCompose(done -> becomesPrimary(request, call.deadlineNanos())
                        .thenApply(shown -> TransferPrimaryResponse.newBuilder()
                                .setEpoch(Math.max(
                                        done.epoch(),
                                        shown ? view.current().epoch().value() : 0))
                                .setDone(shown)
                                .build()));
    }

    /** Completes with true when the topology shows the node as primary, or with false at the deadline. */
    private CompletionStage<Boolean> becomesPrimary(TransferPrimaryRequest request, long deadlineNanos) {
        Predicate<Topology> leads = topology -> topology.partition(request.getTable(), request.getPartition())
                .flatMap(PartitionInfo::primary)
                .filter(primary -> primary.node().value().equals(request.getNode()))
                .isPresent();
        long nanosLeft = Math.max(1, deadlineNanos - MARGIN_NANOS - System.nanoTime());
        return view.first(leads)
                .completeOnTimeout(null, nanosLeft, TimeUnit.NANOSECONDS)
                .thenApply(topology -> topology != null);
    }

    CompletionStage<ChangeResponse> recoverPartition(RecoverPartitionRequest request, Call call) {
        commands.check(request);
        var named = request.getSurvivorsList().stream().map(NodeId::new).findFirst();
        PartitionInfo partition = partition(view.current(), messages, request.getTable(), request.getPartition());
        return live.ofGroups(List.of(partition), call.deadlineNanos()).thenCompose(reports -> {
            requireNoWorkingPrimary(partition, reports);
            var command = request.toBuilder().clearSurvivors();
            // Without a survivor, the orchestrator replaces a coordinator.
            if (!partition.id().isCoordinator()
                    || named.isPresent()
                    || bestSurvivor(partition, reports).isPresent()) {
                command.addSurvivors(checkedSurvivor(named, partition, reports).value());
            }
            return commands.change(command.build(), call);
        });
    }

    /**
     * Rejects the recovery of a partition that has, or may have, a working primary. The orchestrator's rules cannot
     * check this, because the topology does not have the live state of the replicas.
     */
    private static void requireNoWorkingPrimary(PartitionInfo partition, LiveStateCollector.Reports reports) {
        reports.group(partition.id()).filter(PartitionReport::hasMajority).ifPresent(group -> {
            throw ApiException.of(
                    ErrorReason.RECOVERY_NOT_NEEDED,
                    "this partition needs no recovery: its primary on node " + group.primary()
                            + " reaches a majority of the voters");
        });
        for (NodeId voter : partition.voters()) {
            boolean isPrimary = reports.replica(partition.id(), voter)
                    .filter(report -> report.getRole() == Role.ROLE_PRIMARY)
                    .isPresent();
            if (reports.isSilent(voter)
                    || isPrimary && reports.group(partition.id()).isEmpty()) {
                throw ApiException.of(
                        ErrorReason.NODE_NOT_UP,
                        "node " + voter + " is running, but has not responded, and may have a working primary;"
                                + " try again, or stop that node");
            }
        }
    }

    /**
     * Returns the replica to recover from, after checking that it has data: a recovery discards the data of all other
     * replicas.
     *
     * @param named the survivor that the administrator has named; if empty, the best replica is chosen
     */
    private static NodeId checkedSurvivor(
            Optional<NodeId> named, PartitionInfo partition, LiveStateCollector.Reports reports) {
        NodeId best = bestSurvivor(partition, reports)
                .orElseThrow(() -> ApiException.of(
                        ErrorReason.NODE_NOT_UP,
                        "none of the nodes that hold a readable replica of this partition responds"));
        NodeId node = named.orElse(best);
        // The orchestrator rejects a node that holds no replica or is not up, with its own reasons.
        if (partition.isHeldBy(node)
                && reports.isUp(node)
                && reports.replica(partition.id(), node)
                        .filter(ReplicaService::hasData)
                        .isEmpty()) {
            throw ApiException.of(
                    ErrorReason.NOT_A_REPLICA,
                    "node " + node + " reports no readable data of this partition; node " + best
                            + " has the newest log");
        }
        return node;
    }

    /** Whether a replica has usable data. It does not if it has failed, or is still waiting for its first snapshot. */
    private static boolean hasData(ReplicaReport report) {
        return !report.getState().getFailed()
                && (report.getState().getLogIndex() > 0 || report.getRole() != Role.ROLE_LEARNER);
    }

    /**
     * Chooses the surviving replica if the administrator does not specify one. It picks the most up-to-date log, as an
     * election would: by last term, then by length, because a longer log with an older last term may lack committed
     * entries. Ties go to a voter, then to the replica with the highest term.
     *
     * @return empty if no usable replica has responded
     */
    private static Optional<NodeId> bestSurvivor(PartitionInfo partition, LiveStateCollector.Reports reports) {
        Comparator<Map.Entry<ReplicaInfo, ReplicaReport>> byLog =
                Comparator.comparingLong(survivor -> survivor.getValue().getLastTerm());
        return partition.replicas().stream()
                .flatMap(replica -> reports
                        .replica(partition.id(), replica.node())
                        .filter(ReplicaService::hasData)
                        .map(report -> Map.entry(replica, report))
                        .stream())
                .max(byLog.thenComparingLong(
                                survivor -> survivor.getValue().getState().getLogIndex())
                        .thenComparing(survivor -> survivor.getKey().role() == ReplicaInfo.Role.VOTER)
                        .thenComparingLong(
                                survivor -> survivor.getValue().getState().getTerm()))
                .map(survivor -> survivor.getKey().node());
    }
}
