package io.aitta.redis.search.query.match;

import com.google.protobuf.ByteString;
import io.aitta.redis.search.query.syntax.Node.Proximity;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * The options of a command that affect which documents match, and their scores.
 *
 * @param language for the stems of the query's words
 * @param proximity SLOP and INORDER, for the intersections that have no proximity of their own
 * @param keys INKEYS; null if any key may match
 */
public record MatchOptions(
        String language,
        Proximity proximity,
        Scorer scorer,
        @Nullable List<ByteString> keys) {}
