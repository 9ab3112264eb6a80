/* standby_lag.c - see standby_lag.h. */
#include "admin/monitor/standby_lag.h"

#include <stdlib.h>

#include "admin/client/member_name.h"
#include "admin/client/words.h"
#include "kv/proto/standby.h"
#include "util/text.h"

bool standby_is_site(const struct cluster_facts *f)
{
    return f->leader >= 0 && f->nodes[f->leader].status.decoded.site == STATUS_SITE_STANDBY;
}

const char *standby_with_copy(const struct cluster_facts *f)
{
    const struct status_standby *best = NULL;
    if (f->leader < 0 || standby_is_site(f)) return NULL;
    const struct status *leader = &f->nodes[f->leader].status;
    for (size_t i = 0; i < leader->standbys.n; i++) {
        const struct status_standby *next = &leader->standbys.v[i];
        if (!best || (next->damaged == best->damaged ? next->lag_seconds < best->lag_seconds : best->damaged))
            best = next;
    }
    return best ? best->name : NULL;
}

static void check_dialer(struct problems *list, const struct cluster_facts *f, const struct status_standby *standby,
                         const char *advice)
{
    const struct node_facts *dialer = NULL;
    for (const struct node_facts *n = f->nodes; n < f->nodes + f->n; n++)
        if (n->member.id == standby->dialer && n->is_member) dialer = n;
    if (!standby->dialer || (dialer && dialer->answered)) return;
    char *detail = str_printf("%s runs its transfers, and %s", member_label(f, standby->dialer).text,
                              dialer ? "does not answer" : "is no longer a member");
    PROBLEM_ADD(list, STANDBY_STOPPED, .kind = "standby", .name = standby->name, .detail = detail, .advice = advice,
                .remedy = REMEDY_MOVE_DIALER);
    free(detail);
}

/* Appends the option --dir of the machine that runs the transfers, if that belongs to this cluster. */
static void put_dialer_option(struct buf *out, const struct cluster_facts *f, const struct status_standby *standby)
{
    for (const struct node_facts *n = f->nodes; n < f->nodes + f->n && !out->n; n++)
        if (standby->dialer && n->member.id == standby->dialer && n->status.machine_dir)
            text_shell_option(out, "--dir", n->status.machine_dir);
}

static void check_standby(struct problems *list, const struct cluster_facts *f, const struct status_standby *standby,
                          const char *dir_option)
{
    if (standby->lag_seconds > standby->max_lag_seconds)
        PROBLEM_ADD(list, STANDBY_BEHIND, .kind = "standby", .name = standby->name,
                    .amount = timed(standby->lag_seconds).text, .advice = dir_option);
    if (standby->damaged) PROBLEM_ADD(list, STANDBY_DAMAGED, .kind = "standby", .name = standby->name);
    if (standby->skipped) PROBLEM_ADD(list, STANDBY_INCOMPLETE, .kind = "standby", .name = standby->name);
    size_t before = list->n;
    if (standby->promoted)
        PROBLEM_ADD(list, STANDBY_STOPPED, .kind = "standby", .name = standby->name, .detail = "it has been promoted",
                    .remedy = REMEDY_FOLLOW_AGAIN);
    else
        check_dialer(list, f, standby,
                     standby_is_site(f) ? "`quorumfs standby follow` on another machine here, with a token from "
                                          "`quorumfs token create --standby` on the source"
                                        : "`quorumfs standby push` on another machine here, with the token from "
                                          "`quorumfs standby demote` on the standby");
    if (!standby->error || list->n > before) return;
    PROBLEM_ADD(list, STANDBY_STOPPED, .kind = "standby", .name = standby->name,
                .detail = text_show(text_trim(standby->cause)).text,
                .remedy = standby->unreached                            ? REMEDY_REACH_CLUSTER
                          : strstr(standby->error, KV_STANDBY_FULL ";") ? REMEDY_RELIEVE_STANDBY
                                                                        : REMEDY_USUAL,
                .advice = dir_option);
}

void standby_problems(struct problems *list, const struct cluster_facts *f)
{
    if (f->leader < 0) return;
    const struct status *leader = &f->nodes[f->leader].status;
    for (size_t i = 0; i < leader->standbys.n; i++) {
        struct buf option = {0};
        put_dialer_option(&option, f, &leader->standbys.v[i]);
        check_standby(list, f, &leader->standbys.v[i], (const char *)option.p);
        buf_free(&option);
    }
    if (leader->decoded.site == STATUS_SITE_DEMOTED) PROBLEM_ADD(list, DEMOTED, .remedy = REMEDY_USUAL);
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
    if (standby->damaged) fputs("; it has lost data", to);
    fputs(standby->has_copy ? "\n" : "; the clusters have no snapshot in common yet\n", to);
    if (!standby->error) return;
    char *error = escaped(standby->error);
    fprintf(to, "  stopped: %s\n", error);
    free(error);
}

void standby_print(FILE *to, const struct status *leader)
{
    if (leader->decoded.site == STATUS_SITE_STANDBY)
        fputs("this cluster is a standby; the newest files are under `latest` in its mount\n", to);
    for (size_t i = 0; i < leader->standbys.n; i++) print_standby(to, &leader->standbys.v[i]);
    for (size_t i = 0; i < leader->former_standbys.n; i++)
        fprintf(to, "former standby %s: remembered for a switch back; `quorumfs standby remove` ends its access\n",
                text_show(slice_str(leader->former_standbys.v[i].name)).text);
    if (status_nonzero(leader->promotion_keeps))
        fprintf(to, "kept from before the promotion: %s; `quorumfs standby release` returns them to the schedule\n",
                shown_count(leader->promotion_keeps, "snapshot", "snapshots").text);
    for (size_t i = 0; i < leader->volumes.n; i++) {
        const struct status_volume *v = &leader->volumes.v[i];
        if (v->volume.no_snapshots || v->volume.no_standby)
            fprintf(to, "  the volume %s is not copied, because it has %s\n", text_show(slice_str(v->path)).text,
                    v->volume.no_snapshots ? "no snapshots" : "--no-standby");
    }
}

static json_t *standby_json(const struct status_standby *standby)
{
    char *error = standby->error ? escaped(standby->error) : NULL;
    json_t *object =
        json_pack("{ss sI sI sI sI ss? sb}", "name", text_show(slice_str(standby->name)).text, "lag_seconds",
                  (json_int_t)standby->lag_seconds, "max_lag_seconds", (json_int_t)standby->max_lag_seconds,
                  "left_bytes", (json_int_t)standby->left, "skipped_ranges", (json_int_t)standby->skipped, "error",
                  error, "damaged", standby->damaged);
    free(error);
    return object;
}

void standby_set_json(const struct cluster_facts *f, json_t *object)
{
    const struct status *leader = f->leader < 0 ? NULL : &f->nodes[f->leader].status;
    json_t *list = json_array(), *former = json_array();
    for (size_t i = 0; leader && i < leader->former_standbys.n; i++)
        json_array_append_new(former, json_string(text_show(slice_str(leader->former_standbys.v[i].name)).text));
    for (size_t i = 0; leader && i < leader->standbys.n; i++)
        json_array_append_new(list, standby_json(&leader->standbys.v[i]));
    json_object_set_new(object, "site", leader ? json_string(leader->site ? leader->site : "primary") : json_null());
    json_object_set_new(object, "standbys", list);
    json_object_set_new(object, "former_standbys", former);
}
