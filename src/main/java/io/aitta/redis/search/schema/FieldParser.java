package io.aitta.redis.search.schema;

import io.aitta.redis.commands.RedisException;
import io.aitta.redis.search.schema.Schema.KeyType;
import io.aitta.redis.search.schema.SchemaField.Flag;
import io.aitta.redis.search.schema.SchemaField.Type;
import io.aitta.redis.search.schema.VectorOptions.Algorithm;
import io.aitta.redis.search.schema.VectorOptions.ElementType;
import io.aitta.redis.search.schema.VectorOptions.Metric;
import java.util.EnumSet;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/** Parses one field after the keyword SCHEMA, with Redis's defaults and error texts. */
final class FieldParser {

    /** The limits of Lucene's HNSW graphs. */
    private static final int MAX_CONNECTIONS = 512;

    private static final int MAX_EF_CONSTRUCTION = 3200;

    private final Words words;
    private final Set<Flag> flags = EnumSet.noneOf(Flag.class);
    private double weight = 1;
    private char separator;

    FieldParser(Words words, KeyType keyType) {
        this.words = words;
        separator = keyType == KeyType.HASH ? ',' : SchemaField.NO_SEPARATOR;
    }

    SchemaField field(int position) {
        String identifier = words.text("SCHEMA");
        String name = words.accept("AS") ? words.text("AS") : identifier;
        Type type = type(name);
        var vector = type == Type.VECTOR ? vector() : null;
        while (option(type, name)) {
            // The first argument that is not an option begins the next field.
        }
        if (flags.contains(Flag.NOINDEX) && flags.contains(Flag.INDEXMISSING)) {
            throw new RedisException("Field cannot be defined with both `NOINDEX` and `INDEXMISSING` `" + name + "`");
        }
        return new SchemaField(position, identifier, name, type, Set.copyOf(flags), weight, separator, vector);
    }

    private Type type(String name) {
        if (!words.hasNext()) {
            throw new RedisException("Field `" + name + "` does not have a type");
        }
        for (var type : Type.values()) {
            if (words.accept(type.name())) {
                return type;
            }
        }
        throw words.accept("GEOSHAPE")
                ? Words.unsupported("GEOSHAPE", "index points with GEO")
                : new RedisException("Invalid field type for field `" + name + "`");
    }

    /** Reads the next option of the field, and returns whether there was one. */
    private boolean option(Type type, String name) {
        if (type == Type.TEXT && words.accept("WEIGHT")) {
            weight = words.number("weight", 0, Float.MAX_VALUE);
            return true;
        } else if (type == Type.TEXT && words.accept("PHONETIC")) {
            throw Words.unsupported("PHONETIC", "create the field without this option");
        } else if (type == Type.TAG && words.accept("SEPARATOR")) {
            var bytes = words.bytes("SEPARATOR");
            if (bytes.size() != 1 || bytes.byteAt(0) < 0) {
                throw new RedisException(
                        "Tag separator must be a single character. Got `" + bytes.toStringUtf8() + "`");
            }
            separator = (char) bytes.byteAt(0);
            return true;
        } else if (type == Type.VECTOR && words.peek().equals("SORTABLE")) {
            throw new RedisException("Field `" + name + "` is a vector, and cannot be SORTABLE");
        }
        for (var flag : Flag.values()) {
            if (applies(flag, type) && words.accept(flag.name())) {
                flags.add(flag);
                return true;
            }
        }
        return false;
    }

    private boolean applies(Flag flag, Type type) {
        return switch (flag) {
            case INDEXMISSING -> true;
            case SORTABLE, NOINDEX -> type != Type.VECTOR;
            case UNF -> flags.contains(Flag.SORTABLE);
            case CASESENSITIVE -> type == Type.TAG;
            case NOSTEM -> type == Type.TEXT;
            case WITHSUFFIXTRIE, INDEXEMPTY -> type == Type.TAG || type == Type.TEXT;
        };
    }

    private VectorOptions vector() {
        var algorithm = words.choice("vector similarity algorithm", Algorithm.class);
        var options = new Words(words.counted("vector similarity number of parameters"));
        if (options.remaining() % 2 != 0) {
            throw new RedisException("Bad number of arguments for vector similarity index: got " + options.remaining()
                    + " but expected even number (as algorithm parameters should be submitted as named arguments)");
        }
        ElementType elementType = null;
        Integer dimensions = null;
        Metric metric = null;
        int maxConnections = 16;
        int efConstruction = 200;
        int efRuntime = 10;
        double epsilon = 0.01;
        while (options.hasNext()) {
            String option = options.keyword("VECTOR");
            String what = "vector similarity " + algorithm + " index `" + option + "`";
            switch (option) {
                case "TYPE" -> elementType = options.choice(what, ElementType.class);
                case "DIM" -> dimensions = options.integer(what, 1, VectorOptions.MAX_DIMENSIONS);
                case "DISTANCE_METRIC" -> metric = options.choice(what, Metric.class);
                // Hints for Redis's allocator.
                case "INITIAL_CAP", "BLOCK_SIZE" -> options.integer(what, 0, Integer.MAX_VALUE);
                case "M" -> maxConnections = options.integer(what, 2, MAX_CONNECTIONS);
                case "EF_CONSTRUCTION" -> efConstruction = options.integer(what, 1, MAX_EF_CONSTRUCTION);
                case "EF_RUNTIME" -> efRuntime = options.integer(what, 1, Integer.MAX_VALUE);
                case "EPSILON" -> epsilon = options.number(what, Double.MIN_VALUE, Double.MAX_VALUE);
                default -> throw Words.badArguments("algorithm " + algorithm, option);
            }
            if (algorithm == Algorithm.FLAT && (option.equals("M") || option.startsWith("E"))) {
                throw Words.badArguments("algorithm " + algorithm, option);
            }
        }

        return new VectorOptions(
                algorithm,
                required(elementType, algorithm, "TYPE"),
                required(dimensions, algorithm, "DIM"),
                required(metric, algorithm, "DISTANCE_METRIC"),
                maxConnections,
                efConstruction,
                efRuntime,
                epsilon);
    }

    private static <T> T required(@Nullable T value, Algorithm algorithm, String option) {
        if (value == null) {
            throw new RedisException("Missing mandatory parameter: cannot create " + algorithm
                    + " index without specifying " + option + " argument");
        }
        return value;
    }
}
