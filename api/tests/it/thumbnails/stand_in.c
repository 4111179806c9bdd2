/* Stands in for a renderer. `stand-in ACTION FILE PID` makes one call, and exits with its error. */

#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <sched.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#define ACTION(name, call) if (!strcmp(words[1], name)) return (call) < 0 ? errno : 0

static void *idle(void *unused) { return unused; }

int main(int count, char **words) {
    /* With a real renderer's arguments, it ends as if the kernel had run out of memory. */
    if (count != 4) raise(SIGKILL);
    const char *file = words[2];
    pid_t other = atoi(words[3]);
    struct rlimit none = {0, 0};
    pthread_t thread;
    cpu_set_t processors;
    if (sched_getaffinity(0, sizeof processors, &processors)) return 255;

    if (!strcmp(words[1], "count-processors")) return CPU_COUNT(&processors);
    if (!strcmp(words[1], "thread")) return pthread_create(&thread, NULL, idle, NULL);
    ACTION("signal-itself", raise(SIGCONT));

    ACTION("chmod", chmod(file, 0644));
    ACTION("chown", chown(file, getuid(), getgid()));
    ACTION("touch", utimensat(AT_FDCWD, file, NULL, 0));
    ACTION("truncate", truncate(file, 0));
    ACTION("open-truncating", open(file, O_RDONLY | O_TRUNC));
    ACTION("kill", kill(other, SIGCONT));
    ACTION("tgkill", syscall(SYS_tgkill, other, other, SIGCONT));
    ACTION("tkill", syscall(SYS_tkill, other, SIGCONT));
    ACTION("sigqueue", sigqueue(other, SIGCONT, (union sigval){0}));
    ACTION("set-owner", fcntl(1, F_SETOWN, other));
    ACTION("prlimit", prlimit(other, RLIMIT_CORE, &none, NULL));
    ACTION("renice", setpriority(PRIO_PROCESS, other, 19));
    ACTION("pin", sched_setaffinity(other, sizeof processors, &processors));
    ACTION("ioctl", ioctl(1, FIOCLEX));
    ACTION("socket", socket(AF_UNIX, SOCK_STREAM, 0));
    ACTION("outlive", prctl(PR_SET_PDEATHSIG, 0));
    ACTION("fork", fork());
    return 255;
}
