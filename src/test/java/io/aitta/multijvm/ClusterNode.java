package io.aitta.multijvm;

import io.aitta.LiveFiles;
import io.aitta.testkit.TestNode;
import io.aitta.tools.cli.node.HugePages;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.net.http.HttpResponse.BodyHandlers;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Collectors;

/** A node of a {@link Cluster}: the test kit's node, with an address of its own and probes for its heap and disk. */
final class ClusterNode extends TestNode {
    private static final HttpClient HTTP = HttpClient.newHttpClient();

    final String id;

    private final Path logFile;
    private final List<String> ownJvmOptions = new ArrayList<>();
    private Optional<Path> patch = Optional.empty();
    private Optional<String> previousRelease = Optional.empty();

    ClusterNode(String id, String address, Path dataDir, Path logFile) {
        super(id, address, dataDir, logFile);
        this.id = id;

        this.logFile = logFile;
    }

    /**
     * @param jvmOptions empty to run the node in this JVM. Another release is always forked
     * @param settings each as {@code key=value}
     */
    void begin(Optional<List<String>> jvmOptions, List<String> seeds, List<String> settings) {
        var all = new HashMap<String, String>();
        all.put("pekko.remote.artery.advanced.tcp.outbound-client-hostname", host());
        // On a busy machine, any garbage collection can be long, and `aitta check` would report that pause for minutes.
        all.put("aitta.metrics.long-gc-pause", "1h");
        settings.stream().map(setting -> setting.split("=", 2)).forEach(parts -> all.put(parts[0], parts[1]));
        var jvm = runsAnotherRelease()
                ? jvmOptions.or(() -> Cluster.Plan.forked(1).jvm())
                : jvmOptions;
        start(jvm.map(this::withClassPath), seeds, all);
    }

    /** An earlier release rejects the settings that it does not know. */
    @Override
    protected Map<String, String> defaultSettings() {
        return previousRelease.isPresent() ? Map.of() : super.defaultSettings();
    }

    private boolean runsAnotherRelease() {
        return patch.isPresent() || previousRelease.isPresent();
    }

    private List<String> withClassPath(List<String> jvmOptions) {
        var options = new ArrayList<>(jvmOptions);
        options.addAll(ownJvmOptions);
        String classPath = previousRelease.orElseGet(NodeClasses::classPath);
        options.addAll(List.of("-cp", patch.map(classes -> classes + ":").orElse("") + classPath));
        options.addAll(HugePages.option());
        if (runsAnotherRelease()) {
            // The CDS archive is of another class path. With it, the JVM would not even use the archive of the JDK.
            options.removeAll(NodeClasses.options());
        }
        return options;
    }

    @Override
    public void start() {
        NodeLogs.into(logFile, super::start);
    }

    /** Gives a forked node an option that the others do not have, from its next start on. */
    void addJvmOption(String option) {
        ownJvmOptions.add(option);
    }

    /** @param classes replace those of this build from the next start on: see {@link NextRelease} */
    void patchWith(Optional<Path> classes) {
        patch = classes;
    }

    /** @param classPath that of an earlier release, which the node runs from its next start on; empty for this build */
    void runPreviousRelease(Optional<String> classPath) {
        previousRelease = classPath;
    }

    // Overridden only to be visible in this package.
    @Override
    protected void changePorts() {
        super.changePorts();
    }

    @Override
    protected void close() {
        Coverage.save(this);
        super.close();
    }

    /** Sends a GET request to its HTTP port; empty if there is no response. */
    Optional<HttpResponse<String>> get(String path) {
        try {
            return Optional.of(HTTP.send(
                    HttpRequest.newBuilder(URI.create("http://" + httpHostPort() + path))
                            .timeout(Duration.ofSeconds(5))
                            .build(),
                    BodyHandlers.ofString()));
        } catch (IOException nobody) {
            return Optional.empty();
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new AssertionError(e);
        }
    }

    /** The value of the first metric whose name begins with {@code name}. */
    long metric(String name) {
        return get("/metrics")
                .orElseThrow()
                .body()
                .lines()
                .filter(line -> line.startsWith(name))
                .mapToLong(line -> (long) Double.parseDouble(line.substring(line.lastIndexOf(' '))))
                .findFirst()
                .orElseThrow();
    }

    /** HOST:PORT of its HTTP port. */
    String httpHostPort() {
        return host() + ":" + ports().http();
    }

    /** Bytes of all live objects on its heap. This runs a garbage collection first. */
    long liveHeapBytes() {
        // "Total  INSTANCES  BYTES" is the last line.
        var lines = heapHistogram().lines().toList();
        return Long.parseLong(lines.get(lines.size() - 1).trim().split("\\s+")[2]);
    }

    /** The classes that take most of its heap. */
    String heapHistogram(int classes) {
        return heapHistogram().lines().limit(3 + classes).collect(Collectors.joining("\n"));
    }

    private String heapHistogram() {
        try {
            var jcmd = new ProcessBuilder(
                            Path.of(System.getProperty("java.home"), "bin", "jcmd")
                                    .toString(),
                            Long.toString(pid()),
                            "GC.class_histogram")
                    .redirectErrorStream(true)
                    .start();
            String told = new String(jcmd.getInputStream().readAllBytes());
            if (jcmd.waitFor() != 0 || !told.contains("\nTotal")) {
                throw new AssertionError("jcmd does not tell the heap of " + id + ": " + told);
            }
            return told;
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new AssertionError(e);
        }
    }

    /** Bytes of all files in its data directory. */
    long diskBytes() {
        return LiveFiles.bytesIn(dataDir());
    }
}
