/* Adds the offsets that clock.py sets to the clocks of a process.
 *
 * The kernel does not know the offsets, and would let a thread sleep past a deadline that has become due. So every wait with a
 * timeout is split into short ones, with a look at the moved clock in between.
 */
#include "preload.h"

#include <linux/futex.h>
#include <poll.h>
#include <stdarg.h>
#include <sys/epoll.h>
#include <sys/syscall.h>
#include <sys/time.h>

enum { MAX_SLICE = 100 * MILLISECOND };

struct control {
    _Atomic int64_t advanced_ns; /* added to the wall clock and the monotonic clock */
    _Atomic int64_t jumped_ns;   /* added to the wall clock only */
};

static struct control *control;

__attribute__((constructor)) static void attach(void) {
    control = map_control("FAULT_CLOCK", sizeof *control);
}

static nanoseconds offset(clockid_t clock) {
    if (!control) return 0;
    switch (clock) {
    case CLOCK_REALTIME:
    case CLOCK_REALTIME_COARSE:
        return control->advanced_ns + control->jumped_ns;
    case CLOCK_MONOTONIC:
    case CLOCK_MONOTONIC_COARSE:
    case CLOCK_MONOTONIC_RAW:
        return control->advanced_ns;
    default:
        return 0;
    }
}

static struct timespec to_timespec(nanoseconds value) {
    nanoseconds fraction = (value % SECOND + SECOND) % SECOND;
    return (struct timespec){.tv_sec = (value - fraction) / SECOND, .tv_nsec = fraction};
}

static nanoseconds real_now(clockid_t clock) {
    struct timespec value = {0};
    REAL(clock_gettime)(clock, &value);
    return from_timespec(&value);
}

static nanoseconds now(clockid_t clock) {
    return real_now(clock) + offset(clock);
}

int clock_gettime(clockid_t clock, struct timespec *value) {
    int result = REAL(clock_gettime)(clock, value);
    if (result == 0) *value = to_timespec(from_timespec(value) + offset(clock));
    return result;
}

int gettimeofday(struct timeval *value, void *zone) {
    int result = REAL(gettimeofday)(value, zone);
    struct timespec moved = to_timespec(now(CLOCK_REALTIME));
    TIMESPEC_TO_TIMEVAL(value, &moved);
    return result;
}

time_t time(time_t *value) {
    time_t seconds = to_timespec(now(CLOCK_REALTIME)).tv_sec;
    if (value) *value = seconds;
    return seconds;
}

struct deadline {
    clockid_t clock;
    nanoseconds at;
};

static struct deadline after(nanoseconds timeout) {
    return (struct deadline){CLOCK_MONOTONIC, now(CLOCK_MONOTONIC) + timeout};
}

static nanoseconds remaining(struct deadline deadline) {
    nanoseconds left = deadline.at - now(deadline.clock);
    return left > 0 ? left : 0;
}

static nanoseconds next_slice(struct deadline deadline) {
    nanoseconds left = remaining(deadline);
    return left < MAX_SLICE ? left : MAX_SLICE;
}

static int next_slice_ms(struct deadline deadline) {
    return (next_slice(deadline) + MILLISECOND - 1) / MILLISECOND;
}

int epoll_wait(int epoll, struct epoll_event *events, int capacity, int timeout_ms) {
    if (timeout_ms <= 0) return REAL(epoll_wait)(epoll, events, capacity, timeout_ms);
    struct deadline deadline = after((nanoseconds)timeout_ms * MILLISECOND);
    int ready;
    do ready = REAL(epoll_wait)(epoll, events, capacity, next_slice_ms(deadline));
    while (ready == 0 && remaining(deadline));
    return ready;
}

/* glibc wrongly declares `files` as write-only, so GCC takes passing it on for a read of uninitialised memory. */
#pragma GCC diagnostic push
#ifndef __clang__
#pragma GCC diagnostic ignored "-Wmaybe-uninitialized"
#endif
int poll(struct pollfd *files, nfds_t count, int timeout_ms) {
    if (timeout_ms <= 0) return REAL(poll)(files, count, timeout_ms);
    struct deadline deadline = after((nanoseconds)timeout_ms * MILLISECOND);
    int ready;
    do ready = REAL(poll)(files, count, next_slice_ms(deadline));
    while (ready == 0 && remaining(deadline));
    return ready;
}
#pragma GCC diagnostic pop

int clock_nanosleep(clockid_t clock, int flags, const struct timespec *timeout, struct timespec *unslept) {
    if (clock != CLOCK_MONOTONIC && clock != CLOCK_REALTIME) return REAL(clock_nanosleep)(clock, flags, timeout, unslept);
    int is_absolute = flags & TIMER_ABSTIME;
    struct deadline deadline = is_absolute ? (struct deadline){clock, from_timespec(timeout)} : after(from_timespec(timeout));
    int error;
    do {
        struct timespec slice = to_timespec(next_slice(deadline));
        error = REAL(clock_nanosleep)(CLOCK_MONOTONIC, 0, &slice, NULL);
    } while (!error && remaining(deadline));
    if (error == EINTR && unslept && !is_absolute) *unslept = to_timespec(remaining(deadline));
    return error;
}

int nanosleep(const struct timespec *timeout, struct timespec *unslept) {
    int error = clock_nanosleep(CLOCK_MONOTONIC, 0, timeout, unslept);
    if (error) errno = error;
    return error ? -1 : 0;
}

/* No wake-up is lost between two slices: the waker changes the futex word first, and the next slice then fails with EAGAIN. */
static long futex_wait(long word, long operation, long expected, const struct timespec *timeout, long bitset) {
    int is_absolute = (operation & FUTEX_CMD_MASK) == FUTEX_WAIT_BITSET;
    clockid_t clock = operation & FUTEX_CLOCK_REALTIME ? CLOCK_REALTIME : CLOCK_MONOTONIC;
    struct deadline deadline = is_absolute ? (struct deadline){clock, from_timespec(timeout)} : after(from_timespec(timeout));
    long result;
    do {
        struct timespec slice = to_timespec(next_slice(deadline) + (is_absolute ? real_now(clock) : 0));
        result = REAL(syscall)(SYS_futex, word, operation, expected, &slice, NULL, bitset);
    } while (result < 0 && errno == ETIMEDOUT && remaining(deadline));
    return result;
}

/* Rust's standard library and parking_lot wait on futexes through this function. */
long syscall(long number, ...) {
    long arguments[6];
    va_list list;
    va_start(list, number);
    for (int i = 0; i < 6; i++) arguments[i] = va_arg(list, long);
    va_end(list);
    int command = arguments[1] & FUTEX_CMD_MASK;
    if (number == SYS_futex && (command == FUTEX_WAIT || command == FUTEX_WAIT_BITSET) && arguments[3])
        return futex_wait(arguments[0], arguments[1], arguments[2], (const struct timespec *)arguments[3], arguments[5]);
    return REAL(syscall)(number, arguments[0], arguments[1], arguments[2], arguments[3], arguments[4], arguments[5]);
}
