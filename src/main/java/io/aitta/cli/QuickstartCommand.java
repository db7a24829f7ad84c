package io.aitta.cli;

import io.aitta.cli.command.CliCommand;
import io.aitta.cli.command.CommandFailed;
import io.aitta.cli.command.Defaults;
import io.aitta.cli.command.Login;
import io.aitta.cli.command.Numbers;
import io.aitta.cli.command.ValueFiles;
import io.aitta.cli.command.Values;
import io.aitta.cli.node.ClassArchive;
import io.aitta.cli.node.HugePages;
import io.aitta.cli.node.LocalCluster;
import io.aitta.cli.node.NodePlan;
import io.aitta.client.Endpoint;
import io.aitta.config.DataDirectory;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Set;
import java.util.function.Consumer;
import java.util.stream.Collectors;
import java.util.stream.Stream;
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
                    + "(cluster), 7402+10i (HTTP), 7403+10i (Redis) and 7404+10i (replication). Without --data-dir the "
                    + "data is deleted at the end.",
            "'aitta repl --help' explains the prompt."
        },
        footer = {
            "  aitta quickstart",
            "  aitta quickstart --nodes 5 --data-dir ./data     the data is there again the next time",
            "  printf 'set greeting hello\\nget greeting\\n' | aitta quickstart"
        })
final class QuickstartCommand extends CliCommand {
    private static final Duration READY_LIMIT = Duration.ofSeconds(120);
    private static final int MAX_NODES = 16;
    private static final String NODE_OPTIONS = "-Xms256m -Xmx512m -Xmn160m";
    /**
     * Turns off the optimizing compiler of the Java VM. With it, nodes do about 50 % more writes after a minute, but until then
     * it uses processor time that they need.
     */
    private static final String QUICK_COMPILER = " -XX:TieredStopAtLevel=1";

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
    private Path dataDir;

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
        var archive = ClassArchive.ofThisProgram();
        Consumer<Set<NodePlan>> afterwards = killed -> {
            if (dataDir == null) {
                LocalCluster.remove(data);
            }
            // Half an archive would count as finished, and no later start would get a whole one.
            if (!killed.contains(plans.get(0))) {
                archive.ifPresent(ClassArchive::finish);
            }
        };
        long begin = System.nanoTime();
        try (var cluster = new LocalCluster(plans, afterwards)) {
            io().err().println("starting " + Values.counted(nodes, "node") + " ...");
            var javaOptions = io().environment().getOrDefault("AITTA_JAVA_OPTS", nodeOptions());
            cluster.start(node -> {
                var shared = archive.map(
                        one -> node.equals(plans.get(0)) ? concat(one.toRead(), one.toWrite()) : one.toRead());
                return nodeCommand(shared.orElse(List.of()), javaOptions);
            });
            cluster.awaitReady(READY_LIMIT);
            String endpoints =
                    cluster.endpoints().stream().map(Endpoint::toString).collect(Collectors.joining(","));
            printReady(data, (System.nanoTime() - begin) / 1e9, endpoints);
            Defaults options = common();
            var local = new Defaults(
                    endpoints, new Login(false, "", ""), options.table(), options.output(), options.timeout());
            return Prompt.run(io(), local);
        }
    }

    private void printReady(Path data, double seconds, String endpoints) {
        String removed = dataDir == null ? " (removed at the end)" : "";
        io().err()
                .printf(
                        Locale.ROOT,
                        "%s ready in %.1f s; data in %s%s%n",
                        Values.counted(nodes, "node"),
                        seconds,
                        data,
                        removed);
        if (io().terminal()) {
            String where = Defaults.of(Map.of()).endpoints().equals(NodePlan.HOST + ":" + basePort)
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
                    : Files.createDirectories(dataDir.toAbsolutePath().normalize(), DataDirectory.OF_OWNER);
        } catch (IOException e) {
            throw CommandFailed.badInput("--data-dir: a directory cannot be made there: " + ValueFiles.why(e));
        }
    }

    private String nodeOptions() {
        boolean hasSpareProcessors = Runtime.getRuntime().availableProcessors() >= 2 * nodes;
        return hasSpareProcessors ? NODE_OPTIONS : NODE_OPTIONS + QUICK_COMPILER;
    }

    private static List<String> concat(List<String> some, List<String> more) {
        return Stream.concat(some.stream(), more.stream()).toList();
    }

    /** Returns the command that starts a node with this program. */
    private static List<String> nodeCommand(List<String> shared, String javaOptions) {
        var command = new ArrayList<String>();
        command.add(Path.of(System.getProperty("java.home"), "bin", "java").toString());
        command.addAll(List.of(
                "-XX:+UseSerialGC",
                "-XX:+ExitOnOutOfMemoryError",
                "-Xshare:auto",
                // If the common pool has only one thread, CompletableFuture starts a new thread for every asynchronous
                // stage.
                "-Djava.util.concurrent.ForkJoinPool.common.parallelism=4"));
        command.addAll(HugePages.option());
        command.addAll(shared);
        Arrays.stream(javaOptions.split("\\s+")).filter(word -> !word.isEmpty()).forEach(command::add);
        command.addAll(List.of("-cp", System.getProperty("java.class.path"), Aitta.class.getName()));
        return command;
    }
}
