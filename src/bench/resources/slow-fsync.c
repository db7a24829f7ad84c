/*
 * For LD_PRELOAD: adds DELAY_NANOS to each fsync and fdatasync, as a network volume does. SlowDisk.java compiles it.
 * Each process counts its delayed calls in a file that has its pid as the name, in the directory $FSYNC_COUNTS.
 */
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

/* Mapped, so that counting needs no system call. */
static int64_t *count;

__attribute__((constructor)) static void map_count(void) {
    char path[PATH_MAX];
    snprintf(path, sizeof path, "%s/%d", getenv("FSYNC_COUNTS"), getpid());
    int fd = open(path, O_RDWR | O_CREAT, 0600);
    if (fd < 0 || ftruncate(fd, sizeof *count) != 0
            || (count = mmap(NULL, sizeof *count, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0)) == MAP_FAILED) {
        perror(path);
        _exit(1);
    }
    close(fd);
}

static int delayed(long call, int fd) {
    struct timespec rest = {0, DELAY_NANOS};
    while (nanosleep(&rest, &rest) != 0 && errno == EINTR) {
    }
    __atomic_add_fetch(count, 1, __ATOMIC_RELAXED);
    return syscall(call, fd);
}

int fsync(int fd) {
    return delayed(SYS_fsync, fd);
}

int fdatasync(int fd) {
    return delayed(SYS_fdatasync, fd);
}
