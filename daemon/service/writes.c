/* writes.c - the child that records the files which a service writes outside its mount points. See children.h.
 *
 * fanotify reports each file that is closed after writing, and /proc shows those that stay open. The record is a guess:
 * a process that has ended when its event is read belongs to no unit, and a container may lack the right to fanotify.
 */
#include <fcntl.h>
#include <poll.h>
#include <sys/fanotify.h>
#include <unistd.h>

#include "admin/client/cluster.h"
#include "admin/service/outside.h"
#include "base/affix.h"
#include "base/scoped.h"
#include "daemon/service/children.h"
#include "util/file.h"
#include "util/mounts.h"
#include "util/now.h"
#include "util/pidfile.h"

enum { ROUND_MS = 1000, COLLECT_MS = 200, SCAN_ROUNDS = 60, LAST_ROUNDS = 3 };
enum { CLOSED_MAX = 64, EVENTS_MAX = 128, FILE_MODE = 0600 };

/* A closed file is judged in the next round, because it may be about to be renamed or deleted. */
struct closed_files {
    int fds[CLOSED_MAX];
    unsigned n;
};

/* A lookup on a mount of FUSE or autofs could wait. */
static void mark_filesystems(int events, const struct unit_list *settled)
{
    struct mounts mounts = mounts_read(0);
    for (const struct mounts_row *row = mounts.v; row < mounts.v + mounts.n; row++)
        if (!outside_is_within(row->point, settled) && !str_starts_with(row->type, "fuse") &&
            strcmp(row->type, "autofs") != 0)
            fanotify_mark(events, FAN_MARK_ADD | FAN_MARK_FILESYSTEM, FAN_CLOSE_WRITE, AT_FDCWD, row->point);
    mounts_free(&mounts);
}

static char *name_of(int fd, const struct unit_list *settled)
{
    SCOPED_TEXT link = str_printf("/proc/self/fd/%d", fd);
    return outside_follow(settled, AT_FDCWD, link);
}

/* The process is examined first, because it may be ending. Returns whether only other programs have had events, and
 * none is left. */
static bool read_events(const struct service_setup *s, int events, const struct unit_list *settled,
                        struct closed_files *closed)
{
    struct fanotify_event_metadata batch[EVENTS_MAX];
    SCOPED_UNITS units = {0};
    const ssize_t count = read(events, batch, sizeof batch) / (ssize_t)sizeof *batch;
    bool is_own = false, has_own = false;
    for (ssize_t i = 0; i < count; i++) {
        const pid_t pid = batch[i].pid;
        if (pid && !units.n) child_load_units(s, &units);
        if (!i || pid != batch[i - 1].pid) is_own = pid && groups_contain(&units, pid);
        has_own |= is_own;
        SCOPED_TEXT file = is_own && closed->n < CLOSED_MAX ? name_of(batch[i].fd, settled) : NULL;
        if (file)
            closed->fds[closed->n++] = batch[i].fd;
        else
            close(batch[i].fd);
    }
    return !has_own && count < EVENTS_MAX;
}

/* The events of a busy machine are collected, because a wake-up for each would cost more than the idle service. */
static struct closed_files listen_for_round(const struct service_setup *s, int events, const struct unit_list *settled)
{
    struct closed_files closed = {0};
    const uint64_t end = now_ns(CLOCK_MONOTONIC) / NS_PER_MS + ROUND_MS;
    for (uint64_t now; (now = now_ns(CLOCK_MONOTONIC) / NS_PER_MS) < end;)
        if (poll(&(struct pollfd){.fd = events, .events = POLLIN}, 1, (int)(end - now)) > 0 &&
            read_events(s, events, settled, &closed))
            pause_ms(COLLECT_MS);
    return closed;
}

static void update_record(const struct service_setup *s, struct unit_list *settled, const struct closed_files *closed,
                          bool scans)
{
    const struct runtime_file record = runtime_file(s, OUTSIDE_RECORD);
    SCOPED_UNITS found = {0}, units = {0}, opened = {0};
    SCOPED_TEXT former = file_read_text(record.path);
    SCOPED_BUF lines = {0};
    if (scans) child_load_units(s, &units);
    if (units.n) outside_note_open(&opened, settled, &units);
    if (former) outside_note_recorded(&found, settled, record.path);
    for (unsigned i = 0; i < closed->n; i++) {
        SCOPED_TEXT file = name_of(closed->fds[i], settled);
        if (file) outside_note(&found, file);
        close(closed->fds[i]);
    }
    for (size_t i = 0; i < opened.n; i++) outside_note(&found, opened.v[i]);
    for (size_t i = 0; i < found.n; i++) buf_printf(&lines, "%s\n", found.v[i]);
    if (former && !found.n) unlink(record.path);
    if (found.n && (!former || !slice_eq(slice_str(former), buf_slice(&lines))))
        file_replace(record.path, buf_slice(&lines), FILE_MODE);
}

/* It outlasts the units, which may save their data as they stop. */
int child_record_writes(const struct service_setup *s, struct child_news *news)
{
    const int events = fanotify_init(FAN_CLASS_NOTIF | FAN_CLOEXEC | FAN_NONBLOCK, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    SCOPED_UNITS settled = {0};
    struct closed_files earlier = {0};
    for (unsigned round = 0, idle = 0; idle < LAST_ROUNDS; round++) {
        const bool scans = atomic_exchange(&news->has_reviewed, false) || round % SCAN_ROUNDS == 0;
        if (scans) {
            SCOPED_UNITS current = outside_settled(&s->settings);
            unit_list_join(&settled, &current);
            mark_filesystems(events, &settled);
        }
        const struct closed_files later = listen_for_round(s, events, &settled);
        update_record(s, &settled, &earlier, scans);
        earlier = later;
        idle = runtime_has(s, "units") ? 0 : idle + 1;
    }
    return EXIT_OK;
}
