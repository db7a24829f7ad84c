package io.aitta.integrations.compare;

import static io.aitta.integrations.compare.FashionMnist.NEIGHBORS;
import static io.aitta.integrations.compare.SearchSteps.call;

import io.aitta.integrations.compare.Contender.Product;
import java.util.List;
import java.util.concurrent.ThreadLocalRandom;
import java.util.function.BiConsumer;
import redis.clients.jedis.Jedis;

/**
 * Measures the search for the ten nearest images, in an HNSW graph with M 16 and 200 candidates for each insertion.
 * Redis uses a vector set without quantization, whose only metric is the cosine. Kvrocks has only 64-bit elements, and
 * fixes the candidates of a query when the index is created.
 */
record VectorLoads(Product product, FashionMnist data, SearchSteps steps, BiConsumer<String, String> results) {
    private static final String PREFIX = "image:";

    /** @param efforts the numbers of candidates with which queries are measured */
    void measure(List<Integer> efforts) throws InterruptedException {
        boolean isKvrocks = product == Product.KVROCKS;
        if (product != Product.REDIS) {
            steps.run("FT.CREATE images ON HASH PREFIX 1 " + PREFIX + " SCHEMA v VECTOR HNSW 12 TYPE "
                    + (isKvrocks ? "FLOAT64" : "FLOAT32") + " DIM " + FashionMnist.DIMENSIONS
                    + " DISTANCE_METRIC COSINE M 16 EF_CONSTRUCTION 200 EF_RUNTIME " + efforts.get(0));
        }
        var loaded = steps.load(data.images().length, this::insertion, product == Product.AITTA ? "images" : null);
        results.accept(
                "vectors inserted",
                Report.format("%s (%,d in all)", Measurement.rounded(loaded.perSecond()), loaded.count()));
        if (loaded.count() < data.images().length) {
            // Queries of a smaller graph would not be comparable.
            return;
        }
        for (int effort : isKvrocks ? efforts.subList(0, 1) : efforts) {
            var queries = steps.measure(
                    DocumentLoads.SEARCH_CONNECTIONS,
                    server -> nearest(server, ThreadLocalRandom.current().nextInt(data.queries().length), effort));
            results.accept(
                    "nearest 10 of " + effort + " candidates",
                    Report.format("%s; recall %.3f", queries.text(), recall(effort)));
        }
    }

    private Object[] insertion(int number) {
        byte[] blob = FashionMnist.blob(data.images()[number], product == Product.KVROCKS);
        return product == Product.REDIS
                ? new Object[] {"VADD", "images", "FP32", blob, PREFIX + number, "NOQUANT", "EF", 200, "M", 16}
                : new Object[] {"HSET", PREFIX + number, "v", blob};
    }

    private List<String> nearest(Jedis server, int query, int effort) {
        byte[] blob = FashionMnist.blob(data.queries()[query], product == Product.KVROCKS);
        String clause =
                "*=>[KNN " + NEIGHBORS + " @v $v" + (product == Product.AITTA ? " EF_RUNTIME " + effort : "") + "]";
        return SearchSteps.keys(
                switch (product) {
                    case REDIS -> call(server, "VSIM", "images", "FP32", blob, "COUNT", NEIGHBORS, "EF", effort);
                    case KVROCKS -> call(server, "FT.SEARCH", "images", clause, "PARAMS", 2, "v", blob, "DIALECT", 2);
                    default ->
                        call(server, "FT.SEARCH", "images", clause, "NOCONTENT", "PARAMS", 2, "v", blob, "DIALECT", 2);
                });
    }

    /** The share of the true neighbors that the queries find. */
    private double recall(int effort) {
        long found = 0;
        try (var server = ClosedLoop.connect(steps.port())) {
            for (int query = 0; query < data.neighbors().size(); query++) {
                found += nearest(server, query, effort).stream()
                        .map(key -> Integer.valueOf(key.substring(PREFIX.length())))
                        .filter(data.neighbors().get(query)::contains)
                        .count();
            }
        }
        return (double) found / NEIGHBORS / data.neighbors().size();
    }
}
