/* estate.c - see estate.h. */
#include "mr/worker/estate.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "mr/plan/state/journal.h"
#include "mr/util.h"
#include "util/listing.h"

#define LIST_MAX (1024u * MIB)

static int add_record(int fd, struct slice body)
{
    SCOPED_BUF b = {0};
    mr__record_put(&b, body);
    return file_write_all(fd, b.p, b.n);
}

int mr__estate_begin(const char *dir, const char *job)
{
    SCOPED_TEXT path = str_printf("%s/" MR_ESTATE_NAME, dir);
    int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    int rc = fd < 0 ? -errno : add_record(fd, slice_str(job));
    if (rc == 0) return fd;
    if (fd >= 0) close(fd);
    return rc;
}

int mr__estate_add(int fd, const struct buf *result) { return add_record(fd, buf_slice(result)); }

static bool is_whole(const char *dir, const struct task_result *r, uint32_t parts)
{
    SCOPED_TEXT path = mr__map_output(dir, r->no, r->attempt);
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    struct run_range range;
    bool whole = fd >= 0 && mr__run_find(fd, parts, 0, &range) == 0;
    if (fd >= 0) close(fd);
    return whole;
}

struct estate {
    char *dir;
    uint32_t parts;
    struct buf list;
    struct slice rest; /* of the list */
};

struct estate *mr__estate_open(const char *dir, const char *job, uint32_t parts)
{
    SCOPED_TEXT path = str_printf("%s/" MR_ESTATE_NAME, dir);
    struct estate *e = xcalloc(1, sizeof *e);
    *e = (struct estate){.dir = str_printf("%s", dir), .parts = parts};
    if (file_read(path, LIST_MAX, &e->list) == 0) e->rest = buf_slice(&e->list);
    struct slice id;
    if (!mr__record_take(&e->rest, &id) || !slice_eq(id, slice_str(job))) e->rest = (struct slice){0};
    return e;
}

bool mr__estate_next(struct estate *e, struct task_result *r, bool *whole)
{
    struct slice body;
    if (!mr__record_take(&e->rest, &body) || mr__result_decode(body, r) < 0) return false;
    *whole = r->phase == SCHED_MAP && r->outcome == TASK_DONE && is_whole(e->dir, r, e->parts);
    return true;
}

void mr__estate_close(struct estate *e)
{
    if (!e) return;
    buf_free(&e->list);
    free(e->dir);
    free(e);
}
