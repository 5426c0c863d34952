/* For a stock server with a sanitizer preloaded: what it calls of jemalloc beyond malloc and free has to
 * reach the same allocator as those, which is the sanitizer's. Preloaded after it (cmake/tests.cmake). */
#define _POSIX_C_SOURCE 200809L
#include <pthread.h>
#include <signal.h>
#include <stddef.h>
#include <stdlib.h>
#include <sys/single_threaded.h>
#include <time.h>

#define SHIM_EXPORT __attribute__((visibility("default")))

SHIM_EXPORT void sdallocx(void* pointer, size_t size, int flags);
SHIM_EXPORT void dallocx(void* pointer, int flags);
SHIM_EXPORT size_t nallocx(size_t size, int flags);

void sdallocx(void* pointer, size_t size, int flags) {
  (void)size;
  (void)flags;
  free(pointer);
}

void dallocx(void* pointer, int flags) {
  (void)flags;
  free(pointer);
}

size_t nallocx(size_t size, int flags) {
  (void)flags;
  return size;
}

/* Unlike jemalloc, neither sanitizer of g++ 12 locks its allocator around fork: a child that saves may wait
 * for ever for a lock that another thread of its parent had. Such a child is ended, and the server tries
 * again. The keeper is forked before there are threads, and stays. */
static int had_threads;

static void before_fork(void) { had_threads = !__libc_single_threaded; }

static void in_child(void) {
  struct sigevent end = {.sigev_notify = SIGEV_SIGNAL, .sigev_signo = SIGKILL};
  const struct itimerspec after = {.it_value = {.tv_sec = 15}};
  timer_t timer = 0;
  if (!had_threads) return;
  if (timer_create(CLOCK_MONOTONIC, &end, &timer) != 0 || timer_settime(timer, 0, &after, NULL) != 0) abort();
}

__attribute__((constructor)) static void limit_children(void) {
  if (pthread_atfork(before_fork, NULL, in_child) != 0) abort();
}
