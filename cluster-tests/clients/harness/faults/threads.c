/* Refuses new threads while threads.py says so, as the kernel does at a cgroup's pids.max. */
#include "preload.h"

#include <pthread.h>

struct control {
    _Atomic int32_t is_reached;
};

static struct control *control;

__attribute__((constructor)) static void attach(void) {
    control = map_control("FAULT_THREADS", sizeof *control);
}

int pthread_create(pthread_t *thread, const pthread_attr_t *attributes, void *(*run)(void *), void *argument) {
    if (control && control->is_reached) return EAGAIN;
    return REAL(pthread_create)(thread, attributes, run, argument);
}
