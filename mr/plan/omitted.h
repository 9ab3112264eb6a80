/* omitted.h - the files and directories with hidden names, which the search for input passes over. */
#ifndef QFS_MR_JOB_OMITTED_H
#define QFS_MR_JOB_OMITTED_H

#include <sys/stat.h>

#include "base/base.h"

/* A zeroed one is empty. */
struct omitted {
    struct omap *read; /* by device and inode */
    struct buf entries;
};

#define MR_UPDATE_DIRECTORY ".mr-update" /* in the output of `mr each --update` */

/* Returns true for a name that starts like part-00000. */
bool mr__is_part(const char *name);
/* Returns true for _SUCCESS, _counters and _skipped, and for that directory and the paths below it. */
bool mr__is_output_record(const char *name);
/* Also returns true for a job's directory, and for the checksums that Hadoop keeps beside its parts. */
bool mr__belongs_to_a_job(const char *name);
/* Returns true for the records of an output, and for the directories in which Hadoop and Spark keep their state. */
bool mr__is_reserved_name(const char *name);
/* Does nothing if `path` belongs to a job or does not exist. */
void mr__omitted_add(struct omitted *o, const char *path);
void mr__omitted_note_read(struct omitted *o, const struct stat *st);
/* Warns about each entry that was not read under another name, and frees `o`. `option` would read it. */
void mr__omitted_finish(struct omitted *o, const char *option, struct buf *warnings);

#endif
