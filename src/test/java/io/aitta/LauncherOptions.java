package io.aitta;

import java.util.List;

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

    private LauncherOptions() {}
}
