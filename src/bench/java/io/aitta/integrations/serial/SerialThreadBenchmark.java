package io.aitta.integrations.serial;

import io.aitta.platform.config.Directories;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.TimeUnit;
import org.openjdk.jmh.annotations.Benchmark;
import org.openjdk.jmh.annotations.BenchmarkMode;
import org.openjdk.jmh.annotations.Fork;
import org.openjdk.jmh.annotations.Level;
import org.openjdk.jmh.annotations.Measurement;
import org.openjdk.jmh.annotations.Mode;
import org.openjdk.jmh.annotations.OperationsPerInvocation;
import org.openjdk.jmh.annotations.OutputTimeUnit;
import org.openjdk.jmh.annotations.Param;
import org.openjdk.jmh.annotations.Scope;
import org.openjdk.jmh.annotations.Setup;
import org.openjdk.jmh.annotations.State;
import org.openjdk.jmh.annotations.TearDown;
import org.openjdk.jmh.annotations.Warmup;

/** The time of a partition's thread for one request. {@code tools/serial-cost} runs it, with the JVM options of a node. */
@State(Scope.Thread)
@BenchmarkMode(Mode.AverageTime)
@OutputTimeUnit(TimeUnit.MICROSECONDS)
@Warmup(iterations = 8, time = 5)
@Measurement(iterations = 3, time = 10)
@Fork(
        value = 1,
        jvmArgsAppend = {
            "-Xms1g",
            "-Xmx1g",
            "-XX:+UseG1GC",
            "-XX:MaxInlineLevel=6",
            "-XX:FreqInlineSize=120",
            "-XX:InlineSmallCode=1000"
        })
public class SerialThreadBenchmark {
    private static final int KEYS = 20_000;
    private static final int BATCHES = 4_096;

    /** JMH sets each constant in turn. */
    @Param
    public Workload workload;

    private Path directory;
    private SerialPartition partition;
    private List<List<byte[]>> batches;
    private int next;

    @Setup
    public void open() throws IOException {
        directory = Files.createTempDirectory("aitta-serial-cost-");
        partition = new SerialPartition(directory);
        batches = workload.prepare(partition, KEYS, BATCHES);
    }

    @Benchmark
    @OperationsPerInvocation(Workload.BATCH)
    public List<byte[]> request() {
        next = (next + 1) % BATCHES;
        return partition.write(batches.get(next));
    }

    /** A benchmark of requests that fail would mean nothing. */
    @TearDown(Level.Iteration)
    public void check() {
        partition.writeChecked(batches.get(next));
    }

    @TearDown
    public void close() {
        partition.close();
        Directories.delete(directory);
    }
}
