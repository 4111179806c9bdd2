// A preloaded library that delays fsync, fdatasync and pread64. See slow_syncs.rs.

#define _GNU_SOURCE
#include <fcntl.h>
#include <fnmatch.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <unistd.h>

enum { STEP_MS = 100 };

static void delay(const char *rule_file, int descriptor) {
    FILE *rule = fopen(rule_file, "re");
    if (!rule) return;
    int milliseconds;
    char pattern[256];
    int fields = fscanf(rule, "%d %255s", &milliseconds, pattern);
    fclose(rule);
    if (fields != 2) return;

    char link[64];
    char path[PATH_MAX] = {0};
    snprintf(link, sizeof link, "/proc/self/fd/%d", descriptor);
    if (readlink(link, path, sizeof path - 1) < 0 || fnmatch(pattern, path, 0) != 0) return;

    close(open(PROOF, O_WRONLY | O_CREAT | O_CLOEXEC, 0600));
    for (; milliseconds > 0 && access(rule_file, F_OK) == 0; milliseconds -= STEP_MS) {
        usleep(STEP_MS * 1000);
    }
}

static void delay_sync(int descriptor) {
    const char *milliseconds = getenv(EVERY_SYNC);
    if (milliseconds) usleep(atoi(milliseconds) * 1000);
    delay(RULE, descriptor);
}

ssize_t pread64(int descriptor, void *bytes, size_t count, off64_t offset) {
    delay(READ_RULE, descriptor);
    return syscall(SYS_pread64, descriptor, bytes, count, offset);
}

int fsync(int descriptor) {
    delay_sync(descriptor);
    return syscall(SYS_fsync, descriptor);
}

int fdatasync(int descriptor) {
    delay_sync(descriptor);
    return syscall(SYS_fdatasync, descriptor);
}
