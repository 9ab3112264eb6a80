/* standby.c - see standby.h. */
#include "admin/monitor/standby.h"

#include <stdlib.h>

#include "admin/client/words.h"
#include "util/text.h"

/* Only the part of an error before its semicolon is free of file names. */
static void check_standby(struct problems *list, const struct status_standby *standby)
{
    if (standby->lag_seconds > standby->max_lag_seconds)
        PROBLEM_ADD(list, STANDBY_BEHIND, .kind = "standby", .name = standby->name,
                    .amount = timed(standby->lag_seconds).text);
    if (standby->skipped) PROBLEM_ADD(list, STANDBY_INCOMPLETE, .kind = "standby", .name = standby->name);
    if (!standby->error) return;
    const struct slice cause = text_trim(slice_of(standby->error, strcspn(standby->error, ";(")));
    PROBLEM_ADD(list, STANDBY_STOPPED, .kind = "standby", .name = standby->name, .detail = text_show(cause).text);
}

void standby_problems(struct problems *list, const struct cluster_facts *f)
{
    if (f->leader < 0) return;
    const struct status *leader = &f->nodes[f->leader].status;
    for (size_t i = 0; i < leader->standbys.n; i++) check_standby(list, &leader->standbys.v[i]);
    if (status_is(leader->site, "demoted")) PROBLEM_ADD(list, DEMOTED, .remedy = REMEDY_USUAL);
}

/* The caller frees the text. */
static char *escaped(const char *text)
{
    struct buf out = {0};
    text_escape(&out, slice_str(text), "");
    put_u8(&out, 0);
    return (char *)out.p;
}

static void print_standby(FILE *to, const struct status_standby *standby)
{
    fprintf(to, "standby %s: %s behind", text_show(slice_str(standby->name)).text, timed(standby->lag_seconds).text);
    if (standby->left) fprintf(to, ", %s left", sized(standby->left).text);
    fputs(standby->has_copy ? "\n" : "; the clusters have no snapshot in common yet\n", to);
    if (!standby->error) return;
    char *error = escaped(standby->error);
    fprintf(to, "  stopped: %s\n", error);
    free(error);
}

void standby_print(FILE *to, const struct status *leader)
{
    if (status_is(leader->site, "standby"))
        fputs("this cluster is a standby; the newest files are under `latest` in its mount\n", to);
    for (size_t i = 0; i < leader->standbys.n; i++) print_standby(to, &leader->standbys.v[i]);
    for (size_t i = 0; i < leader->volumes.n; i++)
        if (leader->volumes.v[i].volume.no_snapshots)
            fprintf(to, "  the volume %s is not copied, because it has no snapshots\n",
                    text_show(slice_str(leader->volumes.v[i].path)).text);
}

static json_t *standby_json(const struct status_standby *standby)
{
    char *error = standby->error ? escaped(standby->error) : NULL;
    json_t *object = json_pack("{ss sI sI sI sI ss?}", "name", text_show(slice_str(standby->name)).text, "lag_seconds",
                               (json_int_t)standby->lag_seconds, "max_lag_seconds",
                               (json_int_t)standby->max_lag_seconds, "left_bytes", (json_int_t)standby->left,
                               "skipped_ranges", (json_int_t)standby->skipped, "error", error);
    free(error);
    return object;
}

void standby_set_json(const struct cluster_facts *f, json_t *object)
{
    const struct status *leader = f->leader < 0 ? NULL : &f->nodes[f->leader].status;
    json_t *list = json_array();
    for (size_t i = 0; leader && i < leader->standbys.n; i++)
        json_array_append_new(list, standby_json(&leader->standbys.v[i]));
    json_object_set_new(object, "site", leader ? json_string(leader->site ? leader->site : "primary") : json_null());
    json_object_set_new(object, "standbys", list);
}
