package io.aitta.redis.json;

import static io.aitta.proto.v1.ValueType.VALUE_TYPE_JSON;

import com.google.protobuf.ByteString;
import io.aitta.kv.rows.ValueTypes;
import io.aitta.kv.space.KeySpace;
import io.aitta.kv.space.KeyspaceEvent;
import io.aitta.kv.types.Elements;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/** The JSON document at a key, for the duration of one command. {@link Pieces} describes its rows. */
public final class JsonDocument {
    private final KeySpace keys;
    private final Elements rows;
    private final JsonBudget budget;

    /** The stored pieces by their names; null until they are needed. */
    private @Nullable Map<ByteString, ByteString> stored;

    public JsonDocument(Elements rows, JsonBudget budget) {
        this.budget = budget;
        this.keys = rows.keySpace();
        this.rows = rows;
    }

    /** The document at a key; empty if the key is missing, has expired or holds another type. */
    public static Optional<JsonDocument> at(KeySpace keys, ByteString key, JsonBudget budget) {
        return keys.get(key)
                .filter(header -> ValueTypes.of(header) == VALUE_TYPE_JSON)
                .map(header -> new JsonDocument(Elements.of(keys, key, header), budget));
    }

    public boolean exists() {
        return rows.size() > 0;
    }

    /** The canonical text. The document must exist. */
    public ByteString text() {
        return Pieces.join(rows.metadata(), stored())
                .orElseThrow(() -> keys.rows().corrupt("the pieces of a JSON document do not match its header"));
    }

    /** Reads the document, which must exist. Work on the result is charged to this document's budget. */
    public JsonValue root() {
        return JsonValue.ofCanonical(text(), budget);
    }

    private Map<ByteString, ByteString> stored() {
        if (stored == null) {
            var pieces = new LinkedHashMap<ByteString, ByteString>();
            if (exists()) {
                budget.hold(Pieces.length(rows.metadata()));
            }
            if (rows.size() == 1) {
                // One lookup is cheaper than a seek.
                var name = Pieces.names(rows.metadata()).get(0);
                rows.get(name).ifPresent(piece -> pieces.put(name, piece));
            } else if (exists()) {
                rows.visit((name, piece) -> pieces.put(name, piece) == null && pieces.size() < rows.size());
            }
            stored = pieces;
        }
        return stored;
    }

    /**
     * Replaces the text, and logs the pieces that the document did not have before. The key keeps its expiry time, and
     * gets a new version even if the text is the same. Call it once.
     *
     * @param text canonical text
     */
    public void save(ByteString text, KeyspaceEvent event) {
        var pieces = Pieces.cut(text);
        var old = stored();
        var nameOf = new HashMap<ByteString, ByteString>();
        var kept = new HashSet<ByteString>();
        // A single piece is always logged, so that an export finds the whole document in the change.
        if (pieces.size() > 1) {
            old.forEach((name, piece) -> {
                keys.checkTime();
                nameOf.put(piece, name);
            });
            for (var piece : pieces) {
                keys.checkTime();
                Optional.ofNullable(nameOf.get(piece)).ifPresent(kept::add);
            }
        }
        var names = new ArrayList<ByteString>(pieces.size());
        int unused = 0;
        for (var piece : pieces) {
            keys.checkTime();
            var name = nameOf.get(piece);
            if (name == null) {
                // The lowest free name overwrites a piece that is no longer needed, which saves a tombstone.
                do {
                    name = Pieces.name(unused++);
                } while (!kept.add(name));
                nameOf.put(piece, name);
                if (old.containsKey(name)) {
                    rows.update(name, piece);
                } else {
                    rows.insert(name, piece);
                }
            }
            names.add(name);
        }
        old.keySet().stream().filter(name -> !kept.contains(name)).forEach(rows::remove);
        rows.setMetadata(Pieces.metadata(text.size(), names));
        rows.touch();
        rows.save(event);
    }
}
