package io.aitta.redis.search.schema;

import static io.aitta.redis.commands.DataCommand.Access.ADMIN;
import static io.aitta.redis.commands.DataCommand.Access.GROW;
import static io.aitta.redis.commands.DataCommand.Access.READ;
import static io.aitta.redis.commands.DataCommand.Access.SHRINK;

import com.google.protobuf.ByteString;
import io.aitta.common.KeyHash;
import io.aitta.common.SlotRange;
import io.aitta.kv.rows.IndexRows;
import io.aitta.kv.rows.IndexRows.Kind;
import io.aitta.kv.rows.RowReader;
import io.aitta.kv.space.KeySpace;
import io.aitta.proto.record.v1.IndexChange;
import io.aitta.proto.record.v1.StoredIndex;
import io.aitta.proto.v1.RedisReply;
import io.aitta.redis.commands.Arguments;
import io.aitta.redis.commands.DataCommand;
import io.aitta.redis.commands.DataCommand.Action;
import io.aitta.redis.commands.Invocation;
import io.aitta.redis.commands.Keys;
import io.aitta.redis.commands.RedisException;
import io.aitta.redis.commands.Registry;
import io.aitta.redis.commands.Replies;
import io.aitta.redis.search.schema.DocumentDeletion.Position;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.function.Consumer;

/**
 * The commands that change or list the definitions of search indexes. They only write {@link IndexRows}: each replica
 * notices the change in its log, and builds or deletes its own copy of the index.
 */
public final class IndexCommands {

    public static final String ONE_PARTITION =
            "ERR search indexes need a table with one partition, and this table is split or about to be;"
                    + " create another with 'aitta table create NAME --manual-splits', or use 'aitta table merge'";

    /** Each replica keeps all names and definitions on its heap. */
    private static final int MAX_NAME_BYTES = 1 << 10;

    private static final int MAX_DEFINITION_BYTES = 256 << 10;

    /**
     * For all indexes and aliases of a table. Without a limit, definitions could fill the heap, and do so again after
     * every restart. Parsed, they usually take ten times their size, and at worst about fifty times.
     */
    private static final int MAX_TABLE_BYTES = 4 << 20;

    /** What an index or alias counts toward {@link #MAX_TABLE_BYTES}, besides its words. */
    private static final int ROW_BYTES = 256;

    private IndexCommands() {}

    public static void register(Registry registry) {
        add(registry, "ft.create", -2, GROW, IndexCommands::create);
        add(registry, "ft.alter", -5, GROW, IndexCommands::alter);
        add(registry, "ft.dropindex", -2, SHRINK, IndexCommands::drop);
        add(registry, "ft.drop", -2, SHRINK, IndexCommands::drop);
        add(registry, "ft._dropstep", -2, SHRINK, IndexCommands::dropStep);
        add(registry, "ft.aliasadd", 3, GROW, call -> setAlias(call, false));
        add(registry, "ft.aliasupdate", 3, GROW, call -> setAlias(call, true));
        add(registry, "ft.aliasdel", 2, SHRINK, IndexCommands::deleteAlias);
        add(registry, "ft._list", 1, READ, IndexCommands::list);
        add(registry, "ft._definitions", 1, READ, IndexCommands::definitions);
        add(registry, "ft._seal", -1, ADMIN, IndexCommands::seal);
    }

    private static void add(
            Registry registry, String name, int arity, DataCommand.Access access, DataCommand.Definition definition) {
        registry.add(name, arity, access, Keys.NONE, call -> {
            if (call.isNested()) {
                throw notNested(call);
            }
            return definition.prepare(call);
        });
    }

    /** The error for an FT command in a transaction or script. It aborts the whole request. */
    public static RedisException notNested(Arguments call) {
        return RedisException.limit(call.word(0) + " can be part of no transaction or script; send it by itself");
    }

    private static Action create(Invocation call) {
        var name = name(call, 1);
        var arguments = checked(call.from(2));
        return keys -> {
            if (!keys.slots().equals(SlotRange.ALL) || isSealed(keys)) {
                throw new RedisException(ONE_PARTITION);
            } else if (resolve(keys, name).isPresent()) {
                throw new RedisException("Index already exists");
            }
            define(keys, name, arguments);
            return Replies.OK;
        };
    }

