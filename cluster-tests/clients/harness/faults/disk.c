/* Applies the rules that disk.py sets to the reads, writes and syncs of a process. */
#include "preload.h"

#include <limits.h>
#include <stdbool.h>
#include <string.h>
#include <sys/sendfile.h>
#include <sys/uio.h>

enum { MAX_RULES = 32, PATH_SIZE = 256, POLL_INTERVAL = 5 * MILLISECOND };
enum operation { READ = 1, WRITE = 2, SYNC = 4 };

struct rule {
    _Atomic int64_t id;    /* 0 while the slot is free */
    _Atomic int64_t calls; /* the only field that this library writes */
    int64_t operations, skip, times;
    int64_t error; /* an errno, or 0 for a rule that delays */
    int64_t delay_ns;
    char path[PATH_SIZE];
};

struct control {
    struct rule rules[MAX_RULES];
};

static struct control *control;
static const char *root = "";

/* glibc passes the arguments of the process to constructors. */
__attribute__((constructor)) static void attach(int count, char **arguments) {
    for (int i = 1; i + 1 < count; i++)
        if (strcmp(arguments[i], "--data-dir") == 0) root = arguments[i + 1];
    const char *configured = getenv("FAULT_DISK_ROOT");
    if (configured && *configured) root = configured;
    /* For the child process that tries the recovery of the log. */
    else setenv("FAULT_DISK_ROOT", root, 1);
    control = map_control("FAULT_DISK", sizeof *control);
}

/* Whether the file is in the root, and its relative path contains the fragment. The root may not exist at the start. */
static bool matches(int file, const char *fragment) {
    char link[32], path[PATH_MAX], directory[PATH_MAX];
    snprintf(link, sizeof link, "/proc/self/fd/%d", file);
    ssize_t length = readlink(link, path, sizeof path - 1);
    if (length <= 0 || path[0] != '/' || !realpath(root, directory)) return false;
    path[length] = '\0';
    size_t prefix = strlen(directory);
    if (strncmp(path, directory, prefix) != 0) return false;
    if (path[prefix] == '\0') return *fragment == '\0';
    return path[prefix] == '/' && strstr(path + prefix + 1, fragment);
}

/* Counts a call if the rule matches it, and returns whether it is one of those to affect. */
static bool is_hit(struct rule *rule, enum operation operation, int file) {
    if (!(rule->operations & operation) || !matches(file, rule->path)) return false;
    int64_t position = rule->calls++ - rule->skip;
    /* The rule may have been cleared meanwhile, and then the test does not see this call in its counters. */
    return rule->id && position >= 0 && position < rule->times;
}

static nanoseconds now(void) {
    struct timespec value = {0};
    clock_gettime(CLOCK_MONOTONIC, &value);
    return from_timespec(&value);
}

static void apply_delays(enum operation operation, int file) {
    for (struct rule *rule = control->rules; rule < control->rules + MAX_RULES; rule++) {
        int64_t id = rule->id;
        if (!id || rule->error || !is_hit(rule, operation, file)) continue;
        nanoseconds deadline = now() + rule->delay_ns, left;
        while (rule->id == id && (left = deadline - now()) > 0)
            nanosleep(&(struct timespec){.tv_nsec = left < POLL_INTERVAL ? left : POLL_INTERVAL}, NULL);
    }
}

static int injected_error(enum operation operation, int file) {
    for (struct rule *rule = control->rules; rule < control->rules + MAX_RULES; rule++)
        if (rule->id && rule->error && is_hit(rule, operation, file)) return rule->error;
    return 0;
}

/* Waits as long as the rules demand. Then returns whether the call fails, and sets errno if so. */
static bool fails(enum operation operation, int file) {
    if (!control) return false;
    int saved = errno;
    apply_delays(operation, file);
    int error = injected_error(operation, file);
    errno = error ? error : saved;
    return error;
}

#define INTERCEPT(type, name, parameters, arguments, failure) \
    type name parameters { return (failure) ? -1 : REAL(name) arguments; }

INTERCEPT(ssize_t, read, (int fd, void *data, size_t size), (fd, data, size), fails(READ, fd))
INTERCEPT(ssize_t, pread, (int fd, void *data, size_t size, off_t at), (fd, data, size, at), fails(READ, fd))
INTERCEPT(ssize_t, pread64, (int fd, void *data, size_t size, off64_t at), (fd, data, size, at), fails(READ, fd))
INTERCEPT(ssize_t, readv, (int fd, const struct iovec *parts, int count), (fd, parts, count), fails(READ, fd))
INTERCEPT(ssize_t, preadv, (int fd, const struct iovec *parts, int count, off_t at), (fd, parts, count, at), fails(READ, fd))
INTERCEPT(ssize_t, preadv64, (int fd, const struct iovec *parts, int count, off64_t at), (fd, parts, count, at), fails(READ, fd))

INTERCEPT(ssize_t, write, (int fd, const void *data, size_t size), (fd, data, size), fails(WRITE, fd))
INTERCEPT(ssize_t, pwrite, (int fd, const void *data, size_t size, off_t at), (fd, data, size, at), fails(WRITE, fd))
INTERCEPT(ssize_t, pwrite64, (int fd, const void *data, size_t size, off64_t at), (fd, data, size, at), fails(WRITE, fd))
INTERCEPT(ssize_t, writev, (int fd, const struct iovec *parts, int count), (fd, parts, count), fails(WRITE, fd))
INTERCEPT(ssize_t, pwritev, (int fd, const struct iovec *parts, int count, off_t at), (fd, parts, count, at), fails(WRITE, fd))
INTERCEPT(ssize_t, pwritev64, (int fd, const struct iovec *parts, int count, off64_t at), (fd, parts, count, at), fails(WRITE, fd))
INTERCEPT(int, ftruncate, (int fd, off_t size), (fd, size), fails(WRITE, fd))
INTERCEPT(int, ftruncate64, (int fd, off64_t size), (fd, size), fails(WRITE, fd))
INTERCEPT(int, fallocate, (int fd, int mode, off_t at, off_t size), (fd, mode, at, size), fails(WRITE, fd))
INTERCEPT(int, fallocate64, (int fd, int mode, off64_t at, off64_t size), (fd, mode, at, size), fails(WRITE, fd))

/* Rust's `fs::copy` and `io::copy` use these between files. */
INTERCEPT(ssize_t, copy_file_range, (int from, off64_t *from_at, int to, off64_t *to_at, size_t size, unsigned flags),
          (from, from_at, to, to_at, size, flags), fails(READ, from) || fails(WRITE, to))
INTERCEPT(ssize_t, sendfile64, (int to, int from, off64_t *at, size_t size), (to, from, at, size), fails(READ, from) || fails(WRITE, to))

INTERCEPT(int, fsync, (int fd), (fd), fails(SYNC, fd))
INTERCEPT(int, fdatasync, (int fd), (fd), fails(SYNC, fd))
INTERCEPT(int, sync_file_range, (int fd, off64_t at, off64_t size, unsigned flags), (fd, at, size, flags), fails(SYNC, fd))
