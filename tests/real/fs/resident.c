/* resident [COMMAND] - prints the first byte of a library's table. With a command, it instead loads all pages of that
 * table and of its own, runs the command, and prints how many of those pages have left the page cache. */
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#define TABLE_BYTES ((size_t)4 << 20)

extern const char library_table[];
static const char program_table[TABLE_BYTES] = {1};

/* Returns the number of pages that were absent, and loads them. */
static unsigned load(const char *table)
{
    static unsigned char present[TABLE_BYTES];
    size_t page = (size_t)sysconf(_SC_PAGESIZE);
    size_t pages = TABLE_BYTES / page - 1;
    const char *start = table + -(uintptr_t)table % page;
    unsigned absent = 0;
    if (mincore((void *)start, pages * page, present)) exit(1);
    for (size_t i = 0; i < pages; i++) {
        absent += !(present[i] & 1);
        (void)*(const volatile char *)&start[i * page];
    }
    return absent;
}

int main(int argc, char **argv)
{
    int status = 1;
    if (argc == 1) return printf("value %d\n", library_table[0]) < 0;
    load(library_table);
    load(program_table);
    if (fork() == 0) _exit(execl(argv[1], argv[1], NULL));
    wait(&status);
    printf("dropped %u\n", load(library_table) + load(program_table));
    return status != 0;
}
