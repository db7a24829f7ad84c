package io.aitta.common;

import java.util.List;
import java.util.stream.IntStream;

/** The tables that are Redis's numbered databases. Clients expect all of them on one server. */
public final class NumberedDatabases {
    /** The table of database 0. */
    public static final String FIRST = "default";

    /** The tables, by the numbers of their databases. */
    public static final List<String> TABLES = IntStream.range(0, 16)
            .mapToObj(number -> number == 0 ? FIRST : Integer.toString(number))
            .toList();

    private NumberedDatabases() {}
}
