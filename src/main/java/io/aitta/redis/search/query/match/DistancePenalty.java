package io.aitta.redis.search.query.match;

import java.io.IOException;
import java.util.List;
import java.util.function.LongConsumer;

/** Computes Redis's distance penalty: the root of the summed squares of the distances between consecutive words. */
final class DistancePenalty {

    private final Positions previous;
    private final Positions current;

    /** @param memory is told how many bytes are about to be allocated */
    DistancePenalty(LongConsumer memory) {
        previous = new Positions(memory);
        current = new Positions(memory);
    }

    /** @param parts all match the same document. Without any distance, each further part counts 1 */
    int of(List<Matcher> parts) throws IOException {
        if (parts.size() < 2) {
            return 1;
        }
        double squares = 0;
        previous.clear();
        for (var part : parts) {
            current.clear();
            part.addPositions(current);
            if (!current.isEmpty()) {
                squares += previous.isEmpty() ? 0 : Math.pow(previous.distanceTo(current), 2);
                previous.clear();
                previous.addAll(current);
            }
        }
        return squares == 0 ? parts.size() - 1 : (int) Math.sqrt(squares);
    }
}
