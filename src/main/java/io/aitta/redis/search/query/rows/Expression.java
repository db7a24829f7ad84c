package io.aitta.redis.search.query.rows;

import io.aitta.redis.commands.RedisException;

/** A parsed expression of APPLY or FILTER. */
interface Expression {

    /** @throws RedisException if the expression has no value for this row, which fails the whole command */
    Value of(Row row);

    /** The value of a property, which only {@code exists} may find missing. */
    record Property(String name, Column column) implements Expression {
        @Override
        public Value of(Row row) {
            var value = column.get(row);
            if (value == null) {
                throw new RedisException(
                        "Could not find the value for a parameter name, consider using EXISTS if applicable for "
                                + name);
            }
            return value;
        }
    }
}
