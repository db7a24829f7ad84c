package io.aitta.tools.cli;

import io.aitta.client.Endpoint;
import io.aitta.platform.config.OwnerOnly;
import io.aitta.tools.cli.command.CliCommand;
import io.aitta.tools.cli.command.CliSettings;
import io.aitta.tools.cli.command.CommandException;
import io.aitta.tools.cli.command.ConnectionSecurity;
import io.aitta.tools.cli.command.Numbers;
import io.aitta.tools.cli.command.ValueFiles;
import io.aitta.tools.cli.node.CdsArchive;
import io.aitta.tools.cli.node.HugePages;
import io.aitta.tools.cli.node.Jvm;
import io.aitta.tools.cli.node.LocalCluster;
import io.aitta.tools.cli.node.NodePlan;
import io.aitta.tools.cli.node.ServeCommand;
import io.aitta.tools.cli.text.Text;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;

/** Starts a cluster on this machine, and opens a prompt for it. */
@Command(
        name = "quickstart",
        description = {
            "Starts a cluster on this machine and opens a prompt.",
            "Each node is a process of its own. If stdin is not a terminal, there is no prompt, and the "
                    + "commands are read from stdin, one a line. At the end (exit, end of input, Ctrl-C, SIGTERM) "
                    + "all nodes are stopped. The exit code is that of the last command.",
            "Node i, counted from 0, listens on 127.0.0.1 at the ports 7400+10i (gRPC), 7401+10i "
                    + "(cluster), 7402+10i (HTTP), 7403+10i (Redis), 7404+10i (replication) and 7405+10i (Sentinel). "
                    + "Without --data-dir the data is deleted at the end. With it, the log of node n1 is D/n1/log/node.log.",
            "'aitta repl --help' explains the prompt."
        },
        footer = {
            "  aitta quickstart",
            "  aitta quickstart --nodes 5 --data-dir ./data     the data is there again the next time",
            "  printf 'set greeting hello\\nget greeting\\n' | aitta quickstart"
        })
final class QuickstartCommand extends CliCommand {
    private static final Duration READY_LIMIT = Duration.ofMinutes(2);
    private static final int MAX_NODES = 16;
    private static final String NODE_OPTIONS = "-Xms256m -Xmx1g -Xmn160m";
    /**
     * Disables the C2 compiler. It raises write throughput by about 50 % after a minute, but competes with the nodes
     * for CPU until then.
     */
    private static final String C1_ONLY = " -XX:TieredStopAtLevel=1";

    @Option(
            names = "--nodes",
            paramLabel = "N",
            defaultValue = "3",
            description = "The number of nodes, 1 to 16 (default: 3).")
    private int nodes;

    @Option(
            names = "--data-dir",
            paramLabel = "D",
            description = "Keep the data in this directory, one subdirectory for each node: D/n1, D/n2, ...")
    private @Nullable Path dataDir;

    @Option(
            names = "--base-port",
            paramLabel = "PORT",
            defaultValue = "7400",
            description = "The gRPC port of the first node. The other ports follow from it (default: 7400).")
    private int basePort;

