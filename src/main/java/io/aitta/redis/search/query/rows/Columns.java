package io.aitta.redis.search.query.rows;

import com.google.protobuf.ByteString;
import io.aitta.redis.commands.RedisException;
import io.aitta.redis.search.schema.Schema;
import io.aitta.redis.search.schema.SchemaField.Type;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.function.BiConsumer;

/** The properties that rows have at one point of a pipeline. They change while the pipeline is built, step by step. */
public final class Columns {

    public static final String KEY = "__key";

    private final Schema schema;
    private final Documents documents;
    private final Map<String, Column> byName = new LinkedHashMap<>();
    private boolean areGroups;
    private boolean showsAllFields;
    private int slots;

    public Columns(Schema schema, Documents documents) {
        this.schema = schema;
        this.documents = documents;
    }

    public void put(String name, Column column) {
        byName.put(name, column);
    }

    public boolean has(String name) {
        return byName.containsKey(name);
    }

    /** LOAD: adds a field of the documents. */
    public void load(String source, String name) {
        requireDocuments();
        var field = schema.field(source).filter(known -> known.type() == Type.NUMERIC);
        Column column = source.equals(KEY)
                ? row -> Value.of(row.hit().key())
                : field.filter(known -> !schema.isJson())
                        .map(documents::indexed)
                        .orElseGet(() -> documents.column(source, false));
        put(name, column);
    }

    /** LOAD *. */
    public void loadAll() {
        requireDocuments();
        showsAllFields = true;
    }

    private void requireDocuments() {
        if (areGroups) {
            throw new RedisException("LOAD cannot be applied after projectors or reducers");
        }
    }

    /** Looks up a property. As in Redis, a field of the schema that a step uses becomes part of the reply. */
    public Optional<Column> find(String name) {
        if (!has(name) && !areGroups) {
            var field = schema.field(name);
            if (showsAllFields && !schema.isJson() && !name.equals(KEY)) {
                boolean isNumeric = field.isPresent() && field.get().type() == Type.NUMERIC;
                return Optional.of(isNumeric ? documents.indexed(field.get()) : documents.column(name, false));
            } else if (field.isPresent()) {
                put(name, documents.indexed(field.get()));
            } else if (name.equals(KEY)) {
                load(KEY, KEY);
            }
        }
        return Optional.ofNullable(byName.get(name));
    }

    /** Adds a property that a stage computes, and returns the slot in which rows hold it. */
    int addComputed(String name) {
        int slot = slots++;
        put(name, row -> row.get(slot));
        return slot;
    }

    /** Removes the property {@code source}, and has the reply show its values for the property {@code name}. */
    void showInstead(String name, String source) {
        put(
                name,
                new Column.Shown(
                        Objects.requireNonNull(byName.get(name)), Objects.requireNonNull(byName.remove(source))));
    }

    /** From here on rows are groups, which have no properties yet. */
    void startGroups() {
        byName.clear();
        areGroups = true;
        showsAllFields = false;
        slots = 0;
    }

    /** Visits the properties that the reply shows for a row. */
    public void forEachShown(Row row, BiConsumer<ByteString, Value> visitor) {
        var shown = new HashSet<ByteString>();
        byName.forEach((name, column) -> {
            var value = column.shown(row);
            if (value != null) {
                var bytes = ByteString.copyFromUtf8(name);
                shown.add(bytes);
                visitor.accept(bytes, value);
            }
        });
        if (showsAllFields) {
            documents.forEachField(row, (name, value) -> {
                if (!shown.contains(name)) {
                    visitor.accept(name, value);
                }
            });
        }
    }
}
