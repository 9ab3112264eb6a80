/* told_saved.c - keeps the newest records of told.h in the unused end of the ledger's header, so that a crash or an
 * upgrade of the mount does not end the refusals. docs/dev/FORMATS.md has the layout. */
#include <unistd.h>

#include "mount/quickstat/state.h"

#define OFFSET     8192u
#define AREA_BYTES (LEDGER_HEADER_BYTES - OFFSET)

_Static_assert(sizeof(struct mount_ledger) <= OFFSET, "the records follow the header");

void quickstat__save_told(struct mount *m)
{
    struct quickstat *q = m->quickstat;
    struct buf area = {0};
    if (!q->told.records.n && !q->has_saved_told) return;
    told__encode(&q->told, AREA_BYTES, &area);
    if (pwrite(m->ledger.fd, area.p, area.n, OFFSET) == (ssize_t)area.n) q->has_saved_told = q->told.records.n != 0;
    buf_free(&area);
}

void quickstat__restore_told(struct mount *m)
{
    struct quickstat *q = m->quickstat;
    struct buf area = {0};
    if (pread(m->ledger.fd, buf_extend(&area, AREA_BYTES), AREA_BYTES, OFFSET) == AREA_BYTES)
        told__decode(&q->told, buf_slice(&area));
    q->has_saved_told = q->told.records.n != 0;
    buf_free(&area);
}
