/* trace_blocks.c - records which basic blocks a program executes, for scripts/test --coverage.
 *
 * The record is a shared mapping, so it includes daemons that a test kills, which gcov would miss. Its file is in
 * $QFS_COVERAGE, and is named after the size of the program, because tests run copies under other names. It has one
 * byte for each four bytes of the program.
 *
 * On x86-64, each block calls the tracer only once, so a test takes about as long as in an ordinary build. */
#include <fcntl.h>
#include <limits.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

/* The linker and the compiler have chosen these names. Each instrumented block calls the function. */
extern unsigned char __executable_start[], etext[]; /* NOLINT */
void __sanitizer_cov_trace_pc(void);                /* NOLINT */

static unsigned char *executed;
static uintptr_t slots;
static bool is_code_writable;

__attribute__((constructor)) static void open_record(void)
{
    const char *directory = getenv("QFS_COVERAGE");
    struct stat program;
    if (!directory || stat("/proc/self/exe", &program) != 0) return;
    char path[PATH_MAX];
    snprintf(path, sizeof path, "%s/%lld", directory, (long long)program.st_size);
    const int fd = open(path, O_RDWR | O_CREAT, 0666);
    if (fd < 0) return;
    const off_t size = program.st_size / 4;
    void *record =
        ftruncate(fd, size) ? MAP_FAILED : mmap(NULL, (size_t)size, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    close(fd);
    if (record == MAP_FAILED) return;
    executed = record;
    slots = (uintptr_t)size;
    const size_t code_bytes = (uintptr_t)etext - (uintptr_t)__executable_start;
    is_code_writable = mprotect(__executable_start, code_bytes, PROT_READ | PROT_WRITE | PROT_EXEC) == 0;
}

/* Turns the call before `next` into a comparison of the same length. Only one byte changes, so other threads execute
 * either instruction whole. A function that ends with a jump to the tracer leaves the address of another call. */
static void remove_call(unsigned char *next)
{
#ifdef __x86_64__
    enum { CALL = 0xe8, TEST_EAX = 0xa9, LENGTH = 5 };
    int32_t distance;
    memcpy(&distance, next - sizeof distance, sizeof distance);
    if (next[-LENGTH] == CALL && (uintptr_t)(next + distance) == (uintptr_t)__sanitizer_cov_trace_pc)
        next[-LENGTH] = TEST_EAX;
#endif
}

void __sanitizer_cov_trace_pc(void)
{
    unsigned char *next = __builtin_return_address(0);
    const uintptr_t slot = ((uintptr_t)next - (uintptr_t)__executable_start) / 4;
    if (slot >= slots) return;
    if (!executed[slot]) executed[slot] = 1;
    if (is_code_writable) remove_call(next);
}
