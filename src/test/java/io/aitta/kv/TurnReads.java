package io.aitta.kv;

import static io.aitta.sim.World.MILLI;

import com.google.common.collect.Iterables;
import io.aitta.kv.TurnHistory.Call;
import io.aitta.kv.TurnHistory.Command;
import io.aitta.kv.TurnHistory.Verb;
import io.aitta.kv.space.WorkMemory;
import io.aitta.kv.space.WrongPartition;
import io.aitta.proto.record.v1.GetOperation;
import io.aitta.proto.record.v1.Watermark;
import io.aitta.proto.record.v1.WatermarkResponse;
import io.aitta.redis.DividedCommands;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.function.Consumer;
import java.util.stream.Stream;

/** A node of a {@link TurnWorld} that runs real {@link WatermarkReader}s, which share its watermarks. */
final class TurnReads {
    private static final int CLIENT = 100;

    /** The requests to these partitions stay in the network. */
    final Set<Integer> delayed = new HashSet<>();

    final Map<Integer, Watermark> watermarks = new HashMap<>();

    private final TurnWorld world;

    TurnReads(TurnWorld world) {
        this.world = world;
    }

    /** Starts one transaction or pipeline after the other, whether or not the earlier ones have ended. */
    void start(int count) {
        if (count > 0) {
            world.after(1 + world.random.nextLong((world.chance(0.3) ? 300 : 5) * MILLI), () -> {
                boolean isPipeline = world.chance(0.3);
                var commands = Stream.generate(this::anyRead).limit(2 + world.random.nextInt(3));
                read(isPipeline ? commands.map(List::of).toList() : List.of(commands.toList()));
                start(count - 1);
            });
        }
    }

    private Command anyRead() {
        return new Command(
                world.chance(0.2) ? Verb.EXISTS : Verb.READ,
                world.random.nextInt(TurnWorld.KEYS),
                world.random.nextInt(TurnWorld.KEYS),
                0);
    }

    /** Begins a pipeline of transactions. Those that the reader leaves to others stay without replies. */
    Read read(List<List<Command>> pipeline) {
        var read = new Read(pipeline);
        read.reader.begin().forEach(read::send);
        return read;
    }

    final class Read {
        final List<Call> calls = new ArrayList<>();
        final WatermarkReader reader;

        private Read(List<List<Command>> pipeline) {
            var reads = new ArrayList<DividedRead>();
            for (var commands : pipeline) {
                var call = new Call(CLIENT, commands, false);
                call.invokedNanos = world.time.nanos();
                call.after = Iterables.getLast(calls, null);
                calls.add(call);
                var request = TurnCommands.operationOf(commands, false, null).getRedis();
                reads.add(DividedCommands.of(
                        GetOperation.newBuilder().setRedis(request).build(), world.slotMap));
            }
            world.calls.addAll(calls);
            reader = new WatermarkReader(reads, watermarks::get, new WorkMemory(0).claim());
        }

        /** Passes on the first response, or a failure after a timeout. */
        private void send(WatermarkReader.Request request) {
            boolean[] isAnswered = {false};
            Consumer<Optional<WatermarkResponse>> respond = response -> {
                if (!isAnswered[0] && !reader.isDone()) {
                    isAnswered[0] = true;
                    receive(request.partition(), response);
                }
            };
            world.after(2_000 * MILLI, () -> respond.accept(Optional.empty()));
            world.send(() -> deliver(request, respond));
        }

        private void deliver(WatermarkReader.Request request, Consumer<Optional<WatermarkResponse>> respond) {
            try {
                var response = Optional.ofNullable(world.partitions.get(request.partition()))
                        .filter(partition -> !delayed.contains(partition.id))
                        .flatMap(partition -> partition.read(request.message()));
                if (response.isPresent()) {
                    world.send(() -> respond.accept(response));
                } else if (!reader.isDone()) {
                    world.after(1 + world.random.nextLong(20 * MILLI), () -> deliver(request, respond));
                }
            } catch (WrongPartition moved) {
                world.send(() -> respond.accept(Optional.empty()));
            }
        }

        private void receive(int partition, Optional<WatermarkResponse> response) {
            response.ifPresent(found -> watermarks.put(partition, found.getWatermark()));
            response.map(found -> reader.onResponse(partition, found))
                    .orElseGet(() -> reader.onFailure(partition))
                    .forEach(this::send);
            if (reader.isDone()) {
                var outcomes = reader.finish(0);
                world.count(outcomes.isEmpty() ? "a read by watermark is declined" : "a read by watermark is served");
                for (int i = 0; i < outcomes.size(); i++) {
                    calls.get(i).replies = TurnCommands.repliesOf(outcomes.get(i));
                    calls.get(i).returnedNanos = world.time.nanos();
                    world.trace(calls.get(i)::toString);
                }
            }
        }
    }
}
