package io.aitta;

import java.util.List;

/** For tests that start a node's JVM without the launcher. {@code LauncherTest} checks that the launcher agrees. */
public final class LauncherOptions {
    /** The garbage collector's options, for a heap of more than 704 MiB. */
    public static final List<String> COLLECTOR = List.of(
            "-XX:+UseG1GC",
            "-XX:MaxTenuringThreshold=1",
            "-XX:MaxGCPauseMillis=50",
            "-XX:GCTimeRatio=4",
            "-XX:G1PeriodicGCInterval=300000",
            "-XX:MetaspaceSize=256m",
            "-Xms704m",
            "-XX:MaxNewSize=512m");

    private LauncherOptions() {}
}
