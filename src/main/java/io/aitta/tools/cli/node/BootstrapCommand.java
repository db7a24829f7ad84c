package io.aitta.tools.cli.node;

import io.aitta.node.BootstrapPermit;
import io.aitta.tools.cli.command.CliCommand;
import io.aitta.tools.cli.command.CommandException;
import io.aitta.tools.cli.command.ValueFiles;
import io.aitta.tools.cli.text.Json;
import io.aitta.tools.cli.text.Text;
import java.io.IOException;
import java.nio.file.Path;
import picocli.CommandLine.Command;
import picocli.CommandLine.Parameters;

/** Grants a {@link BootstrapPermit}. */
@Command(
        name = "bootstrap",
        description = {
            "Lets a single node begin a new cluster.",
            "An empty node needs this once if its --host is not a loopback address and its --seeds name no other "
                    + "node, because it cannot tell its first start from a lost disk. Run it on the node's machine: "
                    + "while the node waits, or as the node's user before it starts. It does not change a directory "
                    + "that belongs to a cluster.",
            "Never run it for a node that has lost its disk, and keep it out of the scripts that start a node. The "
                    + "node would serve a second, empty cluster."
        },
        footerHeading = "JSON: {\"changed\"}",
        footer = "  aitta bootstrap /var/lib/aitta")
public final class BootstrapCommand extends CliCommand {
    @Parameters(paramLabel = "DIR", description = "The node's --data-dir.")
    private Path directory;

    @Override
    public Integer call() {
        String name = Text.quote(directory.toString());
        try {
            boolean isGranted = BootstrapPermit.grant(directory);
            return printResult(
                    isGranted
                            ? "the node of " + name + " may now bootstrap a new cluster"
                            : name + " belongs to a cluster already; nothing was changed",
                    () -> Json.object().put("changed", isGranted));
        } catch (IOException failure) {
            throw CommandException.badInput(
                    "the data directory " + name + " cannot be written: " + ValueFiles.describe(failure));
        }
    }
}
