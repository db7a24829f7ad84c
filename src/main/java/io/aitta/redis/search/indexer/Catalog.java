package io.aitta.redis.search.indexer;

import com.google.protobuf.ByteString;
import io.aitta.kv.rows.IndexRows;
import io.aitta.kv.rows.IndexRows.Kind;
import io.aitta.redis.search.schema.SchemaParser;
import java.util.Collection;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.Function;

/** The indexes and aliases that the rows of a replica define at one time. Immutable, although the indexes are not. */
final class Catalog<D extends Documents> {

    /** {@code ApplyStateRecord.indexes_revision}; negative if no rows have been read. */
    final long revision;

    final PrefixMap<Index<D>> byPrefix;
    private final Map<ByteString, Index<D>> byName;
    private final Map<ByteString, ByteString> aliases;

    private Catalog(long revision, Map<ByteString, Index<D>> byName, Map<ByteString, ByteString> aliases) {
        this.revision = revision;
        this.byName = byName;
        this.aliases = aliases;
        byPrefix = prefixesOf(byName.values());
    }

    static <D extends Documents> Catalog<D> unread() {
        return new Catalog<>(-1, Map.of(), Map.of());
    }

    static <D extends Documents> PrefixMap<Index<D>> prefixesOf(Collection<Index<D>> indexes) {
        return new PrefixMap<>(indexes, index -> index.definition().schema().prefixes());
    }

    /** The catalog of a view. It keeps the indexes of this catalog whose definitions have not changed. */
    Catalog<D> reload(ReplicaView view, Function<Definition, Index<D>> create) {
        var indexes = new LinkedHashMap<ByteString, Index<D>>();
        IndexRows.forEach(view.rows(), Kind.INDEX, (name, row) -> {
            var index = byName.get(name);
            if (index == null || index.definition().id() != row.getId()) {
                index = create.apply(new Definition(row.getId(), name, SchemaParser.parse(row.getArgumentsList())));
            }
            indexes.put(index.definition().name(), index);
        });
        var targets = new HashMap<ByteString, ByteString>();
        IndexRows.forEach(view.rows(), Kind.ALIAS, (alias, row) -> targets.put(alias, row.getAliasOf()));
        return new Catalog<>(view.applied().getIndexesRevision(), indexes, targets);
    }

    Optional<Index<D>> find(ByteString nameOrAlias) {
        return Optional.ofNullable(byName.get(aliases.getOrDefault(nameOrAlias, nameOrAlias)));
    }

    boolean contains(Index<D> index) {
        return byName.get(index.definition().name()) == index;
    }

    Collection<Index<D>> all() {
        return byName.values();
    }

    List<Index<D>> missingFrom(Catalog<D> other) {
        return all().stream().filter(index -> !other.contains(index)).toList();
    }
}
