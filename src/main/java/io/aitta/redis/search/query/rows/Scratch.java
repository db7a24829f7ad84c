package io.aitta.redis.search.query.rows;

import io.aitta.redis.search.fields.QueryBudget;

/** Memory that is needed only for one row. */
final class Scratch {

    private final QueryBudget budget;
    private long bytes;

    Scratch(QueryBudget budget) {
        this.budget = budget;
    }

    void hold(long more) {
        bytes += more;
        budget.hold(more);
    }

    /** Accounts for a value, and checks the deadline, since a large value takes long to compute. */
    Value hold(Value value) {
        hold(value.heapBytes());
        if (!(value instanceof Value.Numeric)) {
            budget.checkTime();
        }
        return value;
    }

    void holdAtLeast(long total) {
        hold(Math.max(0, total - bytes));
    }

    void release() {
        hold(-bytes);
    }
}
