package io.aitta.tools.transfer.redis;

import static java.util.Objects.requireNonNull;

import com.google.common.collect.Lists;
import com.google.protobuf.ByteString;
import io.aitta.client.AittaException;
import io.aitta.common.KeyHash;
import io.aitta.common.SlotRange;
import io.aitta.kv.rows.LiveImportState;
import io.aitta.kv.types.Element;
import io.aitta.proto.record.v1.Following;
import io.aitta.proto.v1.RedisReply;
import io.aitta.redis.commands.ReplayCommand;
import io.aitta.tools.transfer.Pump;
import io.aitta.tools.transfer.RowWriter;
import io.aitta.tools.transfer.WriteWindow;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.BitSet;
import java.util.Collection;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.function.Consumer;

/**
 * A table that follows a database of Redis, and the writes that are waiting to be sent to it. Each partition stores its
 * position in the stream of each source, that is, of each Redis primary ({@link ReplayCommand}). Positions are
 * replication offsets, or negative for the import's own writes. The partitions themselves report which slots they own,
 * so a split is handled without reading the topology. A pass in which a write has keys in several partitions goes to
 * the table's coordinator as a whole, so that no reader sees a part of that write. Not thread-safe.
 */
final class FollowedTable {
    /** The value of {@link Command#slot} for a command that is sent to every partition. */
    static final int ALL_SLOTS = -1;

    /** The most writes in one transaction of the coordinator, which locks the whole table meanwhile. */
    private static final int MAX_WRITES_ACROSS = 256;

    private static final int[] NUMBER_IN_SLOT = findNumberInEachSlot();

    /**
     * A Redis command, and the slot by which it is routed.
     *
     * @param words the command's name and arguments; empty to only advance the partition's position
     */
    record Command(int slot, List<ByteString> words) {}

    /** Commands that take effect together: in each partition, unless the table {@linkplain Rules#isAtomic is atomic}. */
    record Write(long position, List<Command> commands) {}

    /** @param confirmed by source, a position that the partition is known to have reached */
    record Partition(SlotRange slots, Map<Integer, Long> confirmed) {
        long confirmedFor(int source) {
            return confirmed.getOrDefault(source, LiveImportState.START);
        }
    }

    /** What the import decides about the commands of this table. */
    interface Rules {
        /** Whether to send a command. It is asked right before each attempt, in the order of the source's stream. */
        boolean admits(int source, Command command);

        /** Whether the source's writes may be transactions across the table's partitions. */
        boolean isAtomic(int source);

        /** Receives a write that the table cannot apply. If this method returns normally, the write is skipped. */
        void rejected(int source, Write write, AittaException failure);
    }

    private final ImportHost.Table table;
    private final String run;
    private final Rules rules;

    /**
     * The table's partitions, by their first slot. They cover all slots, but some may have been split since they were
     * last read.
     */
    private final TreeMap<Integer, Partition> partitions = new TreeMap<>();

    /** The writes that have not been sent yet, by source. */
    private Map<Integer, List<Write>> waiting = new TreeMap<>();

    /**
     * @param known the partitions that {@link #partitions()} has returned before the import was interrupted; empty for
     *     a table that is not claimed yet
     */
    FollowedTable(ImportHost.Table table, String run, List<Partition> known, Rules rules) {
        this.table = table;
        this.run = run;
        this.rules = rules;
        partitions.put(0, new Partition(SlotRange.ALL, new TreeMap<>()));
        known.forEach(partition -> partitions.put(partition.slots.first(), partition));
    }

    String name() {
        return table.name();
    }

    List<List<String>> indexes() {
        return table.indexes();
    }

    List<Partition> partitions() {
        return List.copyOf(partitions.values());
    }

    // ---- the state of the partitions ----------------------------------------------------------------------------

    /** Returns the replication state of each partition that follows a Redis server, in this import or in another. */
    List<Following> following() {
        var states = new ArrayList<Following>();
        forEachPartition(SlotRange.ALL, slot -> status(slot).ifPresent(states::add));
        return states;
    }

