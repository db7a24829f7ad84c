package io.aitta.redis.commands.scripts;

import com.google.protobuf.ByteString;
import io.aitta.redis.commands.Arguments;
import io.aitta.redis.commands.Glob;
import io.aitta.redis.commands.Keys;
import io.aitta.redis.commands.ReservedChannels;
import io.aitta.redis.commands.ScanOptions;
import io.aitta.redis.commands.collections.SortCommand;
import java.util.Map;

/**
 * Decides which keys a caller must be allowed to use for a command. The Redis port, gRPC and scripts all ask this class. The
 * result depends only on the arguments, so a denial says nothing about the data.
 *
 * <p>A command that declares no keys needs the whole table, unless it is listed here. So does a command that is added later.
 */
public final class KeyAccess {
    /** The permissions of a caller in one table. */
    @FunctionalInterface
    public interface Grants {
        /** Throws unless the caller may use all keys that begin with a prefix. The empty prefix stands for the whole table. */
        void require(boolean writes, ByteString prefix);
    }

    /** The writes that change only one of their keys, by the position of that key. They only read their other keys. */
    private static final Map<String, Integer> DESTINATIONS = Map.of(
            "bitop", 2,
            "copy", 2,
            "geosearchstore", 1,
            "sdiffstore", 1,
            "sinterstore", 1,
            "sunionstore", 1,
            "zdiffstore", 1,
            "zinterstore", 1,
            "zrangestore", 1,
            "zunionstore", 1);

    private KeyAccess() {}

    /**
     * @param name the command's name, in lower case
     * @param writes whether the command needs the permission to write
     * @param call has a valid number of arguments
     */
    public static void require(String name, boolean writes, Keys keys, Arguments call, Grants grants) {
        switch (name) {
            case "publish", "spublish" ->
                grants.require(true, ReservedChannels.subjectOf(call.bytes(1), call.bytes(2)));
            case "keys" -> grants.require(false, new Glob(call.bytes(1).toByteArray()).literalPrefix());
            case "scan" ->
                grants.require(
                        false,
                        ScanOptions.read(call, 2, false)
                                .pattern()
                                .orElse(Glob.ALL)
                                .literalPrefix());
            // Its key only selects a partition, in which it runs any commands.
            case "replay" -> grants.require(true, ByteString.EMPTY);
            case "time" -> {}
            default -> requireDeclared(name, writes, keys, call, grants);
        }
    }

    private static void requireDeclared(String name, boolean writes, Keys keys, Arguments call, Grants grants) {
        if (keys == Keys.NONE || keys == Keys.TABLE) {
            grants.require(writes, ByteString.EMPTY);
            return;
        }
        Integer destination = DESTINATIONS.get(name);
        for (int position : keys.positions(call)) {
            grants.require(writes && (destination == null || destination == position), call.bytes(position));
        }
        if (name.startsWith("sort")) {
            SortCommand.prefixesOfPatterns(call).forEach(prefix -> grants.require(false, prefix));
        }
    }
}
