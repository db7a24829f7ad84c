package io.aitta.redis.search.schema;

import com.google.common.base.Ascii;
import com.google.protobuf.ByteString;
import io.aitta.redis.commands.RedisException;
import io.aitta.redis.search.schema.Schema.KeyType;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Set;
import java.util.stream.Collectors;

/**
 * Parses the arguments of FT.CREATE. An index is stored as these arguments, so whatever one release has accepted, all
 * later releases must accept. An option that would have no effect is an error, unless it is only a hint about capacity.
 */
public final class SchemaParser {

    /** The limit of Redis. */
    public static final int MAX_FIELDS = 1024;

    private final Words words;
    private KeyType keyType = KeyType.HASH;
    private List<ByteString> prefixes = List.of();
    private String language = "english";
    private double score = 1;
    private Set<String> stopWords = Schema.DEFAULT_STOP_WORDS;

    private SchemaParser(List<ByteString> arguments) {
        words = new Words(arguments);
    }

    /**
     * @param arguments those after the name of the index
     * @throws RedisException if they are invalid
     */
    public static Schema parse(List<ByteString> arguments) {
        return new SchemaParser(arguments).schema();
    }

    /** Parses arguments that are separated by spaces, such as {@code ON HASH SCHEMA title TEXT}. */
    public static Schema parse(String arguments) {
        return parse(Arrays.stream(arguments.split(" "))
                .map(ByteString::copyFromUtf8)
                .toList());
    }

    private Schema schema() {
        while (!words.accept("SCHEMA")) {
            if (!words.hasNext()) {
                throw new RedisException("No schema found");
            }
            option();
        }
        if (!words.hasNext()) {
            throw new RedisException("Fields arguments are missing");
        }
        var fields = new ArrayList<SchemaField>();
        while (words.hasNext()) {
            if (fields.size() == MAX_FIELDS) {
                throw new RedisException("Schema is limited to " + MAX_FIELDS + " fields");
            }
            var field = new FieldParser(words, keyType).field(fields.size());
            if (fields.stream().anyMatch(earlier -> earlier.name().equals(field.name()))) {
                throw new RedisException("Duplicate field in schema - " + field.name());
            }
            fields.add(field);
        }
        var covered = prefixes.isEmpty() ? List.of(ByteString.EMPTY) : prefixes;
        return new Schema(keyType, covered, language, score, stopWords, List.copyOf(fields));
    }

    private void option() {
        String written = words.text("FT.CREATE");
        String option = Ascii.toUpperCase(written);
        switch (option) {
            case "ON" -> keyType = keyType();
            case "PREFIX" -> prefixes = words.counted(option);
            case "LANGUAGE" -> language = language();
            case "SCORE" -> score = words.number(option, 0, 1);
            case "STOPWORDS" ->
                stopWords = words.counted(option).stream()
                        .map(word -> LetterCase.lower(word.toStringUtf8()))
                        .collect(Collectors.toUnmodifiableSet());
            // Every index can take more TEXT fields, and none stores offsets for highlighting.
            case "MAXTEXTFIELDS", "NOHL" -> {}
            case "FILTER" -> throw Words.unsupported(option, "choose the keys with PREFIX, or filter in the query");
            case "TEMPORARY" -> throw Words.unsupported(option, "drop the index with FT.DROPINDEX");
            case "SKIPINITIALSCAN" -> throw Words.unsupported(option, "an index always covers the existing keys");
            case "LANGUAGE_FIELD", "SCORE_FIELD", "PAYLOAD_FIELD", "NOOFFSETS", "NOFIELDS", "NOFREQS", "INDEXALL" ->
                throw Words.unsupported(option, "create the index without this option");
            default -> throw new RedisException("Unknown argument `" + written + "`");
        }
    }

    private KeyType keyType() {
        return switch (words.keyword("ON")) {
            case "HASH" -> KeyType.HASH;
            case "JSON" -> KeyType.JSON;
            default -> throw new RedisException("Invalid rule type");
        };
    }

    private String language() {
        String name = Ascii.toLowerCase(words.text("LANGUAGE"));
        if (name.equals("chinese")) {
            throw Words.unsupported("LANGUAGE chinese", "separate the words with spaces, and use NOSTEM");
        } else if (!Schema.LANGUAGES.contains(name)) {
            throw new RedisException("Invalid language");
        }
        return name;
    }
}
