package io.aitta.tools.cli.keys;

import io.aitta.platform.config.LocalPaths;
import io.aitta.proto.v1.GetTopologyRequest;
import io.aitta.proto.v1.Table;
import io.aitta.proto.v1.Topology;
import io.aitta.tools.cli.command.CliCommand;
import io.aitta.tools.cli.command.CommandException;
import io.aitta.tools.cli.text.Text;
import io.aitta.tools.transfer.RowFormat;
import io.aitta.tools.transfer.redis.RedisAddress;
import java.nio.file.Path;
import java.util.Locale;
import java.util.Map;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;
import picocli.CommandLine.Spec;

/**
 * The options that {@code export} and {@code import} share: the file or the Redis server, the format, and whether to
 * resume.
 */
final class TransferMixin {
    /** The file name that means stdin or stdout. */
    private static final String PIPE = "-";

    @Spec(Spec.Target.MIXEE)
    private CommandSpec command;

    @Parameters(
            index = "0",
            paramLabel = "FILE",
            description = "The file, or the URL of Redis. - is a pipe: standard output or input.")
    private String file;

    @Option(
            names = "--format",
            paramLabel = "F",
            description =
                    "jsonl (a JSON object in each line), csv (RFC 4180, with a header line) or rdb. An import also reads json and tsv. The default "
                            + "follows from the name of the file: .jsonl, .ndjson, .json, .csv, .tsv or .rdb.")
    private @Nullable String format;

    @Option(names = "--resume", description = "Continue the same command after it was interrupted.")
    private boolean resume;

    @Option(
            names = "--skip-indexes",
            description =
                    "Copy only the keys. Otherwise, search indexes that cannot be copied are an error: those of a "
                            + "table in an export to a file, and those of Redis in an import.")
    private boolean skipIndexes;

    @Option(
            names = "--redis-ca",
            paramLabel = "FILE",
            description = "The certificate authority for rediss://, in PEM (default: the system's).")
    private @Nullable Path redisCa;

    boolean isRedis() {
        return RedisAddress.isUrl(file);
    }

    /** @param environment the process's environment variables; {@code REDISCLI_AUTH} may hold the password */
    RedisAddress redisAddress(Map<String, String> environment) {
        try {
            var security = ((CliCommand) command.userObject()).settings().security();
            var address = RedisAddress.parse(file, environment.get("REDISCLI_AUTH"), redisCa)
                    .allowingPlaintext(security.allowsPlaintext());
            address.checkPlaintext();
            return address;
        } catch (IllegalArgumentException e) {
            throw CommandException.badInput(e.getMessage());
        }
    }

    boolean isRdb() {
        return !isRedis() && (format == null ? file.toLowerCase(Locale.ROOT).endsWith(".rdb") : format.equals("rdb"));
    }

    boolean skipsIndexes() {
        return skipIndexes;
    }

    boolean isPipe() {
        return file.equals(PIPE);
    }

    /** Returns the path of the file. Must not be called for a pipe. */
    Path path() {
        return LocalPaths.of(file);
    }

    String name() {
        return file;
    }

    boolean resume() {
        if (resume && isPipe()) {
            throw CommandException.badInput("--resume needs a file; a pipe cannot be resumed");
        }
        return resume;
    }

    /**
     * Names a table in a progress file, so that a transfer is not resumed with another cluster, or after the table was
     * dropped and created again.
     */
    static String identityOf(String table, Topology topology) {
        long epoch = topology.getTablesList().stream()
                .filter(one -> one.getName().equals(table))
                .mapToLong(Table::getCreatedEpoch)
                .findAny()
                .orElse(0);
        return "table " + table + " (cluster " + topology.getClusterId() + ", created in epoch " + epoch + ")";
    }

    static Topology topologyOf(CliCommand command) {
        return command.admin().getTopology(GetTopologyRequest.getDefaultInstance());
    }

    /** Returns the message for an incomplete transfer, including what to do next. */
    String stoppedAfter(long rows) {
        return "stopped after " + rows + " rows" + (isPipe() ? "" : "; --resume continues from here");
    }

    /** Only an import reads this format. */
    boolean isTsv() {
        return format == null ? file.toLowerCase(Locale.ROOT).endsWith(".tsv") : format.equalsIgnoreCase("tsv");
    }

    /** An export writes only commas and JSON Lines, but an import finds the separator, and reads any JSON. */
    RowFormat formatToRead() {
        if (isTsv()) {
            return RowFormat.CSV;
        }
        boolean isJson =
                format == null ? file.toLowerCase(Locale.ROOT).endsWith(".geojson") : format.equalsIgnoreCase("json");
        return isJson ? RowFormat.JSONL : format();
    }

    RowFormat format() {
        String name = format;
        if (name != null) {
            return RowFormat.named(name)
                    .orElseThrow(
                            () -> CommandException.badInput("--format is jsonl, csv or rdb, not " + Text.quote(name)));
        }
        return RowFormat.ofFile(file)
                .orElseThrow(() -> CommandException.badInput(
                        "the name " + Text.quote(file) + " does not show the format; add --format jsonl, csv or rdb"));
    }
}
