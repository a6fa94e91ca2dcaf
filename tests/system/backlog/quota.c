/* A quota that statvfs does not show: files can grow by QUOTA bytes in all, and then writes fail with EDQUOT. */
#define _GNU_SOURCE
#include <errno.h>
#include <stdatomic.h>
#include <sys/syscall.h>
#include <unistd.h>

static atomic_size_t written;

ssize_t pwrite64(int file, const void *bytes, size_t length, off64_t offset) {
    if (atomic_fetch_add(&written, length) + length > QUOTA) {
        errno = EDQUOT;
        return -1;
    }
    return syscall(SYS_pwrite64, file, bytes, length, offset);
}
