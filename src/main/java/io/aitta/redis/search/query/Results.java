package io.aitta.redis.search.query;

import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.RedisReply;
import io.aitta.redis.commands.RedisException;
import io.aitta.redis.commands.Replies;
import io.aitta.redis.search.fields.QueryBudget;
import io.aitta.redis.search.query.rows.Columns;
import io.aitta.redis.search.query.rows.Row;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;

/**
 * Collects the reply of a search, whose layout depends on the protocol. In RESP2 it is an array of the total and the
 * parts of all results. In RESP3 it is a map, and each result is a map of named parts.
 */
final class Results {

    static final RedisReply ID = Replies.status("id");
    static final RedisReply SCORE = Replies.status("score");
    static final RedisReply SORT_KEY = Replies.status("sortkey");
    static final RedisReply PROPERTIES = Replies.status("extra_attributes");

    private static final RedisReply EMPTY = Replies.array().build();

    private final boolean isResp3;
    private final List<RedisReply> elements = new ArrayList<>();
    private RedisReply.Builder result = Replies.map();

    Results(boolean isResp3) {
        this.isResp3 = isResp3;
    }

    /** Adds a part to the current result. */
    void add(RedisReply name, RedisReply part) {
        if (isResp3) {
            result.addElements(name).addElements(part);
        } else {
            elements.add(part);
        }
    }

    void endResult() {
        if (isResp3) {
            elements.add(result.addElements(Replies.status("values"))
                    .addElements(EMPTY)
                    .build());
            result = Replies.map();
        }
    }

    RedisReply build(long total) {
        if (!isResp3) {
            return Replies.array()
                    .addElements(Replies.integer(total))
                    .addAllElements(elements)
                    .build();
        }
        return Replies.map()
                .addElements(Replies.status("attributes"))
                .addElements(EMPTY)
                .addElements(Replies.status("format"))
                .addElements(Replies.status("STRING"))
                .addElements(Replies.status("results"))
                .addElements(Replies.array().addAllElements(elements))
                .addElements(Replies.status("total_results"))
                .addElements(Replies.integer(total))
                .addElements(Replies.status("warning"))
                .addElements(EMPTY)
                .build();
    }

    /** Charges the parts of a reply to a query's memory, and to the limit on the size of a reply. */
    static final class Meter {
        private final QueryBudget budget;
        private long heldBytes;
        private long replyBytes;

        Meter(QueryBudget budget) {
            this.budget = budget;
        }

        RedisReply charge(RedisReply part) {
            long bytes = Replies.ELEMENT_BYTES + Replies.heapBytes(part);
            heldBytes += bytes;
            budget.hold(bytes);
            replyBytes += part.getSerializedSize();
            if (replyBytes > budget.maxReplyBytes()) {
                throw new RedisException(
                        ErrorReason.RESPONSE_TOO_LARGE,
                        String.format(
                                Locale.ROOT,
                                "ERR the reply exceeds maximum allowed size (%,d bytes); use a lower LIMIT, fewer"
                                        + " fields, or FT.AGGREGATE with WITHCURSOR",
                                budget.maxReplyBytes()));
            }
            return part;
        }

        /** The properties of a row, as a map. */
        RedisReply properties(Columns columns, Row row) {
            var map = Replies.map();
            columns.forEachShown(
                    row,
                    (name, value) -> map.addElements(charge(Replies.bulk(name))).addElements(charge(value.toReply())));
            // The map itself, and in RESP3 the result around it.
            charge(Replies.array(EMPTY, EMPTY));
            return map.build();
        }

        long heldBytes() {
            return heldBytes;
        }
    }
}
