package io.aitta.transfer;

import static java.nio.charset.StandardCharsets.ISO_8859_1;

import com.google.common.collect.Lists;
import com.google.protobuf.ByteString;
import io.aitta.client.AittaException;
import io.aitta.client.AittaTable;
import io.aitta.client.Consistency;
import java.util.List;
import java.util.Set;
import java.util.stream.Collectors;

/**
 * Copies the search indexes of a table, which are not among its keys. An index is the command FT.CREATE that defines
 * it, and an alias is its FT.ALIASADD. Each character of a word stands for one byte. Methods throw
 * {@link AittaException}.
 */
public final class IndexDefinitions {

    private IndexDefinitions() {}

    /** The commands that create a table's indexes, followed by those for its aliases. The table has one partition, and the cluster version enables search. */
    public static List<List<String>> read(AittaTable table) {
        var reply = table.withConsistency(Consistency.STRONG)
                .execute("FT._DEFINITIONS")
                .await();
        return reply.getElementsList().stream()
                .map(command -> command.getElementsList().stream()
                        .map(word -> word.getText().toString(ISO_8859_1))
                        .toList())
                .toList();
    }

    /** Creates indexes and aliases, and replaces those that have the same name but another definition. Idempotent. */
    public static void write(AittaTable table, List<List<String>> commands) {
        var names = commands.stream().map(command -> command.get(1)).collect(Collectors.toSet());
        var wanted = Set.copyOf(commands);
        // Aliases come first, because dropping an index deletes its aliases.
        for (var old : Lists.reverse(read(table))) {
            if (names.contains(old.get(1)) && !wanted.contains(old)) {
                run(table, List.of(isIndex(old) ? "FT.DROPINDEX" : "FT.ALIASDEL", old.get(1)));
            }
        }
        var kept = Set.copyOf(read(table));
        commands.stream().filter(command -> !kept.contains(command)).forEach(command -> run(table, command));
    }

    public static boolean isIndex(List<String> command) {
        return command.get(0).equals("FT.CREATE");
    }

    public static List<ByteString> bytesOf(List<String> command) {
        return command.stream()
                .map(word -> ByteString.copyFrom(word, ISO_8859_1))
                .toList();
    }

    private static void run(AittaTable table, List<String> command) {
        table.execute(bytesOf(command)).await();
    }
}