    private static Action alter(Invocation call) {
        if (call.word(2).equals("SKIPINITIALSCAN")) {
            throw Words.unsupported("SKIPINITIALSCAN", "an index always covers the existing keys");
        } else if (!call.word(2).equals("SCHEMA")) {
            throw new RedisException("ALTER must be followed by SCHEMA");
        } else if (!call.word(3).equals("ADD")) {
            throw new RedisException("Unknown action passed to ALTER SCHEMA");
        }
        return keys -> {
            var name = require(keys, call.bytes(1));
            var old = stored(keys, name).getArgumentsList();
            var arguments = new ArrayList<>(old);
            arguments.addAll(call.from(4));
            var fields = SchemaParser.parse(old).fields();
            // A new field with the name of an option, such as SORTABLE, would be read as part of the last old field.
            if (!SchemaParser.parse(arguments)
                    .fields()
                    .subList(0, fields.size())
                    .equals(fields)) {
                throw new RedisException("Invalid field type for field `" + call.text(4) + "`");
            }
            define(keys, name, checked(arguments));
            return Replies.OK;
        };
    }

    private static void define(KeySpace keys, ByteString name, List<ByteString> arguments) {
        define(keys, Kind.INDEX, name, StoredIndex.newBuilder().addAllArguments(arguments));
    }

    private static void define(KeySpace keys, Kind kind, ByteString name, StoredIndex.Builder value) {
        if (addToTotal(keys, sizeOf(kind, name, value.build()) - storedSize(keys, kind, name)) > MAX_TABLE_BYTES) {
            throw RedisException.limit("the definitions of the table's indexes and aliases would exceed "
                    + (MAX_TABLE_BYTES >> 20) + " MiB; drop unused indexes, or let one index serve several prefixes");
        }
        write(keys, kind.row(name), value);
    }

    /**
     * Returns the new total size of the definitions, and stores it unless it exceeds the limit. Must be called before
     * their rows change. Without the stored total, creating n indexes would read n squared rows.
     */
    private static long addToTotal(KeySpace keys, long bytes) {
        long[] total = {bytes};
        IndexRows.get(keys.rows(), IndexRows.TOTAL)
                .ifPresentOrElse(
                        row -> total[0] += row.getTotalBytes(),
                        () -> forEachDefinition(keys.rows(), command -> total[0] += ROW_BYTES + bytesOf(command)));
        if (total[0] == 0) {
            delete(keys, IndexRows.TOTAL);
        } else if (total[0] <= MAX_TABLE_BYTES) {
            write(keys, IndexRows.TOTAL, StoredIndex.newBuilder().setTotalBytes(total[0]));
        }
        return total[0];
    }

    /** 0 if there is no such index or alias. */
    private static long storedSize(KeySpace keys, Kind kind, ByteString name) {
        return IndexRows.get(keys.rows(), kind.row(name))
                .map(row -> sizeOf(kind, name, row))
                .orElse(0L);
    }

    private static long sizeOf(Kind kind, ByteString name, StoredIndex row) {
        return ROW_BYTES + bytesOf(command(kind, name, row));
    }

    private static long bytesOf(List<ByteString> words) {
        long bytes = 0;
        for (var word : words) {
            bytes += word.size() + 2;
        }
        return bytes;
    }

    /** Whether a call of FT.DROPINDEX or FT.DROP asks to delete the documents too. */
    public static boolean deletesDocuments(Arguments call) {
        return call.word(0).equals("FT.DROP") ? !hasOption(call, "KEEPDOCS") : hasOption(call, "DD");
    }

    private static boolean hasOption(Arguments call, String option) {
        if (call.size() > 3) {
            throw call.wrongArity();
        }
        // Clients of the old FT.DROP send an empty argument instead of leaving the option out.
        boolean isGiven = call.size() == 3 && !call.bytes(2).isEmpty();
        if (isGiven && !call.word(2).equals(option)) {
            throw new RedisException("Unknown argument");
        }
        return isGiven;
    }

    private static Action drop(Invocation call) {
        boolean deletesDocuments = deletesDocuments(call);
        return keys -> {
            var name = require(keys, call.bytes(1));
            if (deletesDocuments) {
                new DocumentDeletion(keys, SchemaParser.parse(stored(keys, name).getArgumentsList()), false)
                        .run(Position.START);
            }
            return dropDefinition(keys, name);
        };
    }