    /** The position of a source in the first partition, which must follow this import. */
    long positionOf(int source) {
        var state = status(0).filter(known -> known.getRun().equals(run)).orElseThrow(this::lost);
        return LiveImportState.positionOf(state, source);
    }

    private Optional<Following> status(int slot) {
        var status = follow(slot, "STATUS").getElementsList();
        if (status.isEmpty()) {
            return Optional.empty();
        }
        var state = Following.newBuilder().setRunBytes(status.get(0).getText());
        status.stream().skip(1).forEach(position -> state.addPositions(position.getInteger()));
        return Optional.of(state.build());
    }

    /**
     * Refreshes the partitions within a range of slots, and passes the first slot of each partition to an action. A
     * partition's slots are read after the action, so the action also reaches a child that is split off meanwhile.
     */
    private void forEachPartition(SlotRange range, Consumer<Integer> action) {
        for (int slot = range.first(); slot <= range.last(); ) {
            action.accept(slot);
            var slots = new SlotRange(
                    slot, (int) follow(slot, "SLOTS").getElements(1).getInteger());
            var parent = partitions.floorEntry(slot).getValue();
            if (!parent.slots.contains(slots)) {
                // Partitions are never merged, so this is another table with the same name.
                throw lost();
            }
            partitions.put(slot, new Partition(slots, new TreeMap<>(parent.confirmed)));
            if (slots.last() < parent.slots.last()) {
                var rest = new SlotRange(slots.last() + 1, parent.slots.last());
                partitions.put(rest.first(), new Partition(rest, new TreeMap<>(parent.confirmed)));
            }
            slot = slots.last() + 1;
        }
    }

    private RedisReply follow(int slot, Object... arguments) {
        var command = Element.of("FOLLOW")
                .and(Element.of(arguments).items())
                .and(Element.of("KEY", keyIn(slot)).items());
        var replies = new ArrayList<RedisReply>(1);
        var window = new WriteWindow<RedisReply>(1, Pump.TRIES);
        window.add(0, () -> table.execute(command.items()), (reply, failure) -> {
            if (failure != null) {
                throw failure;
            }
            replies.add(reply);
        });
        window.settle();
        return replies.get(0);
    }

    /** Returns some key that hashes to the slot, by which a command can be routed to the slot's partition. */
    private static ByteString keyIn(int slot) {
        return ByteString.copyFromUtf8(Integer.toString(NUMBER_IN_SLOT[slot]));
    }

    private static int[] findNumberInEachSlot() {
        var numbers = new int[KeyHash.SLOTS];
        for (int number = 1, missing = numbers.length; missing > 0; number++) {
            int slot = KeyHash.slotOf(Integer.toString(number).getBytes(StandardCharsets.US_ASCII));
            if (numbers[slot] == 0) {
                numbers[slot] = number;
                missing--;
            }
        }
        return numbers;
    }

    /** Makes the table follow this run of the import, and fails as {@link #requireReplaceable} does. */
    void claim() {
        var before = following();
        if (before.stream().noneMatch(state -> state.getRun().equals(run))) {
            requireReplaceable(before);
            // Flush even a table that looks empty: it may have expired keys, which REPLAY would see.
            table.flush();
        }
        forEachPartition(SlotRange.ALL, slot -> {
            follow(slot, "START", run, LiveImportState.START);
            requireFollowing(slot);
        });
    }

    /** Reads the partitions, all of which must follow this run already. */
    void requireFollowing() {
        forEachPartition(SlotRange.ALL, this::requireFollowing);
    }

    private void requireFollowing(int slot) {
        if (status(slot).filter(state -> state.getRun().equals(run)).isEmpty()) {
            throw lost();
        }
    }

    /**
     * Fails unless the table is empty, or has the first copy of a run that has not begun to apply changes. Applications may have switched
     * over to any other content.
     *
     * @return whether it has such a copy
     */
    boolean requireReplaceable() {
        return requireReplaceable(following());
    }

