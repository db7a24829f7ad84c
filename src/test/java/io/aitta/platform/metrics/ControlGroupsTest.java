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

    @ParameterizedTest
    @CsvSource({
        "0::/,                                   memory.max",
        "0::/kubepods/pod/container,             memory.max",
        "0::/system.slice/aitta@n1.service,      system.slice/aitta@n1.service/memory.max",
        "'4:memory:/docker/id\n0::/docker/id',   memory/memory.limit_in_bytes"
    })
    void theMemoryLimitOfAContainerOrUnitIsFound(String groups, String file) throws IOException {
        write("proc/self/cgroup", groups);
        write("sys/fs/cgroup/" + file, "2147483648");
        assertThat(new ControlGroups(root).memoryBytes()).isEqualTo(2L << 30);
    }

    @Test
    void theLowestMemoryLimitOfAGroupAndItsAncestorsApplies() throws IOException {
        write("proc/self/cgroup", "0::/a/b/c");
        write("sys/fs/cgroup/a/b/c/memory.max", "max");
        write("sys/fs/cgroup/a/b/memory.max", "4096");
        write("sys/fs/cgroup/a/memory.max", "8192");
        assertThat(new ControlGroups(root).memoryBytes()).isEqualTo(4096);
    }

    @Test
    void aSystemWithoutControlGroupsHasNoLimits() {
        assertThat(new ControlGroups(root).memoryBytes()).isEqualTo(Long.MAX_VALUE);
        assertThat(new ControlGroups(root).cores(4)).isEqualTo(4);
    }

    private void write(String name, String line) throws IOException {
        Files.createDirectories(root.resolve(name).getParent());
        Files.writeString(root.resolve(name), line + "\n");
    }
}
