package io.aitta.redis.search.text;

import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import org.jspecify.annotations.Nullable;
import org.tartarus.snowball.SnowballStemmer;

/** The Snowball stemmer of a language, which is what Redis uses. Not thread-safe, and cheap to create. */
public final class Stemmer {

    /** No language has longer words. The limit bounds the time that a stemmer spends on a blob of text. */
    private static final int MAX_LENGTH = 256;

    private static final Map<String, Class<? extends SnowballStemmer>> CLASSES = new ConcurrentHashMap<>();

    private record CachedStem(Class<?> language, String word, String stem) {}

    private static final int MAX_CACHED_LENGTH = 24;

    /**
     * Recent stems by the hash of their words, for all threads: at most 3 MiB. Most words of a text are frequent ones,
     * and stemming them again took a quarter of the indexer's time. Entries are immutable, so a race only loses one.
     */
    private static final @Nullable CachedStem[] CACHE = new CachedStem[1 << 14];

    private final SnowballStemmer snowball;

    /** @param language one of {@code Schema.LANGUAGES} */
    public Stemmer(String language) {
        try {
            snowball = CLASSES.computeIfAbsent(language, Stemmer::classOf)
                    .getConstructor()
                    .newInstance();
        } catch (ReflectiveOperationException e) {
            throw new IllegalStateException("Cannot create the stemmer for " + language, e);
        }
    }

    private static Class<? extends SnowballStemmer> classOf(String language) {
        String name = Character.toUpperCase(language.charAt(0)) + language.substring(1);
        try {
            return Class.forName("org.tartarus.snowball.ext." + name + "Stemmer")
                    .asSubclass(SnowballStemmer.class);
        } catch (ClassNotFoundException e) {
            throw new IllegalArgumentException("Lucene has no stemmer for " + language, e);
        }
    }

    /** @param word in lower case */
    public String stem(String word) {
        if (word.length() > MAX_CACHED_LENGTH) {
            return word.length() > MAX_LENGTH ? word : compute(word);
        }
        int slot = word.hashCode() & (CACHE.length - 1);
        var known = CACHE[slot];
        if (known == null
                || known.language() != snowball.getClass()
                || !known.word().equals(word)) {
            String stem = compute(word);
            known = new CachedStem(snowball.getClass(), word, stem.equals(word) ? word : stem);
            CACHE[slot] = known;
        }
        return known.stem();
    }

    private String compute(String word) {
        snowball.setCurrent(word);
        snowball.stem();
        return snowball.getCurrent();
    }
}
