package io.aitta.common;

import java.util.List;
import java.util.stream.IntStream;

/** The tables that stand for Redis's databases 0 to 15. Redis clients expect to find all of them on one server. */
public final class NumberedDatabases {
    /** The table of database 0. */
    public static final String FIRST = "default";

    /** The names of the tables, indexed by database number: "default", "1", "2", and so on. */
    public static final List<String> TABLES = IntStream.range(0, 16)
            .mapToObj(number -> number == 0 ? FIRST : Integer.toString(number))
            .toList();

    private NumberedDatabases() {}
}
