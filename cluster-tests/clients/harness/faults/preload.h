/* What the preloaded libraries share. Include it before any other header. */
#pragma once

/* Both options make the headers redefine functions that the libraries replace. */
#undef _FORTIFY_SOURCE
#undef _FILE_OFFSET_BITS
#define _GNU_SOURCE

#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <stdatomic.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

enum { MILLISECOND = 1000 * 1000, SECOND = 1000 * MILLISECOND };

/* Wide enough for every timespec, including those that mean "never". */
typedef __int128 nanoseconds;

static inline nanoseconds from_timespec(const struct timespec *value) {
    return (nanoseconds)value->tv_sec * SECOND + value->tv_nsec;
}

/* The function that `name` replaces. It is looked up on first use, which can precede this library's constructor. */
#define REAL(name)                                           \
    ({                                                       \
        static void *_Atomic next;                           \
        if (!next) next = dlsym(RTLD_NEXT, #name);           \
        (__typeof__(name) *)next;                            \
    })

/* Maps the file that an environment variable names. Ends the process if it cannot, so that no test runs without its fault. */
static inline void *map_control(const char *variable, size_t size) {
    const char *path = getenv(variable);
    int file = path ? open(path, O_RDWR | O_CLOEXEC) : -1;
    struct stat status;
    void *control = MAP_FAILED;
    if (file >= 0 && fstat(file, &status) == 0 && (size_t)status.st_size == size)
        control = mmap(NULL, size, PROT_READ | PROT_WRITE, MAP_SHARED, file, 0);
    if (control == MAP_FAILED) {
        fprintf(stderr, "cannot inject faults: %s must name a writable file of %zu bytes\n", variable, size);
        _exit(127);
    }
    close(file);
    return control;
}
