package io.aitta.common;

import java.util.List;
import java.util.function.Predicate;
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

    /** The database number of a table; 0 for a table that is not a numbered database. */
    public static int numberOf(String table) {
        return Math.max(0, TABLES.indexOf(table));
    }

    /** The argument of SELECT for a table. */
    public static String labelOf(String table) {
        return table.equals(FIRST) ? "0" : table;
    }

    /**
     * The table whose options hold a table's Redis settings: {@code default} for a numbered database, and otherwise the
     * table itself.
     */
    public static String settingsTableOf(Predicate<String> exists, String table) {
        return numberOf(table) > 0 && exists.test(FIRST) ? FIRST : table;
    }
}
