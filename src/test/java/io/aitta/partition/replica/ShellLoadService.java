package io.aitta.partition.replica;

import static io.aitta.partition.replica.FaultyStore.replace;
import static io.aitta.partition.replica.ShellOrchestrator.TABLE;
import static io.aitta.sim.World.MILLI;

import com.google.protobuf.ByteString;
import com.google.protobuf.InvalidProtocolBufferException;
import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.kv.Operations;
import io.aitta.kv.rows.RowRun;
import io.aitta.partition.load.LoadFailure;
import io.aitta.partition.load.TableLoads;
import io.aitta.partition.replica.ShellLoadCrashes.Step;
import io.aitta.partition.replica.requests.Acknowledgement;
import io.aitta.partition.replica.requests.PartitionAccess;
import io.aitta.partition.replica.requests.Write;
import io.aitta.partition.replica.requests.WriteReply;
import io.aitta.proto.record.v1.LoadCommand;
import io.aitta.proto.record.v1.Operation;
import io.aitta.proto.v1.BeginLoadRequest;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.topology.LoadInfo;
import io.aitta.topology.Topology;
import io.aitta.topology.rules.Decision;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.Supplier;

/**
 * Takes the place of {@code LoadService} in one process: the real {@link TableLoads}, with a slow and unreliable way to the real
 * rules of the topology.
 */
record ShellLoadService(ShellLoads loads, ShellWorld world, ShellNode node, ShellProcess process) {
    static final long DEADLINE = 1_000 * MILLI;
    private static final TableLoads.Sizes SIZES = new TableLoads.Sizes(150, 3);

    TableLoads steps() {
        return new TableLoads(
                partitions(), node::topology, (command, deadline) -> submit(command), () -> process.deadline(0), SIZES);
    }

    long deadline() {
        return process.deadline(DEADLINE);
    }

    /** @param load null for the request that begins it */
    <T> CompletionStage<T> serve(LoadInfo load, Supplier<CompletionStage<T>> request) {
        return load == null
                ? request.get()
                : loads.heartbeatsOf(process, node).around(TABLE, load.generation(), request);
    }

    CompletionStage<LoadInfo> begin(BeginLoadRequest request) {
        return submit(LoadCommand.newBuilder().setTable(TABLE).setBegin(request).build())
                .thenApply(decided -> decided.load(TABLE).orElseThrow());
    }

    /** Returns the topology with the command. A command may take effect long after it has timed out, or its node has died. */
    CompletionStage<Topology> submit(LoadCommand command) {
        var response = new CompletableFuture<Topology>();
        loads.atStep(node);
        reach(command, Step.BEGIN_SENT, Step.SWITCH_REQUESTED, Step.COMMIT_SENT);
        boolean isLate = loads.happens(
                !command.hasCommitSwitch() ? 20 : loads.planted == LoadBug.ABORTED_SWITCH_IS_COMMITTED ? 1 : 6);
        world.time.after(world.random.nextLong((isLate ? 400 : 4) * MILLI), () -> decide(command, response));
        world.time.after(
                loads.happens(30) ? 0 : 200 * MILLI,
                () -> process.virtual.execute(() ->
                        response.completeExceptionally(new LoadFailure(ErrorReason.NO_ORCHESTRATOR, "no response"))));
        return response;
    }

    private void decide(LoadCommand command, CompletableFuture<Topology> response) {
        if (2 * world.orchestrator.up().size() < world.ids().size()) {
            return;
        }
        var decision = loads.decide(withPlantedBug(command), process.router.nowMillis());
        var decided = world.orchestrator.topology();
        reach(command, Step.BEGUN, Step.SWITCH_BEGUN, Step.COMMITTED);
        process.virtual.execute(() -> {
            if (!loads.happens(10)) {
                node.learn(process);
            }
            if (decision instanceof Decision.Rejected no) {
                response.completeExceptionally(
                        new LoadFailure(no.rejection().reason(), no.rejection().message()));
            } else {
                response.complete(decided);
            }
        });
    }

