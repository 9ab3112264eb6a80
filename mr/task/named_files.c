/* named_files.c - see named_files.h. */
#include "mr/task/named_files.h"

#include <fnmatch.h>
#include <stdlib.h>
#include <unistd.h>

#include "mr/plan/omitted.h"
#include "mr/util.h"
#include "util/listing.h"

#define FILES_COUNTER "output_named_files"
#define BYTES_COUNTER "output_named_bytes"

char *mr__named_files_directory(const char *attempts, uint32_t task, uint32_t attempt)
{
    return str_printf("%s/named-%u-%u/files-%u-%u", attempts, task, attempt, task, attempt);
}

struct mr_tally mr__named_files_reported(const struct counters *counters)
{
    struct mr_tally tally = {0};
    for (size_t i = 0; i < counters->user_n; i++) {
        if (strcmp(counters->user[i].name, FILES_COUNTER) == 0) tally.files = (uint64_t)counters->user[i].n;
        if (strcmp(counters->user[i].name, BYTES_COUNTER) == 0) tally.bytes = (uint64_t)counters->user[i].n;
    }
    return tally;
}

static int write_failure(const struct mr_named_files *f, int rc)
{
    if (rc < 0 && f->why->n == 0) buf_printf(f->why, "cannot write the output in %s: %s", f->parent, err_text(rc));
    return rc;
}

int mr__named_files_open(struct mr_named_files *f, const struct program_context *c, const char *attempts,
                         uint32_t attempt, struct buf *why)
{
    *f = (struct mr_named_files){.keeping = {.context = c, .why = why, .knows_path = true}, .why = why};
    f->directory = mr__named_files_directory(attempts, c->task, attempt);
    f->parent = mr__str(slice_of(f->directory, mr__parent(f->directory).n - 1));
    int rc = stat(attempts, &f->keeping.attempts) < 0 ? -errno : mr__keep_make_directory(&f->keeping, f->parent);
    return write_failure(f, rc < 0 ? rc : mr__keep_make_directory(&f->keeping, f->directory));
}

/* Returns -EINVAL and `why` if the directory has an entry that does not match the pattern. */
static int check_entries(const char *directory, const char *pattern, struct buf *why)
{
    LISTING(listing, directory);
    int rc = 0;
    while (rc == 0 && listing_next(&listing)) {
        if (fnmatch(pattern, listing.name, FNM_EXTMATCH) == 0) continue;
        buf_printf(why, "the reducer has written '%s' outside $MR_FILES; remove .. from its file names",
                   text_show(slice_str(listing.name)).text);
        rc = -EINVAL;
    }
    return rc;
}

/* A symbolic link could lead out of the output, and a hard link could change with a file outside it. */
static int keep_file(void *arg, const struct mr_result *result)
{
    struct mr_named_files *f = arg;
    struct text_shown name = text_show(slice_str(result->name));
    if (mr__is_output_record(result->name) || mr__is_part(result->name))
        buf_printf(f->why, "$MR_FILES has '%s', which is a name of the job's own; choose another name", name.text);
    else if (S_ISREG(result->st->st_mode) ? result->st->st_nlink > 1 : !S_ISDIR(result->st->st_mode))
        buf_printf(f->why, "$MR_FILES has '%s', which is a link or a special file; write a regular file", name.text);
    else
        return mr__keep_result(&f->keeping, result);
    return -EINVAL;
}

static int report(const struct mr_named_files *f, const struct mr_tally *tally)
{
    struct counters *counters = f->keeping.context->counters;
    if (mr__counters_add(counters, slice_str(FILES_COUNTER), (int64_t)tally->files) &&
        mr__counters_add(counters, slice_str(BYTES_COUNTER), (int64_t)tally->bytes))
        return 0;
    buf_printf(f->why, "the task has more than %u counters with those of $MR_FILES; use fewer names", MR_COUNTERS_MAX);
    return -EINVAL;
}

int mr__named_files_close(struct mr_named_files *f, int rc)
{
    struct mr_tally tally = {0};
    struct stat st;
    SCOPED_TEXT own = str_printf("@(.|..|%s)", basename(f->directory));
    if (rc == 0) rc = check_entries(f->parent, own, f->why);
    if (rc == 0) rc = write_failure(f, lstat(f->directory, &st) < 0 ? -errno : S_ISDIR(st.st_mode) ? 0 : -ENOTDIR);
    if (rc == 0) rc = write_failure(f, mr__results_walk(f->directory, keep_file, f, &tally));
    if (rc == 0 && tally.files) rc = report(f, &tally);
    if (rc < 0 || tally.files == 0) file_remove_tree(f->parent);
    free(f->directory);
    free(f->parent);
    return rc;
}
