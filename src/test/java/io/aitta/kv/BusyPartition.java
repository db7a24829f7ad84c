package io.aitta.kv;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.common.SizeLimits;
import io.aitta.common.SlotRange;
import io.aitta.decoders.Hostile;
import io.aitta.decoders.Meter;
import io.aitta.kv.rows.RowReader;
import io.aitta.kv.space.TimeLimit;
import io.aitta.kv.space.WorkMemory;
import io.aitta.proto.record.v1.GetOperation;
import io.aitta.proto.record.v1.Operation;
import io.aitta.proto.record.v1.RedisCommand;
import io.aitta.proto.record.v1.RedisRequest;
import io.aitta.proto.record.v1.TableSettings;
import io.aitta.proto.v1.TransactionRequest;
import io.aitta.redis.DataCommands;
import io.aitta.redis.commands.RedisException;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Locale;
import java.util.function.BiPredicate;

/** Measures Redis commands on a partition whose node has no memory left for large reads and writes. */
public final class BusyPartition {
    /** The default limits in a large heap. */
    private static final TableSettings TABLE = Commands.TABLE.toBuilder()
            .setMaxValueBytes(64 << 20)
            .setMaxNameBytes(36 << 20)
            .setMaxRequestBytes(144 << 20)
            .build();

    /** What the Redis port charges for an argument, in addition to its bytes. */
    private static final int ARGUMENT_BYTES = 208;

    private static final WorkMemory NO_MEMORY = WorkMemory.strict(0);

    private final MemoryState state = new MemoryState();
    private final Meter meter;
    private long ticks;

    /** A command may read the clock 20,000 times, which ends long commands at the same point on every machine. */
    private final TimeLimit timeLimit =
            new TimeLimit(TimeLimit.DEFAULT_NANOS, () -> ++ticks * (TimeLimit.DEFAULT_NANOS / 20_000));

    /** A command may pass over any number of rows, which leaves garbage. The size of its result shows whether it has kept them. */
    private final class Rows implements RowReader {
        private static final int ROW_BYTES = 128;

        @Override
        public byte[] get(byte[] key) {
            byte[] row = state.get(key);
            meter.allow(ROW_BYTES + key.length + (row == null ? 0 : row.length));
            return row;
        }

        @Override
        public boolean visit(byte[] from, byte[] to, boolean reverse, BiPredicate<byte[], byte[]> visitor) {
            return state.visit(from, to, reverse, (key, row) -> {
                meter.allow(ROW_BYTES + key.length + row.length);
                return visitor.test(key, row);
            });
        }

        @Override
        public Failure corrupt(String evidence) {
            return state.corrupt(evidence);
        }
    }

    public BusyPartition(Meter meter) {
        this.meter = meter;
    }

    /** Runs a write with ample memory, and keeps its changes. Ignores other commands. */
    public BusyPartition apply(List<String> words) {
        var command = commandOf(words);
        var definition = DataCommands.find(command);
        if (definition != null && !definition.isRead()) {
            state.apply(1, Commands.write(request(List.of(command))));
        }
        return this;
    }

    /** Measures a command, and drops its changes. */
    public void check(List<String> words) {
        check(words, 0);
    }

    /** @param boundedBytes memory that the command may use without a charge, because a limit bounds it */
    public void check(List<String> words, long boundedBytes) {
        check(Hostile.shown(words), List.of(commandOf(words)), boundedBytes);
    }

    /** Measures a transaction that writes, and then repeats a command. */
    public void checkTransaction(List<String> words, int times) {
        var commands = new ArrayList<>(List.of(Commands.command("del", "missing")));
        commands.addAll(Collections.nCopies(times, commandOf(words)));
        check("MULTI with " + times + " times " + Hostile.shown(words), commands, 0);
    }

    public void checkScript(String source, String argument) {
        var command = Commands.script(source).toBuilder().addArguments(Hostile.bytes(argument));
        check(source + " with " + Hostile.shown(argument), List.of(command.build()), 0);
    }

    private static RedisCommand commandOf(List<String> words) {
        var command = Commands.command(words.stream().map(Hostile::bytes).toArray()).toBuilder();
        return command.setArguments(0, Hostile.bytes(words.get(0).toLowerCase(Locale.ROOT)))
                .build();
    }

    private static RedisRequest request(List<RedisCommand> commands) {
        return Commands.multi(commands).toBuilder()
                .setTable(TABLE)
                .setTransaction(commands.size() > 1)
                .setSeed(1)
                .build();
    }

    private void check(String input, List<RedisCommand> commands, long boundedBytes) {
        var request = request(commands);
        if (!DataCommands.isComplete(request)) {
            return;
        }
        long inputBytes = commands.stream()
                .mapToLong(command -> command.getSerializedSize() + ARGUMENT_BYTES * command.getArgumentsCount())
                .sum();
        meter.check(input, inputBytes, RedisException.class, () -> {
            // The port validates the arguments first.
            commands.forEach(command -> DataCommands.definitionOf(command).check(command, TABLE, 1));
            meter.allow(boundedBytes);
            checkResult(DataCommands.onlyReads(request) ? read(request) : write(Commands.write(request)), inputBytes);
        });
    }

    /** Measures a transaction of the gRPC API that gets one key repeatedly. */
    public void checkGets(String key, int times) {
        var transaction = TransactionRequest.newBuilder();
        transaction.addThenOperationsBuilder().getDeleteBuilder().setKey(Hostile.bytes("missing"));
        for (int i = 0; i < times; i++) {
            transaction.addThenOperationsBuilder().getGetBuilder().setKey(Hostile.bytes(key));
        }
        byte[] operation =
                Operations.encode(Operation.newBuilder().setTable(TABLE).setTransaction(transaction), null);
        long inputBytes = (long) ARGUMENT_BYTES * times;
        meter.check(times + " gets", inputBytes, RedisException.class, () -> checkResult(write(operation), inputBytes));
    }

    private static void checkResult(long resultBytes, long inputBytes) {
        assertThat(resultBytes).as("the size of the result").isLessThan(2 * (Meter.BUDGET_BYTES + inputBytes));
    }

    private long read(RedisRequest request) {
        var get = GetOperation.newBuilder().setRedis(request).setMaxReplyBytes(TABLE.getMaxRequestBytes());
        try {
            return Queries.serve(
                            get.build(),
                            DataCommands.TABLE,
                            new Rows(),
                            SlotRange.ALL,
                            state.revision,
                            ReadTime.at(1),
                            timeLimit,
                            NO_MEMORY,
                            Queries::rethrow)
                    .getSerializedSize();
        } catch (WorkMemory.Exhausted overloaded) {
            return 0;
        }
    }

    private long write(byte[] operation) {
        var evaluator = new EvaluatorBuilder(new Rows(), state.applied.build())
                .timedBy(timeLimit)
                .sharing(NO_MEMORY)
                .build();
        var result = evaluator.evaluate(List.of(operation), 1, SizeLimits.BATCH);
        result.bugs().forEach(Queries::rethrow);
        return result.entry().length
                + result.outcomes().stream()
                        .mapToLong(outcome -> outcome.length)
                        .sum();
    }
}
