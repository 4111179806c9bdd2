/* Preloaded into the nodes of a benchmark. It slows their clocks and timers, lengthens their syncs,
 * counts their writes and connections to peers, and leads those connections through proxies.
 *
 * The benchmark steers it through the file that SKEP_BENCH_CONTROL names. `gettimeofday` and
 * `pthread_cond_timedwait` keep the real time; RocksDB uses them together for rare tasks. */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/futex.h>
#include <netinet/in.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <time.h>
#include <unistd.h>

#define REAL(name) \
    static typeof(name) *real; \
    if (!real) real = dlsym(RTLD_NEXT, #name)
#define SECOND 1000000000LL
/* Longer times are cut to these, so that no sum or product overflows. */
#define SECONDS_MAX 4000000000LL
#define WAIT_MAX (1000000 * SECOND)
/* A poll ends this early, so that its caller notices a new pace. */
#define POLL_MILLIS_MAX 50

typedef int64_t nanos;

/* From `real_start` on, the clock runs from `slow_start`, `slowdown` times slower. */
struct pace {
    nanos real_start;
    nanos slow_start;
    int64_t slowdown;
};

static volatile struct control {
    uint8_t newest_pace;
    nanos sync_delay;
    uint64_t sends;
    uint64_t peer_sockets;
    struct pace paces[256];
    /* For each port of a peer, the port to connect to. For other ports, 0. */
    uint16_t routes[1 << 16];
} *control;
static_assert(offsetof(struct control, routes) == 6176, "preload.rs knows this layout");

/* The Unix time at which the monotonic clock was 0. */
static nanos boot;
static char is_peer[1 << 16];

static nanos to_nanos(const struct timespec *time) {
    return (time->tv_sec > SECONDS_MAX ? SECONDS_MAX : time->tv_sec) * SECOND + time->tv_nsec;
}

static struct timespec to_timespec(nanos time) {
    return (struct timespec){time / SECOND, time % SECOND};
}

static nanos real_now(clockid_t clock) {
    REAL(clock_gettime);
    struct timespec time;
    real(clock, &time);
    return to_nanos(&time);
}

__attribute__((constructor)) static void start(void) {
    const char *path = getenv("SKEP_BENCH_CONTROL");
    int file = path ? open(path, O_RDWR) : -1;
    void *mapped = mmap(0, sizeof *control, PROT_READ | PROT_WRITE, MAP_SHARED, file, 0);
    if (mapped == MAP_FAILED) abort();
    close(file);
    boot = real_now(CLOCK_REALTIME) - real_now(CLOCK_MONOTONIC);
    control = mapped;
}

static struct pace pace_at(nanos now) {
    uint8_t place = __atomic_load_n(&control->newest_pace, __ATOMIC_ACQUIRE);
    while (control->paces[place].real_start > now) place--;
    return control->paces[place];
}

static nanos slow_now(clockid_t clock) {
    if (!control) return real_now(clock);
    nanos now = boot + real_now(CLOCK_MONOTONIC);
    struct pace pace = pace_at(now);
    nanos slow = pace.slow_start + (now - pace.real_start) / pace.slowdown;
    return clock == CLOCK_REALTIME ? slow : slow - boot;
}

static int64_t slowdown(void) {
    return control ? pace_at(boot + real_now(CLOCK_MONOTONIC)).slowdown : 1;
}

static nanos real_wait(nanos wait) {
    return (wait < 0 ? 0 : wait > WAIT_MAX ? WAIT_MAX : wait) * slowdown();
}

static struct timespec real_deadline(clockid_t clock, const struct timespec *deadline) {
    return to_timespec(real_now(clock) + real_wait(to_nanos(deadline) - slow_now(clock)));
}

int clock_gettime(clockid_t clock, struct timespec *time) {
    REAL(clock_gettime);
    if (clock != CLOCK_MONOTONIC && clock != CLOCK_REALTIME) return real(clock, time);
    *time = to_timespec(slow_now(clock));
    return 0;
}

int epoll_wait(int poll, struct epoll_event *events, int count, int millis) {
    REAL(epoll_wait);
    if (millis > 0) millis = (millis > POLL_MILLIS_MAX ? POLL_MILLIS_MAX : millis) * slowdown();
    return real(poll, events, count, millis);
}

int nanosleep(const struct timespec *time, [[maybe_unused]] struct timespec *left) {
    REAL(nanosleep);
    struct timespec wait = to_timespec(real_wait(to_nanos(time)));
    while (real(&wait, &wait) && errno == EINTR) {}
    return 0;
}

int clock_nanosleep(clockid_t clock, int flags, const struct timespec *time,
                    struct timespec *left) {
    REAL(clock_nanosleep);
    if (!(flags & TIMER_ABSTIME)) return nanosleep(time, left);
    struct timespec deadline = real_deadline(clock, time);
    return real(clock, flags, &deadline, left);
}

/* Rust's locks and channels wait in futexes, which they reach through this function. */
long syscall(long number, ...) {
    REAL(syscall);
    long words[6];
    va_list list;
    va_start(list, number);
    for (int place = 0; place < 6; place++) words[place] = va_arg(list, long);
    va_end(list);
    int command = words[1] & FUTEX_CMD_MASK;
    const struct timespec *given = (void *)words[3];
    struct timespec timeout;
    if (number == SYS_futex && given && (command == FUTEX_WAIT || command == FUTEX_WAIT_BITSET)) {
        clockid_t clock = words[1] & FUTEX_CLOCK_REALTIME ? CLOCK_REALTIME : CLOCK_MONOTONIC;
        timeout = command == FUTEX_WAIT ? to_timespec(real_wait(to_nanos(given)))
                                        : real_deadline(clock, given);
        words[3] = (long)&timeout;
    }
    return real(number, words[0], words[1], words[2], words[3], words[4], words[5]);
}

static void delay_sync(void) {
    if (!control || !control->sync_delay) return;
    struct timespec wait = to_timespec(control->sync_delay);
    nanosleep(&wait, 0);
}

int fdatasync(int file) {
    REAL(fdatasync);
    delay_sync();
    return real(file);
}

int fsync(int file) {
    REAL(fsync);
    delay_sync();
    return real(file);
}

static uint16_t route(const struct sockaddr_in *address) {
    if (!control || address->sin_family != AF_INET) return 0;
    return control->routes[ntohs(address->sin_port)];
}

static void mark_peer(int socket, char is) {
    char was = is_peer[(uint16_t)socket];
    is_peer[(uint16_t)socket] = is;
    if (!control || is == was) return;
    __atomic_fetch_add(&control->peer_sockets, is - was, __ATOMIC_RELAXED);
}

int connect(int socket, __CONST_SOCKADDR_ARG address, socklen_t length) {
    REAL(connect);
    uint16_t port = route(address.__sockaddr_in__);
    mark_peer(socket, port != 0);
    if (!port) return real(socket, address, length);
    struct sockaddr_in routed = *address.__sockaddr_in__;
    routed.sin_port = htons(port);
    return real(socket, &routed, sizeof routed);
}

int accept4(int listener, __SOCKADDR_ARG address, socklen_t *length, int flags) {
    REAL(accept4);
    int socket = real(listener, address, length, flags);
    struct sockaddr_in own;
    socklen_t size = sizeof own;
    if (socket >= 0) mark_peer(socket, !getsockname(socket, &own, &size) && route(&own));
    return socket;
}

int close(int file) {
    REAL(close);
    mark_peer(file, 0);
    return real(file);
}

static ssize_t count_send(int file, ssize_t sent) {
    if (sent > 0 && is_peer[(uint16_t)file]) {
        __atomic_fetch_add(&control->sends, 1, __ATOMIC_RELAXED);
    }
    return sent;
}

ssize_t writev(int file, const struct iovec *pieces, int count) {
    REAL(writev);
    return count_send(file, real(file, pieces, count));
}

ssize_t send(int socket, const void *bytes, size_t length, int flags) {
    REAL(send);
    return count_send(socket, real(socket, bytes, length, flags));
}

ssize_t sendmsg(int socket, const struct msghdr *message, int flags) {
    REAL(sendmsg);
    return count_send(socket, real(socket, message, flags));
}
