package io.aitta.platform.metrics;

import static io.aitta.platform.metrics.ProcessResources.read;

import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.regex.Pattern;

/**
 * The CPU quota that Linux control groups of version 2 or 1 set for this process, as in a container or a systemd unit. The
 * JVM's own view does not suffice, because it rounds a quota up to whole cores.
 *
 * @param root the root of the file system; tests use a directory
 */
public record ControlGroups(Path root) {
    static final ControlGroups OWN = new ControlGroups(Path.of("/"));

    private static final Pattern QUOTA = Pattern.compile("([1-9]\\d*) ([1-9]\\d*)");

    /** The CPU quota in cores, or {@code available} if that is less. */
    double cores(double available) {
        double cores = available;
        for (Path group : groupsOf("cpu")) {
            // The CPU time and its period, such as "50000 100000". Without a limit, the time is "max" or -1.
            String quota = read(group.resolve("cpu.max"))
                    + read(group.resolve("cpu.cfs_quota_us")).strip() + " " + read(group.resolve("cpu.cfs_period_us"));
            var limit = QUOTA.matcher(quota.strip());
            if (limit.matches()) {
                cores = Math.min(cores, Double.parseDouble(limit.group(1)) / Double.parseDouble(limit.group(2)));
            }
        }
        return cores;
    }

    /**
     * The directories of this process's group and of its ancestors, whose limits apply too. A container may see its own
     * group as the topmost directory, and the others then do not exist.
     */
    private List<Path> groupsOf(String controller) {
        String own = read(root.resolve("proc/self/cgroup"));
        var version1 = Pattern.compile("(?m)^\\d+:(?:\\w+,)*" + controller + "(?:,\\w+)*:/(.*)$")
                .matcher(own);
        var version2 = Pattern.compile("(?m)^0::/(.*)$").matcher(own);
        boolean isVersion1 = version1.find();
        Path top = root.resolve("sys/fs/cgroup").resolve(isVersion1 ? controller : "");
        Path group = top.resolve(isVersion1 ? version1.group(1) : version2.find() ? version2.group(1) : "");
        var groups = new ArrayList<Path>();
        for (; group != null && group.startsWith(top); group = group.getParent()) {
            groups.add(group);
        }
        return groups;
    }
}
