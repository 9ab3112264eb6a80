/* estate.h - the list of finished map outputs in a worker's directory, by which another worker of the job can take over
 * what is there when its maker has died. What is not in the list, or is not whole, does not count.
 *
 * A file "outputs": records as in the journal (u32 length, u32 CRC32C, body); the first body is the job's id, each other
 * one the result of a map task (taskmsg.c). Its end may be torn. Nothing is synced: it has to survive processes only. */
#ifndef QFS_MR_ESTATE_H
#define QFS_MR_ESTATE_H

#include "mr/plan/state/workdir.h"
#include "mr/task/task.h"

int mr__estate_begin(const char *dir, const char *job);            /* a descriptor, or -errno */
int mr__estate_add(int fd, const struct buf *result);
/* Its results one by one: who reads them from a slow disk has other things to do meanwhile. */
struct estate;
struct estate *mr__estate_open(const char *dir, const char *job, uint32_t parts);
/* False: that was all. *whole: the output, of `parts` partitions, is there and not cut; the others do not count. */
bool mr__estate_next(struct estate *e, struct task_result *r, bool *whole);
void mr__estate_close(struct estate *e);               /* NULL is allowed */

#endif