    @Override
    public Integer call() throws InterruptedException {
        Numbers.checkWithin("--nodes", nodes, 1, MAX_NODES);
        Numbers.checkWithin("--base-port", basePort, 1, 65_535 - 10 * nodes);
        LocalCluster.checkPorts(NodePlan.of(nodes, basePort, Path.of(".")));
        Path data = dataDirectory();
        List<NodePlan> plans = NodePlan.of(nodes, basePort, data);
        Optional<CdsArchive> archive = CdsArchive.forNodes();
        var archiver = new Thread(
                () -> archive.ifPresent(missing -> missing.write(ServeCommand.class.getName(), io().err(), false)),
                "aitta-cds");
        int status;
        try (var cluster = new LocalCluster(plans, () -> removeIfTemporary(data))) {
            long begin = System.nanoTime();
            io().err().println("starting " + Text.count(nodes, "node") + " ...");
            cluster.start(node -> nodeCommand(archive, node.equals(plans.get(0))));
            cluster.awaitReady(READY_LIMIT);
            String endpoints =
                    cluster.endpoints().stream().map(Endpoint::toString).collect(Collectors.joining(","));
            printReady(plans, data, (System.nanoTime() - begin) / 1e9, endpoints);
            archiver.start();
            CliSettings options = settings();
            var local = new CliSettings(
                    endpoints, ConnectionSecurity.NONE, options.table(), options.output(), options.timeout());
            status = ReplLoop.run(io(), local);
            cluster.crashes().stream().flatMap(String::lines).forEach(this::warn);
        }
        if (archiver.isAlive()) {
            io().err().println("writing CDS archives, once, to start faster from now on ...");
            // Write the archive for commands now rather than at exit, in parallel with the archive for nodes.
            CdsArchive.recordedByThisJvm().ifPresent(own -> own.write(LocalCluster.class.getName(), io().err(), false));
            archiver.join();
        }
        return status;
    }

    private void removeIfTemporary(Path data) {
        if (dataDir == null) {
            LocalCluster.remove(data);
        }
    }

    private void printReady(List<NodePlan> plans, Path data, double seconds, String endpoints) {
        String removed = dataDir == null ? " (removed at the end)" : "";
        io().err()
                .printf(
                        Locale.ROOT,
                        "%s ready in %.1f s; data in %s%s%n",
                        Text.count(nodes, "node"),
                        seconds,
                        data,
                        removed);
        plans.forEach(node -> io().err().println("  " + node.addresses()));
        if (io().terminal()) {
            String where = CliSettings.defaults(Map.of()).endpoints().equals(NodePlan.HOST + ":" + basePort)
                    ? ""
                    : " --endpoints " + endpoints;
            io().err()
                    .println("'help' lists the commands, 'exit' stops the nodes; from another terminal: ./aitta" + where
                            + " COMMAND");
        }
    }

    private Path dataDirectory() {
        try {
            return dataDir == null
                    ? Files.createTempDirectory("aitta-quickstart-")
                    : OwnerOnly.createDirectories(dataDir.toAbsolutePath().normalize());
        } catch (IOException e) {
            throw CommandException.badInput("--data-dir: a directory cannot be made there: " + ValueFiles.describe(e));
        }
    }

    private String nodeOptions() {
        boolean hasSpareProcessors = Runtime.getRuntime().availableProcessors() >= 2 * nodes;
        return hasSpareProcessors ? NODE_OPTIONS : NODE_OPTIONS + C1_ONLY;
    }

    /** Returns the command that starts a node with this program. */
    private List<String> nodeCommand(Optional<CdsArchive> archive, boolean isFirst) {
        var command = new ArrayList<>(Jvm.command());
        command.addAll(List.of(
                "-XX:+UseSerialGC",
                // With the default, loading the classes causes three full collections before the ports are open.
                "-XX:MetaspaceSize=256m",
                "-XX:+ExitOnOutOfMemoryError",
                // As in the launcher: with less inlining, C2 warms a node up sooner.
                "-XX:MaxInlineLevel=6",
                "-XX:FreqInlineSize=120",
                "-XX:InlineSmallCode=1000",
                // If the common pool has only one thread, CompletableFuture starts a new thread for every asynchronous
                // stage.
                "-Djava.util.concurrent.ForkJoinPool.common.parallelism=4"));
        command.addAll(HugePages.option());
        archive.ifPresent(classes -> command.addAll(classes.jvmOptions(isFirst)));
        String javaOptions = io().environment().getOrDefault("AITTA_JAVA_OPTS", nodeOptions());
        Arrays.stream(javaOptions.split("\\s+")).filter(word -> !word.isEmpty()).forEach(command::add);
        command.add(Aitta.class.getName());
        return command;
    }
}