    /**
     * Aitta's own {@code FT._DROPSTEP index [id bucket key]}: as much of FT.DROPINDEX DD as fits into one write. The reply
     * has the arguments of the next step, or is OK. The primary keeps no state between steps, so any primary can run the
     * next one. The last step drops the index, so a client can repeat a drop that was interrupted.
     */
    private static Action dropStep(Invocation call) {
        boolean isFirst = call.size() == 2;
        if (!isFirst && (call.size() != 5 || call.integer(3) < 0 || call.integer(3) >= KeyHash.BUCKETS)) {
            throw RedisException.syntax();
        }
        var start = isFirst ? Position.START : new Position((int) call.integer(3), call.bytes(4));
        return keys -> {
            var name = require(keys, call.bytes(1));
            var index = stored(keys, name);
            if (!isFirst && index.getId() != call.integer(2)) {
                throw new RedisException(
                        "ERR the index was altered or replaced while its documents were being deleted, and was not dropped");
            }
            var next = new DocumentDeletion(keys, SchemaParser.parse(index.getArgumentsList()), true).run(start);
            return next.isEnd()
                    ? dropDefinition(keys, name)
                    : Replies.array(
                            Replies.bulk(name),
                            Replies.bulk(Long.toString(index.getId())),
                            Replies.bulk(Integer.toString(next.bucket())),
                            Replies.bulk(next.from()));
        };
    }

    private static RedisReply dropDefinition(KeySpace keys, ByteString name) {
        var rows = new ArrayList<ByteString>();
        long[] bytes = {storedSize(keys, Kind.INDEX, name)};
        IndexRows.forEach(keys.rows(), Kind.ALIAS, (alias, row) -> {
            if (row.getAliasOf().equals(name)) {
                rows.add(Kind.ALIAS.row(alias));
                bytes[0] += sizeOf(Kind.ALIAS, alias, row);
            }
        });

        addToTotal(keys, -bytes[0]);
        rows.forEach(row -> delete(keys, row));
        keys.changeIndex(IndexChange.newBuilder()
                .setRow(Kind.INDEX.row(name))
                .setLeavesNone(!IndexRows.hasOtherIndex(keys.rows(), name))
                .build());
        return Replies.OK;
    }

    private static Action setAlias(Invocation call, boolean replaces) {
        var alias = name(call, 1);
        return keys -> {
            var index = call.bytes(2);
            if (IndexRows.get(keys.rows(), Kind.INDEX.row(index)).isEmpty()) {
                throw new RedisException("Unknown index name (or name is an alias itself)");
            } else if (IndexRows.get(keys.rows(), Kind.INDEX.row(alias)).isPresent()) {
                throw new RedisException("Alias conflicts with an existing index name");
            } else if (!replaces && resolve(keys, alias).isPresent()) {
                throw new RedisException("Alias already exists");
            }
            define(keys, Kind.ALIAS, alias, StoredIndex.newBuilder().setAliasOf(index));
            return Replies.OK;
        };
    }

    private static Action deleteAlias(Invocation call) {
        return keys -> {
            var row = Kind.ALIAS.row(call.bytes(1));
            if (IndexRows.get(keys.rows(), row).isEmpty()) {
                throw new RedisException("Alias does not exist");
            }
            addToTotal(keys, -storedSize(keys, Kind.ALIAS, call.bytes(1)));
            delete(keys, row);
            return Replies.OK;
        };
    }

    private static Action list(Invocation call) {
        return keys -> {
            var names = Replies.set();
            IndexRows.forEach(
                    keys.rows(), Kind.INDEX, (name, row) -> names.addElements(call.holdReply(Replies.bulk(name))));
            return names.build();
        };
    }

    /** Aitta's own FT._DEFINITIONS: the commands that create all indexes and aliases again, each as an array. */
    private static Action definitions(Invocation call) {
        return keys -> {
            var commands = Replies.array();
            forEachDefinition(keys.rows(), command -> commands.addElements(call.holdReply(Replies.bulks(command))));
            return commands.build();
        };
    }