    private boolean requireReplaceable(List<Following> states) {
        boolean hasSnapshot = states.stream()
                .flatMap(state -> state.getPositionsList().stream())
                .anyMatch(position -> position >= 0);
        boolean allFollow = states.size() >= partitions.size();
        if (hasSnapshot || !allFollow && table.hasKeys()) {
            throw new TransferFailure("table '" + name() + "' is not empty; "
                    + (hasSnapshot ? "continue its import with --resume and its progress file, or " : "")
                    + "delete its keys with 'aitta -t " + name() + " flush'");
        }
        return allFollow;
    }

    /** The slot ranges of the partitions that have at least one of these slots. */
    List<SlotRange> partitionsWith(BitSet slots) {
        return partitions.values().stream()
                .map(Partition::slots)
                .filter(range -> !slots.get(range.first(), range.last() + 1).isEmpty())
                .toList();
    }

    /** Makes the table an ordinary table again, if it follows this run of the import. */
    void release() {
        forEachPartition(SlotRange.ALL, slot -> follow(slot, "STOP", run));
    }

    /** Makes the table an ordinary table again, whichever run of an import it follows. */
    void releaseFromAnyRun() {
        forEachPartition(SlotRange.ALL, slot -> follow(slot, "STOP"));
    }

    // ---- writes -------------------------------------------------------------------------------------------------

    void add(int source, Write write) {
        waiting.computeIfAbsent(source, first -> new ArrayList<>()).add(write);
    }

    boolean hasWaitingWrites() {
        return !waiting.isEmpty();
    }

    /** Sends a command to each partition within a range, ahead of the waiting writes, and waits until it is applied. */
    void applyNow(int source, long position, SlotRange range, List<ByteString> words) {
        var window = new WriteWindow<RedisReply>(ImportState.MAX_OPERATIONS_AT_ONCE, Pump.TRIES);
        send(window, source, range, List.of(new Write(position, List.of(new Command(ALL_SLOTS, words)))));
        window.settle();
    }

    /**
     * Sends the waiting writes, as one operation for each source and partition. All writes that were sent before must
     * have completed.
     */
    void send(WriteWindow<RedisReply> window) {
        var bySource = waiting;
        waiting = new TreeMap<>();
        bySource.forEach((source, writes) -> send(window, source, SlotRange.ALL, writes));
    }

    /** Groups writes by the partitions within {@code range} that they affect, and sends each group. */
    private void send(WriteWindow<RedisReply> window, int source, SlotRange range, List<Write> writes) {
        if (within(range).size() > 1 && writes.stream().anyMatch(this::crossesPartitions) && rules.isAtomic(source)) {
            if (writes.size() > MAX_WRITES_ACROSS) {
                sendSequentially(source, range, Lists.partition(writes, MAX_WRITES_ACROSS));
            } else {
                sendAcross(window, source, range, writes);
            }
            return;
        }
        var byPartition = new LinkedHashMap<SlotRange, List<Write>>();
        for (Write write : writes) {
            for (Command command : write.commands) {
                if (!rules.admits(source, command)) {
                    continue;
                }
                var receivers = command.slot == ALL_SLOTS
                        ? within(range)
                        : List.of(partitions.floorEntry(command.slot).getValue());
                for (Partition partition : receivers) {
                    var parts = byPartition.computeIfAbsent(partition.slots, first -> new ArrayList<>());
                    if (parts.isEmpty() || parts.get(parts.size() - 1).position != write.position) {
                        parts.add(new Write(write.position, new ArrayList<>()));
                    }
                    parts.get(parts.size() - 1).commands.add(command);
                }
            }
        }
        byPartition.forEach((slots, parts) -> sendReplay(window, source, slots, parts, replay(source, slots, parts)));
    }

