/* file_leases.c - see file_leases.h. */
#include "mount/caller/file_leases.h"

#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/sysmacros.h>

#include "util/now.h"

enum { FILE_ID_BYTES = 48 };

/* /proc/locks lists every lock of the machine. A reading is reused for as long as it took to compute, so that thousands
 * of questions do not cost as many readings of a long list. */
static struct {
    pthread_mutex_t lock;
    struct buf lines; /* those about leases */
    uint64_t expiry;
} latest = {.lock = PTHREAD_MUTEX_INITIALIZER};

static bool read_leases(void)
{
    const uint64_t began = now_ns(CLOCK_THREAD_CPUTIME_ID);
    FILE *locks = fopen("/proc/locks", "re");
    if (!locks) return false;
    char *line = NULL;
    latest.lines.n = 0;
    for (size_t size = 0; getline(&line, &size, locks) > 0;)
        if (strstr(line, " LEASE ")) put_bytes(&latest.lines, slice_str(line));
    const bool is_complete = feof(locks);
    free(line);
    fclose(locks);
    if (is_complete) latest.expiry = now_ns(CLOCK_MONOTONIC) + now_ns(CLOCK_THREAD_CPUTIME_ID) - began;
    return is_complete;
}

bool file_leases__exist(dev_t device, uint64_t ino)
{
    char id[FILE_ID_BYTES];
    snprintf(id, sizeof id, " %02x:%02x:%llu ", major(device), minor(device), (unsigned long long)ino);
    pthread_mutex_lock(&latest.lock);
    const bool is_known = now_ns(CLOCK_MONOTONIC) < latest.expiry || read_leases();
    const bool exist = !is_known || (latest.lines.n && memmem(latest.lines.p, latest.lines.n, id, strlen(id)));
    pthread_mutex_unlock(&latest.lock);
    return exist;
}
