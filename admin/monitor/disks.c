/* disks.c - see disks.h. */
#include "admin/monitor/disks.h"

#include "base/format.h"
#include "admin/client/words.h"
#include "admin/monitor/report.h"

#define ROW "  %-9s %-9s %8s %8s %8s  %s\n"

void disks_each(const struct node_facts *n, disk_fn *visit, void *ctx)
{
    for (size_t i = 0; !n->stranger && i < n->status.disks.n; i++) visit(ctx, n, &n->status.disks.v[i]);
}

struct table {
    FILE *to;
    bool has_heading;
};

static void print_row(void *arg, const struct node_facts *n, const struct status_disk *disk)
{
    struct table *table = arg;
    char node[32], size[SIZE_TEXT_MAX], available[SIZE_TEXT_MAX], used[SIZE_TEXT_MAX];
    if (!table->has_heading)
        fprintf(table->to, "%-11s %-9s %8s %8s %8s  %s\n", "disks:", "state", "size", "free", "used", "path");
    table->has_heading = true;
    snprintf(node, sizeof node, "node %" PRIu64, n->member.id);
    fprintf(table->to, ROW, node, disk->state, size_text(disk->size, size), size_text(disk->free, available),
            size_text(disk->used, used), disk->path);
    if (disk->note) fprintf(table->to, "    %s\n", disk->note);
}

void disks_print(FILE *to, const struct cluster_facts *f)
{
    struct table table = {.to = to};
    for (const struct node_facts *n = f->nodes; n < f->nodes + f->n; n++)
        if (n->is_member) disks_each(n, print_row, &table);
}

static void add_json(void *list, const struct node_facts *n, const struct status_disk *disk)
{
    json_array_append_new(list,
                          json_pack("{so ss sb sb sI sI sI so?}", "path", report_string(disk->path), "state",
                                    disk->state, "store", disk->number != 0, "faulty", disk->faulty, "size_bytes",
                                    (json_int_t)disk->size, "free_bytes", (json_int_t)disk->free, "used_bytes",
                                    (json_int_t)disk->used, "note", disk->note ? report_string(disk->note) : NULL));
}

json_t *disks_json(const struct node_facts *n)
{
    json_t *list = json_array();
    disks_each(n, add_json, list);
    return list;
}

static void add_problem(void *problems, const struct node_facts *n, const struct status_disk *disk)
{
    struct buf text = {0};
    if (!disk->faulty) return;
    buf_printf(&text, "node %" PRIu64 " cannot use the disk %s (%s)", n->member.id, disk->path, disk->state);
    json_array_append_new(problems, report_string((const char *)text.p));
    buf_free(&text);
}

void disks_problems(json_t *problems, const struct node_facts *n) { disks_each(n, add_problem, problems); }
