package io.aitta.tools.transfer.redis;

import com.google.protobuf.ByteString;
import io.aitta.common.KeyHash;
import io.aitta.tools.transfer.redis.FollowedTable.Command;
import java.util.ArrayList;
import java.util.Base64;
import java.util.BitSet;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;
import java.util.StringJoiner;

/**
 * The keys for which the tables are a copy of one Redis primary: those of some slots, except for the outdated keys. A
 * key becomes outdated when a table cannot apply a change to it. Only {@link Snapshots} makes a coverage larger.
 *
 * <p>Invariant: each covered key is in the tables as it was on that primary at the position of the key's partition. This
 * holds whichever shard owns the key's slot, because a primary's stream has every change of its data.
 *
 * <p>A smaller coverage admits fewer commands, and stays smaller. So an import that is resumed from an earlier position
 * finds at least the outdated keys that it had found before. Not thread-safe.
 */
final class Coverage {
    /** With more outdated keys, nothing is covered. They are in the progress file, which is written 5 times a second. */
    static final int MAX_OUTDATED_KEYS = 10_000;

    /** The same limit for the total size of the outdated keys, which 1,280 keys of 8 KiB reach. */
    private static final int MAX_OUTDATED_BYTES = 10 << 20;

    record Key(int database, ByteString name) {
        int slot() {
            return KeyHash.slotOf(name.toByteArray());
        }

        /** The form in the progress file. */
        String encode() {
            return database + " " + Base64.getEncoder().encodeToString(name.toByteArray());
        }

        static Key decode(String text) {
            int space = text.indexOf(' ');
            return new Key(
                    Integer.parseInt(text, 0, space, 10),
                    ByteString.copyFrom(Base64.getDecoder().decode(text.substring(space + 1))));
        }
    }

    private final BitSet slots;

    /** Invariant: the slot of each key is in {@link #slots}. */
    private final Set<Key> outdated = new LinkedHashSet<>();

    private long outdatedBytes;

    Coverage(BitSet slots, List<Key> outdated) {
        this.slots = (BitSet) slots.clone();
        outdated.forEach(this::addOutdated);
    }

    BitSet slots() {
        return (BitSet) slots.clone();
    }

    boolean hasAllSlots() {
        return slots.nextClearBit(0) == KeyHash.SLOTS;
    }

    List<Key> outdated() {
        return new ArrayList<>(outdated);
    }

    int outdatedCount() {
        return outdated.size();
    }

    /**
     * Whether a table can apply a command, because the command uses only covered keys. If not, the keys that the command
     * changes are outdated from now on.
     */
    boolean admits(int database, Command command) {
        if (command.slot() == FollowedTable.ALL_SLOTS) {
            return true;
        }
        if (outdated.isEmpty() && slots.get(command.slot())) {
            return true;
        }
        var keys = RedisTransaction.keysOf(command.words());
        // With BY or GET, SORT reads keys that it does not name.
        boolean isCovered = slots.get(command.slot())
                && !RedisTransaction.word(command.words(), 0).equals("SORT")
                && keys.stream().noneMatch(key -> outdated.contains(new Key(database, key)));
        if (!isCovered) {
            skip(database, command);
        }
        // A command without keys is one that Aitta does not know. The table rejects it, so that it is reported.
        return isCovered || keys.isEmpty();
    }

    /** Records that a table has not applied a command. */
    void skip(int database, Command command) {
        var keys = RedisTransaction.keysOf(command.words());
        // Commands such as ZUNIONSTORE only read the keys after the first.
        boolean changesFirst = RedisTransaction.word(command.words(), 0).endsWith("STORE");
        keys.stream()
                .limit(changesFirst ? 1 : keys.size())
                .map(name -> new Key(database, name))
                .filter(key -> slots.get(key.slot()))
                .forEach(this::addOutdated);
        if (outdated.size() > MAX_OUTDATED_KEYS || outdatedBytes > MAX_OUTDATED_BYTES) {
            remove(slots());
        }
    }

    private void addOutdated(Key key) {
        if (outdated.add(key)) {
            outdatedBytes += key.name().size();
        }
    }

    void remove(BitSet removed) {
        slots.andNot(removed);
        outdated.removeIf(key -> removed.get(key.slot()));
        outdatedBytes = outdated.stream().mapToLong(key -> key.name().size()).sum();
    }

    /** Records that the outdated keys, and the keys of further slots, have been loaded from a snapshot. */
    void loaded(BitSet added) {
        slots.or(added);
        outdated.clear();
        outdatedBytes = 0;
    }

    // ---- sets of slots ------------------------------------------------------------------------------------------

    static BitSet allSlots() {
        var all = new BitSet(KeyHash.SLOTS);
        all.set(0, KeyHash.SLOTS);
        return all;
    }

    static BitSet without(BitSet slots, BitSet removed) {
        var rest = (BitSet) slots.clone();
        rest.andNot(removed);
        return rest;
    }

    /** Parses the notation of CLUSTER NODES, such as "0-5460 8000". */
    static BitSet parse(String ranges) {
        var slots = new BitSet();
        for (String range : ranges.isEmpty() ? new String[0] : ranges.split(" ")) {
            String[] ends = range.split("-");
            slots.set(Integer.parseInt(ends[0]), Integer.parseInt(ends[ends.length - 1]) + 1);
        }
        return slots;
    }

    static String format(BitSet slots) {
        var ranges = new StringJoiner(" ");
        for (int first = slots.nextSetBit(0); first >= 0; ) {
            int end = slots.nextClearBit(first);
            ranges.add(first + "-" + (end - 1));
            first = slots.nextSetBit(end);
        }
        return ranges.toString();
    }
}