    /** Visits the commands of FT._DEFINITIONS. */
    public static void forEachDefinition(RowReader rows, Consumer<List<ByteString>> visitor) {
        for (var kind : Kind.values()) {
            IndexRows.forEach(rows, kind, (name, row) -> visitor.accept(command(kind, name, row)));
        }
    }

    private static List<ByteString> command(Kind kind, ByteString name, StoredIndex row) {
        var words = new ArrayList<>(
                List.of(ByteString.copyFromUtf8(kind == Kind.INDEX ? "FT.CREATE" : "FT.ALIASADD"), name));
        words.addAll(kind == Kind.INDEX ? row.getArgumentsList() : List.of(row.getAliasOf()));
        return words;
    }

    /**
     * Aitta's own FT._SEAL [epoch], which precedes a table's first split. The reply is the number of indexes. If it is 0, the
     * partition rejects FT.CREATE from now on. So the order of the log decides a race between an index and a split.
     *
     * <p>The split may never begin, for example because it is cancelled. So the seal ends if the topology reaches the epoch of the
     * split, and still has one partition. A seal without an epoch, from before cluster version 6, never ends.
     */
    private static Action seal(Invocation call) {
        if (call.size() > 2) {
            throw RedisException.syntax();
        }
        var splitEpoch = call.size() == 2 ? Optional.of(call.integer(1)) : Optional.<Long>empty();
        return keys -> {
            int[] indexes = {0};
            IndexRows.forEach(keys.rows(), Kind.INDEX, (name, row) -> indexes[0]++);
            if (indexes[0] == 0) {
                var seal = StoredIndex.newBuilder();
                // The late seal of a former orchestrator must not shorten that of the present one.
                long stored = IndexRows.get(keys.rows(), IndexRows.SEAL)
                        .flatMap(IndexCommands::splitEpochOf)
                        .orElse(0L);
                splitEpoch.ifPresent(
                        epoch -> seal.addArguments(ByteString.copyFromUtf8(Long.toString(Math.max(epoch, stored)))));
                write(keys, IndexRows.SEAL, seal);
            }
            return Replies.integer(indexes[0]);
        };
    }

    private static boolean isSealed(KeySpace keys) {
        return IndexRows.get(keys.rows(), IndexRows.SEAL)
                .filter(seal ->
                        splitEpochOf(seal).filter(keys::isFirstSplitWithdrawn).isEmpty())
                .isPresent();
    }

    private static Optional<Long> splitEpochOf(StoredIndex seal) {
        return seal.getArgumentsList().stream().findFirst().map(epoch -> Long.parseLong(epoch.toStringUtf8()));
    }

    /** The name of the index that has this name or alias. */
    private static Optional<ByteString> resolve(KeySpace keys, ByteString name) {
        return IndexRows.get(keys.rows(), Kind.INDEX.row(name)).isPresent()
                ? Optional.of(name)
                : IndexRows.get(keys.rows(), Kind.ALIAS.row(name)).map(StoredIndex::getAliasOf);
    }

    private static ByteString require(KeySpace keys, ByteString name) {
        return resolve(keys, name).orElseThrow(() -> new RedisException("Unknown Index name"));
    }

    private static StoredIndex stored(KeySpace keys, ByteString name) {
        return IndexRows.get(keys.rows(), Kind.INDEX.row(name)).orElseThrow();
    }

    private static void write(KeySpace keys, ByteString row, StoredIndex.Builder value) {
        keys.changeIndex(IndexChange.newBuilder()
                .setRow(row)
                .setValue(value.setId(keys.version()))
                .build());
    }

    private static void delete(KeySpace keys, ByteString row) {
        keys.changeIndex(IndexChange.newBuilder().setRow(row).build());
    }

    private static ByteString name(Invocation call, int position) {
        if (call.bytes(position).size() > MAX_NAME_BYTES) {
            throw RedisException.tooLarge("name of an index", MAX_NAME_BYTES);
        }
        return call.bytes(position);
    }

    private static List<ByteString> checked(List<ByteString> arguments) {
        if (bytesOf(arguments) > MAX_DEFINITION_BYTES) {
            throw RedisException.tooLarge("definition of an index", MAX_DEFINITION_BYTES);
        }
        JsonFields.checkPaths(SchemaParser.parse(arguments));
        return arguments;
    }
}
