package io.aitta;

import java.util.List;
import java.util.stream.Stream;

/** For tests that start a node's JVM without the launcher. {@code LauncherTest} checks that the launcher agrees. */
public final class LauncherOptions {
    /** The garbage collector's options, for a heap of 1 GiB. */
    public static final List<String> COLLECTOR = List.of(
            "-XX:+UseG1GC",
            "-XX:MaxTenuringThreshold=1",
            "-XX:MaxGCPauseMillis=50",
            "-XX:GCTimeRatio=4",
            "-XX:G1PeriodicGCInterval=300000",
            "-XX:MetaspaceSize=256m",
            "-Xmn256m",
            "-Xms384m");

    /** All options that tune a node with a heap of 1 GiB, except those that depend on the operating system. */
    public static final List<String> NODE = Stream.concat(
                    Stream.of(
                            "-XX:MaxInlineLevel=6",
                            "-XX:FreqInlineSize=120",
                            "-XX:InlineSmallCode=1000",
                            "-XX:+ExitOnOutOfMemoryError",
                            "-XX:MaxRAMPercentage=50"),
                    COLLECTOR.stream())
            .toList();

    private LauncherOptions() {}
}