    private void reach(LoadCommand command, Step ofBegin, Step ofSwitch, Step ofCommit) {
        switch (command.getKindCase()) {
            case BEGIN -> loads.onStep.accept(ofBegin, node);
            case BEGIN_SWITCH -> loads.onStep.accept(ofSwitch, node);
            case COMMIT_SWITCH -> loads.onStep.accept(ofCommit, node);
            default -> {}
        }
    }

    private LoadCommand withPlantedBug(LoadCommand command) {
        if (loads.planted != LoadBug.ABORTED_SWITCH_IS_COMMITTED || !command.hasCommitSwitch()) {
            return command;
        }
        world.orchestrator.request(command.toBuilder().setBeginSwitch(true).build());
        return command.toBuilder()
                .setCommitSwitch(world.orchestrator
                        .topology()
                        .load(TABLE)
                        .map(LoadInfo::switchEpoch)
                        .orElse(0L))
                .build();
    }

    @SuppressWarnings("unchecked")
    private PartitionAccess partitions() {
        var real = process.router;
        var sending = replace(
                PartitionAccess.class,
                real,
                "send",
                arguments -> send((PartitionId) arguments[0], (byte[]) arguments[1], (long) arguments[2]));
        return replace(PartitionAccess.class, sending, "writeAll", arguments -> {
            loads.atStep(node);
            var seals = ((List<Write>) arguments[0])
                    .stream()
                            .map(write -> new Write(
                                    write.partition(),
                                    write.slots(),
                                    write.isDivisible(),
                                    changed(write.partition(), write.operation())))
                            .toList();
            var seal = decode(((List<Write>) arguments[0]).get(0).operation()).getSeal();
            boolean isOfWrites = seal.getAllEpoch() == 0;
            loads.onStep.accept(isOfWrites ? Step.SEAL_OF_WRITES_SENT : Step.SEAL_SENT, node);
            return real.writeAll(seals, (Acknowledgement) arguments[1], (long) arguments[2])
                    .thenApply(responses -> {
                        if (responses.stream()
                                .allMatch(response -> response.reply() instanceof WriteReply.Done done
                                        && done.decode().hasSealed())) {
                            if (loads.planted.checksWritesAfterSeal()) {
                                loads.model.sealed(
                                        seals.get(0).partition().tableEpoch(),
                                        Math.max(seal.getAllEpoch(), seal.getWritesEpoch()));
                            }
                            loads.onStep.accept(isOfWrites ? Step.WRITES_SEALED : Step.SEALED, node);
                        }
                        return responses;
                    });
        });
    }

    /** Some operations arrive a second time, perhaps after the switch. */
    private CompletionStage<WriteReply> send(PartitionId partition, byte[] operation, long deadlineNanos) {
        byte[] sent = changed(partition, operation);
        if (loads.readsWhileCutOff && loads.happens(10)) {
            world.network.isolate(new NodeId("n3"), 3_000 * MILLI);
        }
        if (loads.happens(15)) {
            world.time.after(
                    world.random.nextLong(500 * MILLI),
                    () -> process.virtual.execute(() -> process.router.send(partition, sent, deadline())));
        }
        boolean isRun = decode(operation).hasRun();
        loads.onStep.accept(isRun ? Step.RUN_SENT : Step.OPEN_SENT, node);
        return process.router.send(partition, sent, deadlineNanos).thenApply(reply -> {
            loads.onStep.accept(isRun ? Step.RUN_APPENDED : Step.OPENED, node);
            return reply;
        });
    }

    private byte[] changed(PartitionId partition, byte[] operation) {
        var step = decode(operation);
        loads.planted.change(partition, step);
        if (step.hasRun() && loads.isCorrupt(partition.tableEpoch())) {
            step.getRunBuilder().setRows(withoutFirstRow(step.getRun().getRows()));
        }
        return Operations.encode(step, null);
    }

    private static Operation.Builder decode(byte[] operation) {
        try {
            return Operation.newBuilder().mergeFrom(operation);
        } catch (InvalidProtocolBufferException e) {
            throw new AssertionError(e);
        }
    }

    private static ByteString withoutFirstRow(ByteString run) {
        var rest = new RowRun.Builder();
        var rows = new RowRun.Reader(run);
        rows.next();
        while (rows.next()) {
            rest.put(rows.key(), rows.row());
        }
        return rest.build();
    }
}
