package io.aitta.tools.cli.command;

import io.aitta.common.OutsideText;
import io.aitta.proto.v1.Owner;
import io.aitta.tools.cli.text.TextTable;
import java.time.Instant;
import java.util.function.Function;
import java.util.function.ToLongFunction;

/** The columns that say who holds something, and since when. */
public final class OwnerColumns {
    private OwnerColumns() {}

    /** @param sinceMillis Unix milliseconds; 0 if unknown */
    public static <T> TextTable<T> add(TextTable<T> table, Function<T, Owner> owner, ToLongFunction<T> sinceMillis) {
        return table.column("USER", row -> owner.apply(row).getUser())
                .column("ADDRESS", row -> owner.apply(row).getAddress())
                .column("PROCESS", row -> OutsideText.line(owner.apply(row).getProcess()))
                .column("SINCE", row -> {
                    long since = sinceMillis.applyAsLong(row);
                    return since == 0 ? "" : Instant.ofEpochSecond(since / 1_000);
                });
    }
}