    /** Whether a write has keys in several partitions, or may have. */
    private boolean crossesPartitions(Write write) {
        var firstSlots = new HashSet<Integer>();
        for (Command command : write.commands) {
            if (command.words.isEmpty()) {
                continue;
            } else if (command.slot == ALL_SLOTS
                    || RedisTransaction.word(command.words, 0).equals("SORT")) {
                return true;
            }
            RedisTransaction.keysOf(command.words)
                    .forEach(key -> firstSlots.add(partitions.floorKey(KeyHash.slotOf(key.toByteArray()))));
        }
        return firstSlots.size() > 1;
    }

    /** Sends the writes as one transaction of all partitions within a range. */
    private void sendAcross(WriteWindow<RedisReply> window, int source, SlotRange range, List<Write> writes) {
        var admitted = new ArrayList<Write>();
        for (Write write : writes) {
            var commands = write.commands.stream()
                    .filter(command -> rules.admits(source, command))
                    .toList();
            if (!commands.isEmpty()) {
                admitted.add(new Write(write.position, commands));
            }
        }
        if (admitted.isEmpty()) {
            return;
        }
        var arguments = new ArrayList<>(Element.of(
                        "REPLAY",
                        run,
                        "ACROSS",
                        source,
                        range.last(),
                        within(range).size())
                .items());
        within(range)
                .forEach(partition ->
                        arguments.addAll(Element.of(partition.slots.first(), partition.confirmedFor(source))
                                .items()));
        sendReplay(window, source, range, admitted, withChanges(arguments, admitted));
    }

    private Collection<Partition> within(SlotRange range) {
        return partitions.subMap(range.first(), true, range.last(), true).values();
    }

    private void sendReplay(
            WriteWindow<RedisReply> window, int source, SlotRange slots, List<Write> writes, List<ByteString> command) {
        window.add(new Element(command).bytes(), () -> table.execute(command), (reply, failure) -> {
            if (failure == null && reply.getInteger() == ReplayCommand.NOT_FOLLOWING) {
                throw lost();
            } else if (failure == null && reply.getInteger() == ReplayCommand.OTHER_SLOTS) {
                forEachPartition(slots, slot -> {});
                sendSequentially(source, slots, List.of(writes));
            } else if (failure == null) {
                long last = writes.get(writes.size() - 1).position;
                within(slots).forEach(partition -> partition.confirmed.merge(source, last, Math::max));
            } else if (!RowWriter.concernsOneKey(failure)) {
                throw failure;
            } else if (writes.size() == 1) {
                rules.rejected(source, writes.get(0), failure);
            } else {
                // Bisect to find the write that is at fault. If the writes only exceed a limit together, the halves
                // succeed.
                int half = writes.size() / 2;
                sendSequentially(source, slots, List.of(writes.subList(0, half), writes.subList(half, writes.size())));
            }
        });
    }

    /** Sends each batch when the one before has been applied. */
    private void sendSequentially(int source, SlotRange slots, List<List<Write>> batches) {
        var window = new WriteWindow<RedisReply>(1, Pump.TRIES);
        for (var batch : batches) {
            send(window, source, slots, batch);
            window.settle();
        }
    }

    private List<ByteString> replay(int source, SlotRange slots, List<Write> writes) {
        long after = requireNonNull(partitions.get(slots.first())).confirmedFor(source);
        var arguments = new ArrayList<>(
                Element.of("REPLAY", run, "FROM", source, keyIn(slots.first()), slots.first(), slots.last(), after)
                        .items());
        return withChanges(arguments, writes);
    }

    private static List<ByteString> withChanges(List<ByteString> arguments, List<Write> writes) {
        for (Write write : writes) {
            var position = ByteString.copyFromUtf8(Long.toString(write.position));
            for (var command : write.commands) {
                arguments.add(position);
                arguments.add(ByteString.copyFromUtf8(Integer.toString(command.words.size())));
                arguments.addAll(command.words);
            }
        }
        return arguments;
    }

    private TransferFailure lost() {
        return new TransferFailure("table '" + name()
                + "' no longer follows this import, because of --finish, --detach, FOLLOW STOP, a flush, a restore,"
                + " or another import. Unless applications use the table by now, " + LiveImport.START_AGAIN);
    }
}
