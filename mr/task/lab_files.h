/* lab_files.h - the files that tasks read and write in lab mode. mr/lab/lab.h describes their layout. */
#ifndef QFS_MR_TASK_LAB_FILES_H
#define QFS_MR_TASK_LAB_FILES_H

#include "mr/task/task.h"

/* ---- objects (lab_json.c) ---- */

/* Appends an object and a LF. False: key or value is no UTF-8. */
bool mr__lab_put(struct buf *b, struct slice key, struct slice value);
/* Takes the next object off `in`. 1, 0 at the end, or -EBADMSG. `key` and `value` are overwritten. */
int mr__lab_get(struct slice *in, struct buf *key, struct buf *value);

/* ---- tasks (lab_task.c) ---- */

char *mr__lab_map_file(const struct job *j, uint32_t m, uint32_t r); /* free() them */
char *mr__lab_result_file(const struct job *j, uint32_t r);
char *mr__lab_merged_file(const struct job *j);
/* From a map task's run file to its files of the lab. */
int mr__lab_spread(const struct job *j, uint32_t m, const char *run, const char *dir, struct buf *why);
int mr__lab_reduce(const struct job *j, const struct program *p, const struct program_context *c, uint32_t r,
                   const char *dir, struct buf *why);
int mr__lab_merge(const struct job *j, const char *dir, struct buf *why);

#endif
