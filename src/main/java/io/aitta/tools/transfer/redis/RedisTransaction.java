package io.aitta.tools.transfer.redis;

import com.google.common.base.Ascii;
import com.google.protobuf.ByteString;
import io.aitta.kv.types.Element;
import io.aitta.redis.DataCommands;
import io.aitta.redis.rdb.RdbFile;
import java.io.IOException;
import java.util.ArrayList;
import java.util.BitSet;
import java.util.List;
import java.util.Locale;
import java.util.Set;
import java.util.SortedMap;
import java.util.TreeMap;

/**
 * What Redis has done atomically, as read from its replication stream: a command, a MULTI or a script. Redis replicates
 * deterministic effects with absolute times, so commands are passed on unchanged, whatever their data type. The main
 * exceptions are the commands that control the replication stream itself, and those that affect several databases.
 */
final class RedisTransaction {
    /** A command that would change a followed database, and that no table can apply. */
    record Unsupported(int database, ByteString key, String problem) {}

    /**
     * The commands that Redis itself sends when keys or hash fields expire. They are no proof that a client is writing.
     */
    private static final Set<String> DELETIONS = Set.of("DEL", "UNLINK", "HDEL");

    /** A payload of FUNCTION DUMP without functions has only a version and a checksum. */
    private static final int EMPTY_DUMP_BYTES = 10;

    private final RedisAddress address;
    private final Set<Integer> followed;
    private final SortedMap<Integer, List<List<ByteString>>> commands = new TreeMap<>();
    private final List<Unsupported> unsupported = new ArrayList<>(0);
    private final BitSet flushedSlots = new BitSet(0);
    private int database;
    private boolean isOpen;
    private boolean isFromWriter;

    private RedisTransaction(RedisAddress address, Set<Integer> followed, int database) {
        this.address = address;
        this.followed = followed;
        this.database = database;
    }

    /**
     * @param followed the databases that have had keys so far
     * @param database the database that is selected before this transaction
     */
    static RedisTransaction read(ReplicationLink link, RedisAddress address, Set<Integer> followed, int database)
            throws IOException {
        var transaction = new RedisTransaction(address, followed, database);
        do {
            transaction.add(link.readCommand());
        } while (transaction.isOpen);
        return transaction;
    }

    /** The commands to apply, by database. Databases that the address excludes are left out. */
    SortedMap<Integer, List<List<ByteString>>> commands() {
        return commands;
    }

    List<Unsupported> unsupported() {
        return unsupported;
    }

    /** The slots whose keys a node of a Redis Cluster has deleted without naming the keys. */
    BitSet flushedSlots() {
        return flushedSlots;
    }

    /** The database that is selected after this transaction. */
    int database() {
        return database;
    }

    /** Whether this transaction proves that a client is still writing: it has a command other than a deletion. */
    boolean isFromWriter() {
        return isFromWriter;
    }

    private void add(List<ByteString> command) {
        switch (word(command, 0)) {
            case "MULTI" -> isOpen = true;
            case "EXEC" -> isOpen = false;
            case "SELECT" -> database = number(command, 1);
            // PFDEBUG changes only how a HyperLogLog is encoded.
            case "PING", "REPLCONF", "PUBLISH", "SPUBLISH", "SCRIPT", "PFDEBUG" -> {}
            case "FUNCTION" -> addFunction(command);
            case "CLUSTER" -> {
                if (word(command, 1).equals("FLUSHSLOT")) {
                    flushedSlots.set(number(command, 2));
                }
            }
            case "TRIMSLOTS" -> addFlushedRanges(command, 3);
            case "SFLUSH" -> addFlushedRanges(command, 1);
            case "RESTORE-ASKING" ->
                add(
                        database,
                        Element.of("RESTORE")
                                .and(command.subList(1, command.size()))
                                .items());
            case "FLUSHALL" -> {
                followed.forEach(each -> add(each, command));
                List.copyOf(commands.keySet()).stream()
                        .filter(each -> !followed.contains(each))
                        .forEach(each -> add(each, command));
            }
            case "SWAPDB" -> addBetween(number(command, 1), number(command, 2), command);
            case "MOVE" -> addBetween(database, number(command, 2), command);
            case "COPY" -> addCopy(command);
            case "XADD", "XTRIM" -> add(database, withoutLimit(command));
            default -> add(database, command);
        }
    }

