package io.aitta.redis.search.schema;

import com.google.protobuf.ByteString;
import java.util.List;
import java.util.Optional;
import java.util.Set;

/**
 * The definition of a search index: which keys are its documents, and which of their values it indexes.
 *
 * @param prefixes a key is covered if it begins with one of them; never empty, but the empty prefix covers all keys
 * @param language the language for stemming, in lower case
 * @param score the score of every document, from 0 to 1
 * @param stopWords in lower case
 * @param fields in the order of their {@link SchemaField#position}
 */
public record Schema(
        KeyType keyType,
        List<ByteString> prefixes,
        String language,
        double score,
        Set<String> stopWords,
        List<SchemaField> fields) {

    /** The type of the keys that an index covers. Keys of other types are ignored. */
    public enum KeyType {
        HASH,
        JSON
    }

    public static final Set<String> DEFAULT_STOP_WORDS = Set.of(
            ("a is the an and are as at be but by for if in into it no not of on or such that their then there these"
                            + " they this to was will with")
                    .split(" "));

    /** The languages that FT.CREATE and FT.SEARCH accept: those for which Redis uses a Snowball stemmer. */
    public static final Set<String> LANGUAGES =
            Set.of(("arabic armenian basque catalan danish dutch english finnish french german greek hindi hungarian"
                            + " indonesian irish italian lithuanian nepali norwegian portuguese romanian russian"
                            + " serbian spanish swedish tamil turkish yiddish")
                    .split(" "));

    /** Looks up a field by the name that queries use, which is case-sensitive. */
    public Optional<SchemaField> field(String name) {
        for (var field : fields) {
            if (field.name().equals(name)) {
                return Optional.of(field);
            }
        }
        return Optional.empty();
    }

    public boolean covers(ByteString key) {
        for (var prefix : prefixes) {
            if (key.startsWith(prefix)) {
                return true;
            }
        }
        return false;
    }

    public boolean isJson() {
        return keyType == KeyType.JSON;
    }
}
