/* Adds DELAY_NANOSECONDS to every durable write of the process that preloads this library. */

#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/uio.h>
#include <time.h>
#include <unistd.h>

static void delay(void) {
    int error = errno;
    /* The default timer slack would add up to 50 microseconds. */
    int slack = prctl(PR_GET_TIMERSLACK);
    prctl(PR_SET_TIMERSLACK, 1UL);
    struct timespec left = {0, DELAY_NANOSECONDS};
    while (nanosleep(&left, &left) != 0 && errno == EINTR) {
    }
    prctl(PR_SET_TIMERSLACK, (unsigned long)slack);
    errno = error;
}

/* O_SYNC includes the bit of O_DSYNC. */
static int is_synchronous(int fd) {
    int flags = fcntl(fd, F_GETFL);
    return flags != -1 && (flags & O_DSYNC) != 0;
}

#define DELAYED(type, name, parameters, arguments, is_durable)                                     \
    static type(*real_##name) parameters;                                                          \
    type name parameters {                                                                         \
        type(*real) parameters = __atomic_load_n(&real_##name, __ATOMIC_RELAXED);                  \
        if (real == NULL) {                                                                        \
            real = dlsym(RTLD_NEXT, #name);                                                        \
            __atomic_store_n(&real_##name, real, __ATOMIC_RELAXED);                                \
        }                                                                                          \
        type result = real arguments;                                                              \
        if (result >= 0 && (is_durable)) {                                                         \
            delay();                                                                               \
        }                                                                                          \
        return result;                                                                             \
    }

DELAYED(int, fsync, (int fd), (fd), 1)
DELAYED(int, fdatasync, (int fd), (fd), 1)
DELAYED(int, msync, (void *start, size_t length, int flags), (start, length, flags), flags & MS_SYNC)
DELAYED(ssize_t, pwrite, (int fd, const void *data, size_t length, off_t at),
        (fd, data, length, at), is_synchronous(fd))
DELAYED(ssize_t, pwrite64, (int fd, const void *data, size_t length, off64_t at),
        (fd, data, length, at), is_synchronous(fd))
DELAYED(ssize_t, pwritev, (int fd, const struct iovec *parts, int count, off_t at),
        (fd, parts, count, at), is_synchronous(fd))
DELAYED(ssize_t, pwritev64, (int fd, const struct iovec *parts, int count, off64_t at),
        (fd, parts, count, at), is_synchronous(fd))