    private void add(int to, List<ByteString> command) {
        if (address.includes(to)) {
            commands.computeIfAbsent(to, first -> new ArrayList<>()).add(command);
            isFromWriter |= !DELETIONS.contains(word(command, 0));
        }
    }

    /** @param from the position of the first pair of a first and a last slot. One option may follow the pairs */
    private void addFlushedRanges(List<ByteString> command, int from) {
        for (int i = from; i + 1 < command.size(); i += 2) {
            flushedSlots.set(number(command, i), number(command, i + 1) + 1);
        }
    }

    /**
     * Aitta has no functions, so deleting them changes nothing. Neither does restoring none, as the target of an atomic
     * slot migration does.
     */
    private void addFunction(List<ByteString> command) {
        boolean restoresNone =
                word(command, 1).equals("RESTORE") && command.get(2).size() <= EMPTY_DUMP_BYTES;
        if (!restoresNone && !Set.of("DELETE", "FLUSH").contains(word(command, 1))) {
            unsupported.add(new Unsupported(
                    database, ByteString.EMPTY, "FUNCTION " + word(command, 1) + ": " + RdbFile.NO_FUNCTIONS));
        }
    }

    private void addBetween(int one, int other, List<ByteString> command) {
        if (address.includes(one) || address.includes(other)) {
            unsupported.add(
                    new Unsupported(one, command.get(1), word(command, 0) + " is not supported between databases"));
        }
    }

    /**
     * Adds {@code COPY source destination [DB number] [REPLACE]}. Redis replicates a COPY only if it has succeeded, so
     * it is safe to always add REPLACE.
     */
    private void addCopy(List<ByteString> command) {
        int to = database;
        for (int i = 3; i < command.size(); i++) {
            to = word(command, i).equals("DB") ? number(command, ++i) : to;
        }
        if (to == database) {
            add(to, List.of(command.get(0), command.get(1), command.get(2), ByteString.copyFromUtf8("REPLACE")));
        } else if (address.includes(to)) {
            addBetween(database, to, command);
        }
    }

    /**
     * Removes the LIMIT option from XADD or XTRIM. Redis replicates an approximate trim as an exact one, but keeps its
     * LIMIT. That combination is only accepted by Redis's replicas, which ignore the limit.
     */
    private static List<ByteString> withoutLimit(List<ByteString> command) {
        for (int i = 2; i < command.size(); i++) {
            switch (word(command, i)) {
                case "MAXLEN", "MINID" -> i += word(command, i + 1).equals("=") ? 2 : 1;
                case "NOMKSTREAM", "KEEPREF", "DELREF", "ACKED" -> {}
                case "IDMPAUTO" -> i += 1;
                case "IDMP" -> i += 2;
                case "LIMIT" -> {
                    var exact = new ArrayList<>(command);
                    exact.subList(i, i + 2).clear();
                    return exact;
                }
                default -> {
                    return command;
                }
            }
        }
        return command;
    }

    /** The keys among the arguments of a command; none if Aitta does not know the command. */
    static List<ByteString> keysOf(List<ByteString> command) {
        if (command.isEmpty()) {
            return List.of();
        }
        return DataCommands.find(word(command, 0).toLowerCase(Locale.ROOT))
                .map(known -> known.keysOf(known.with(command.subList(1, command.size()))))
                .orElse(List.of());
    }

    static String word(List<ByteString> command, int position) {
        return Ascii.toUpperCase(command.get(position).toStringUtf8());
    }

    private static int number(List<ByteString> command, int position) {
        return Integer.parseInt(word(command, position));
    }
}
