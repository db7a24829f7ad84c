package io.aitta.integrations.compare;

import static io.aitta.integrations.compare.SearchSteps.call;

import java.util.List;
import java.util.SplittableRandom;
import java.util.concurrent.ThreadLocalRandom;
import java.util.function.BiConsumer;
import java.util.stream.IntStream;

/** Measures JSON documents of 1 KB: writing and reading them, and on Aitta indexing and searching them. */
record DocumentLoads(SearchSteps steps, BiConsumer<String, String> results) {
    static final int JSON_CONNECTIONS = 64;
    static final int SEARCH_CONNECTIONS = 8;
    static final int CATEGORIES = 1000;

    private static final int JSON_KEYS = 20_000;
    private static final int PRICES = 10_000;
    private static final int WORDS = 50_000;
    private static final int TEXT_BYTES = 940;

    /** A product. The words of its description follow Zipf's law, like those of a language. */
    private static String document(int number, String category) {
        var random = new SplittableRandom(number);
        var text = new StringBuilder();
        while (text.length() < TEXT_BYTES) {
            int rank = (int) Math.pow(WORDS, random.nextDouble());
            text.append(Long.toString(rank * 1_000_003L, Character.MAX_RADIX)).append(' ');
        }
        return "{\"id\":" + number + ",\"category\":\"" + category + "\",\"price\":" + random.nextInt(PRICES)
                + ",\"description\":\"" + text + "\"}";
    }

    private static Object[] write(String prefix, int number) {
        return new Object[] {"JSON.SET", prefix + number, "$", document(number, "c" + number % CATEGORIES)};
    }

    private static int below(int bound) {
        return ThreadLocalRandom.current().nextInt(bound);
    }

    /** Each write replaces a document by another one. No index covers these keys. */
    void measureJson(int maxKeys) throws InterruptedException {
        int keys = steps.load(Math.min(maxKeys, JSON_KEYS), i -> write("json:", i), null)
                .count();
        var texts = IntStream.range(0, 1000).mapToObj(i -> document(i, "c")).toList();
        var writes = steps.measure(
                JSON_CONNECTIONS,
                server -> call(server, "JSON.SET", "json:" + below(keys), "$", texts.get(below(texts.size()))));
        results.accept("`JSON.SET`, 1 KB", writes.text());
        var reads = steps.measure(JSON_CONNECTIONS, server -> {
            if (((byte[]) call(server, "JSON.GET", "json:" + below(keys))).length < TEXT_BYTES) {
                throw new IllegalStateException("a document is not complete");
            }
        });
        results.accept("`JSON.GET`, 1 KB", reads.text());
    }

    void measureSearch(int documents) throws InterruptedException {
        steps.run("FT.CREATE products ON JSON PREFIX 1 product: SCHEMA $.category AS category TAG"
                + " $.price AS price NUMERIC $.description AS description TEXT");
        var loaded = steps.load(documents, i -> write("product:", i), "products");
        results.accept(
                "documents written and indexed",
                Report.format("%s (%,d in all)", Measurement.rounded(loaded.perSecond()), loaded.count()));
        var queries = steps.measure(SEARCH_CONNECTIONS, server -> {
            int low = below(PRICES - PRICES / 10);
            String query = "@category:{c" + below(CATEGORIES) + "} @price:[" + low + " (" + (low + PRICES / 10) + "]";
            call(server, "FT.SEARCH", "products", query, "RETURN", 1, "price", "DIALECT", 2);
        });
        results.accept("`FT.SEARCH`, tag and range", queries.text());
        int[] latest = {documents};
        var fresh = steps.measure(
                1,
                server ->
                        call(server, "JSON.SET", "product:" + ++latest[0], "$", document(latest[0], "new" + latest[0])),
                server -> {
                    var reply = call(server, "FT.SEARCH", "products", "@category:{new" + latest[0] + "}", "NOCONTENT");
                    if (!SearchSteps.keys(reply).equals(List.of("product:" + latest[0]))) {
                        throw new IllegalStateException("a search has missed the write before it");
                    }
                });
        results.accept("`FT.SEARCH` right after a write", fresh.text());
    }
}
