/* feedback.c - see feedback.h. The directory of a finished job stays beside its output, and tells what made it. */
#include "mr/coordinator/feedback.h"

#include <stdlib.h>

#include "mr/plan/state/chain.h"
#include "mr/plan/state/jobdir.h"
#include "mr/plan/state/jobfile.h"
#include "mr/util.h"

struct search {
    const struct job *job;
    struct mr_earlier *earlier;
};

static bool has_same_programs(const struct job *a, const struct job *b)
{
    return strcmp(a->map, b->map) == 0 && strcmp(a->reduce, b->reduce) == 0 &&
           mr__job_command_hash(a) == mr__job_command_hash(b);
}

static bool is_same_job(const struct search *s, const char *path)
{
    struct jobfile f;
    bool same = false, is_like = mr__jobfile_read(path, &f) && has_same_programs(s->job, &f.job);
    for (size_t i = 0; is_like && !same && i < f.plan.files_n; i++)
        same = mr__earlier_covers(s->earlier, f.plan.files[i].path, true);
    mr__jobfile_free(&f);
    return same;
}

/* Any job of a chain may read files of the user through --with. */
static bool is_same_join(const struct search *s, const struct job *j)
{
    if (!j->format.table.join.other.paths.n || !has_same_programs(s->job, j)) return false;
    char **paths = mr__string_vector(buf_slice(&j->format.table.join.other.paths));
    bool same = false;
    for (size_t i = 0; paths[i] && !same; i++) same = mr__earlier_covers(s->earlier, paths[i], false);
    free(paths);
    return same;
}

static bool is_same_chain(const struct search *s, const char *path)
{
    struct chainfile f = {0};
    bool is_read = mr__chain_read(path, &f);
    bool same = false, is_like = is_read && has_same_programs(s->job, &f.v[0].job);
    for (size_t i = 0; is_like && !same && i < f.v[0].inputs_n; i++)
        same = mr__earlier_covers(s->earlier, f.v[0].inputs[i], false);
    for (uint32_t i = 0; is_read && !same && i < f.n; i++) same = is_same_join(s, &f.v[i].job);
    mr__chainfile_free(&f);
    return same;
}

static void consider(void *arg, const char *path)
{
    const struct search *s = arg;
    if (mr__jobdir_state(path) != JOB_DONE || !(mr__chain_is(path) ? is_same_chain : is_same_job)(s, path)) return;
    SCOPED_TEXT output = mr__jobdir_output_here(path);
    mr__earlier_add(s->earlier, basename(output));
}

void mr__feedback_find_outputs(const void *job, const char *directory, struct mr_earlier *earlier)
{
    mr__jobdir_each(directory, consider, &(struct search){job, earlier});
}
