package io.aitta.platform.metrics;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Reads limits from directories that are laid out as Linux lays out its own. */
class ControlGroupsTest {
    @TempDir
    Path root;

    @ParameterizedTest
    @CsvSource({"50000, 0.5", "800000, 4", "max, 4"})
    void aCpuQuotaOfVersion2LimitsTheCores(String time, double cores) throws IOException {
        write("proc/self/cgroup", "0::/");
        write("sys/fs/cgroup/cpu.max", time + " 100000");
        assertThat(new ControlGroups(root).cores(4)).isEqualTo(cores);
    }

    @ParameterizedTest
    @CsvSource({"50000, 0.5", "-1, 4"})
    void aCpuQuotaOfVersion1LimitsTheCores(String time, double cores) throws IOException {
        write("proc/self/cgroup", "3:cpuset:/other\n2:cpu,cpuacct:/node\n0::/");
        write("sys/fs/cgroup/cpu/node/cpu.cfs_quota_us", time);
        write("sys/fs/cgroup/cpu/node/cpu.cfs_period_us", "100000");
        assertThat(new ControlGroups(root).cores(4)).isEqualTo(cores);
    }

    @Test
    void theLowestQuotaOfAGroupAndItsAncestorsApplies() throws IOException {
        write("proc/self/cgroup", "0::/a/b/c");
        write("sys/fs/cgroup/a/b/c/cpu.max", "max 100000");
        write("sys/fs/cgroup/a/b/cpu.max", "50000 100000");
        write("sys/fs/cgroup/a/cpu.max", "200000 100000");
        assertThat(new ControlGroups(root).cores(4)).isEqualTo(0.5);
    }

    @Test
    void aSystemWithoutControlGroupsHasNoLimits() {

        assertThat(new ControlGroups(root).cores(4)).isEqualTo(4);
    }

    private void write(String name, String line) throws IOException {
        Files.createDirectories(root.resolve(name).getParent());
        Files.writeString(root.resolve(name), line + "\n");
    }
}
