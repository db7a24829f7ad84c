package io.aitta.storage.rocksdb;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Test;

class DiskSpaceTest {
    private static final long LEAST = 10;
    private static final long RESERVE = 100;

    @Test
    void spaceIsLowBelowTheReserveAndEnoughOnlyWhenClearlyMoreIsFree() {
        assertThat(DiskSpace.ENOUGH.with(100, LEAST, RESERVE)).isEqualTo(DiskSpace.ENOUGH);
        assertThat(DiskSpace.ENOUGH.with(99, LEAST, RESERVE)).isEqualTo(DiskSpace.LOW);
        assertThat(DiskSpace.LOW.with(124, LEAST, RESERVE)).isEqualTo(DiskSpace.LOW);
        assertThat(DiskSpace.LOW.with(125, LEAST, RESERVE)).isEqualTo(DiskSpace.ENOUGH);
    }

    @Test
    void aFullDiskCountsAsFullUntilThereIsEnoughSpace() {
        assertThat(DiskSpace.LOW.with(9, LEAST, RESERVE)).isEqualTo(DiskSpace.NONE);
        assertThat(DiskSpace.NONE.with(11, LEAST, RESERVE)).isEqualTo(DiskSpace.NONE);
        assertThat(DiskSpace.NONE.with(124, LEAST, RESERVE)).isEqualTo(DiskSpace.NONE);
        assertThat(DiskSpace.NONE.with(125, LEAST, RESERVE)).isEqualTo(DiskSpace.ENOUGH);
    }

    @Test
    void spaceIsNeverLowWithoutAReserve() {
        assertThat(DiskSpace.ENOUGH.with(0, 0, 0)).isEqualTo(DiskSpace.ENOUGH);
    }
}
