/* A preloaded library that makes one block of one file behave like a bad sector under Linux's page cache.
   Reading it fails, and so does writing a part of it. Writing all of it cures it. */
#define _GNU_SOURCE
#include <errno.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#define BLOCK 4096

static struct stat bad;
static off_t start = -1;

void set_bad_block(const char *path, int offset) { start = stat(path, &bad) ? -1 : offset; }

static int is_hit(int file, size_t size, off_t at) {
    struct stat found;
    return start >= 0 && at < start + BLOCK && at + (off_t)size > start && !fstat(file, &found) &&
           found.st_dev == bad.st_dev && found.st_ino == bad.st_ino && start < found.st_size;
}

static int fail(void) {
    errno = EIO;
    return -1;
}

ssize_t pread64(int file, void *data, size_t size, off_t at) {
    if (!is_hit(file, size, at)) return syscall(SYS_pread64, file, data, size, at);
    return at < start ? syscall(SYS_pread64, file, data, start - at, at) : fail();
}

ssize_t read(int file, void *data, size_t size) {
    return is_hit(file, size, lseek(file, 0, SEEK_CUR)) ? fail() : syscall(SYS_read, file, data, size);
}

ssize_t pwrite64(int file, const void *data, size_t size, off_t at) {
    if (is_hit(file, size, at)) {
        if (at > start || at + (off_t)size < start + BLOCK) return fail();
        start = -1;
    }
    return syscall(SYS_pwrite64, file, data, size, at);
}
