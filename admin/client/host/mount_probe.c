/* mount_probe.c - see mount_probe.h. A thread makes the call, because a node is too large to fork for each check. */
#include "admin/client/host/mount_probe.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <sys/xattr.h>

#include "admin/client/host/machine.h"
#include "admin/client/host/mount_record.h"
#include "base/format.h"
#include "mount/mount.h"

#define PROBES_MAX 4 /* Each check of a frozen mount leaves a thread waiting. */

static atomic_int probes;

static bool has_record(const char *records, dev_t device)
{
    char *text = mount_record_read(records, device);
    bool found = text != NULL;
    free(text);
    return found;
}

/* Frees the path. Returns NULL unless the mount is dead. A live one replies without its cluster. */
static void *probe(void *point)
{
    bool is_dead = getxattr(point, MOUNT_STATS_XATTR, NULL, 0) < 0 && errno == ENOTCONN;
    free(point);
    probes--;
    return is_dead ? &probes : NULL;
}

static bool await_probe(pthread_t thread, unsigned wait_ms)
{
    void *result = NULL;
    for (unsigned waited_ms = 0; waited_ms < wait_ms; waited_ms++) {
        pause_ms(1);
        if (pthread_tryjoin_np(thread, &result) == 0) return result != NULL;
    }
    pthread_detach(thread);
    return false;
}

bool mount_probe_is_dead(const struct mount_entry *mount, const char *dir, unsigned wait_ms)
{
    pthread_t thread;
    if (probes >= PROBES_MAX || has_record(MOUNT_RECORDS_SYSTEM, mount->device)) return false;
    if (dir[0] && has_record(machine_path(dir, MOUNT_RECORDS_CLUSTER).text, mount->device)) return false;
    char *point = str_printf("%s", mount->point);
    if (pthread_create(&thread, NULL, probe, point) != 0) {
        free(point);
        return false;
    }
    probes++;
    return await_probe(thread, wait_ms);
}
