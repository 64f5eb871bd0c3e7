// An LD_PRELOAD library that delays writes and fsyncs of some files. slow-disks.mjs writes the rule, in the file that DISK_DELAY_RULE names.
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/uio.h>
#include <time.h>
#include <unistd.h>

enum operation { WRITE, FSYNC };

// Mapped into memory, so that a call without a delay costs no further system call.
static const struct {
  volatile uint32_t delay_ms[2];
  char path_part[];
} *rule;

__attribute__((constructor)) static void map_rule(void) {
  const char *file = getenv("DISK_DELAY_RULE");
  int fd = file == NULL ? -1 : open(file, O_RDONLY);
  void *mapped = mmap(NULL, lseek(fd, 0, SEEK_END), PROT_READ, MAP_SHARED, fd, 0);
  if (mapped == MAP_FAILED) {
    perror("cannot map DISK_DELAY_RULE");
    exit(1);
  }
  close(fd);
  rule = mapped;
}

static void maybe_delay(enum operation operation, int fd) {
  uint32_t ms = rule == NULL ? 0 : rule->delay_ms[operation];
  if (ms == 0) return;
  char link[32], path[PATH_MAX] = {0};
  snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
  if (readlink(link, path, sizeof path - 1) < 0 || strstr(path, rule->path_part) == NULL) return;
  struct timespec left = {ms / 1000, ms % 1000 * 1000000L};
  while (clock_nanosleep(CLOCK_MONOTONIC, 0, &left, &left) == EINTR) continue;
}

#define DELAYED(operation, result, name, parameters, arguments) \
  result name parameters {                                      \
    static __typeof__(name) *original;                          \
    if (original == NULL) original = dlsym(RTLD_NEXT, #name);   \
    maybe_delay(operation, fd);                                 \
    return original arguments;                                  \
  }

DELAYED(WRITE, ssize_t, write, (int fd, const void *bytes, size_t size), (fd, bytes, size))
DELAYED(WRITE, ssize_t, writev, (int fd, const struct iovec *parts, int count), (fd, parts, count))
DELAYED(WRITE, ssize_t, pwrite, (int fd, const void *bytes, size_t size, off_t at), (fd, bytes, size, at))
DELAYED(WRITE, ssize_t, pwrite64, (int fd, const void *bytes, size_t size, off64_t at), (fd, bytes, size, at))
DELAYED(WRITE, ssize_t, pwritev, (int fd, const struct iovec *parts, int count, off_t at), (fd, parts, count, at))
DELAYED(WRITE, ssize_t, pwritev64, (int fd, const struct iovec *parts, int count, off64_t at), (fd, parts, count, at))
DELAYED(FSYNC, int, fsync, (int fd), (fd))
DELAYED(FSYNC, int, fdatasync, (int fd), (fd))
