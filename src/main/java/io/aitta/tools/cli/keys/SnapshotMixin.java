package io.aitta.tools.cli.keys;

import com.google.protobuf.ByteString;
import io.aitta.client.AittaTable;
import io.aitta.client.TableReader;
import io.aitta.tools.cli.command.CommandException;
import io.aitta.tools.cli.command.Values;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;

/** The options of the commands that read either with a consistency level, or at a snapshot. */
final class SnapshotMixin {
    @Mixin
    private ReadMixin reads;

    @Option(names = "--snapshot", paramLabel = "ID", description = "Read at this snapshot, from 'aitta snapshot take'.")
    private @Nullable String snapshot;

    TableReader applyTo(AittaTable table) {
        if (snapshot == null) {
            return reads.applyTo(table);
        }
        if (reads.isGiven()) {
            throw CommandException.badInput("--snapshot does not go with --consistency or --max-staleness");
        }
        return table.atSnapshot(parse(snapshot));
    }

    static ByteString parse(String id) {
        return Values.parseToken(id, "a snapshot; 'aitta snapshot take' prints one");
    }
}
