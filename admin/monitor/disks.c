/* disks.c - see disks.h. */
#include "admin/monitor/disks.h"

#include "base/format.h"
#include "admin/client/words.h"
#include "admin/monitor/report.h"
#include "util/text.h"

#define LIST_ROW "%-4s %-5s %-8s %7s %7s %7s %5s %5s %8s  %s\n"
#define ROW      "  %-9s %-9s %8s %8s %8s  %s\n"

void disks_each(const struct node_facts *n, disk_fn *visit, void *ctx)
{
    for (size_t i = 0; !n->stranger && i < n->status.disks.n; i++) visit(ctx, n, &n->status.disks.v[i]);
}

const struct status_disk *disks_of_log(const struct node_facts *n)
{
    return n->status.disks.n > 1 && n->status.disks.v[0].number == 0 ? &n->status.disks.v[0] : NULL;
}

/* A command that ends a note has the disk's path, which the node can quote only if it has no unusual characters. */
static void put_final_command(struct buf *out, const struct node_facts *n, const struct status_disk *disk)
{
    if (disk->advice.step == DISK_STEP_CONSENT) {
        text_shell_option(out, "touch", disk->exact_path);
        buf_printf(out, "/" STORE_CONSENT);
        return;
    }
    bool adds = disk->advice.step == DISK_STEP_ADD;
    text_shell_option(out, adds ? "quorumfs disk add" : "quorumfs disk replace", disk->exact_path);
    if (n->status.machine_dir) text_shell_option(out, "--dir", n->status.machine_dir);
}

/* A command either ends the note, or is in backquotes. */
struct disk_note disks_note(const struct node_facts *n, const struct status_disk *disk)
{
    struct disk_note note;
    struct buf text = {0};
    const char *rest = disk->note;
    bool final = disk->advice.command_at != 0;
    for (const char *command; !final && n->status.machine_dir && (command = strstr(rest, "`quorumfs disk "));) {
        const char *end = strchrnul(command + 1, '`');
        buf_printf(&text, "%.*s", (int)(end - rest), rest);
        text_shell_option(&text, "--dir", n->status.machine_dir);
        rest = end;
    }
    if (final) {
        buf_printf(&text, "%.*s", (int)disk->advice.command_at - 1, rest);
        put_final_command(&text, n, disk);
    } else {
        buf_printf(&text, "%s", rest);
    }
    snprintf(note.text, sizeof note.text, "%s", (const char *)text.p);
    buf_free(&text);
    return note;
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
    if (disk->note) fprintf(table->to, "    %s\n", disks_note(n, disk).text);
}

void disks_print(FILE *to, const struct cluster_facts *f)
{
    struct table table = {.to = to};
    for (const struct node_facts *n = f->nodes; n < f->nodes + f->n; n++)
        if (n->is_member) disks_each(n, print_row, &table);
}

/* Returns false if the node has had no use for the cache. */
static bool has_ssd_cache(const struct node_facts *n, const struct status_disk *disk)
{
    return disk->number == 0 &&
           (status_nonzero(n->status.ssd_cache_bytes) || status_nonzero(n->status.ssd_cache_hits) ||
            status_nonzero(n->status.ssd_cache_misses));
}

static void print_ssd_cache(FILE *to, const struct status *status)
{
    char size[SIZE_TEXT_MAX];
    uint64_t hits = status_or(status->ssd_cache_hits, 0), reads = hits + status_or(status->ssd_cache_misses, 0);
    fprintf(to, "     SSD cache: %s, counted as free", size_text(status_or(status->ssd_cache_bytes, 0), size));
    if (reads) fprintf(to, "; hit rate %" PRIu64 "%% (%" PRIu64 " of %" PRIu64 ")", hits * 100 / reads, hits, reads);
    fputc('\n', to);
}

static void print_with_errors(void *to, const struct node_facts *n, const struct status_disk *disk)
{
    char node[32], size[SIZE_TEXT_MAX], available[SIZE_TEXT_MAX], used[SIZE_TEXT_MAX];
    snprintf(node, sizeof node, "%" PRIu64, n->member.id);
    fprintf(to, LIST_ROW, node, disk->number ? "store" : "data", disk->state, size_text(disk->size, size),
            size_text(disk->free, available), size_text(disk->used, used), shown_number(disk->read_errors).text,
            shown_number(disk->write_errors).text, shown_number(disk->checksum_errors).text, disk->path);
    if (disk->note) fprintf(to, "     %s\n", disks_note(n, disk).text);
    if (has_ssd_cache(n, disk)) print_ssd_cache(to, &n->status);
}

void disks_print_list(FILE *to, const struct cluster_facts *f)
{
    fprintf(to, LIST_ROW, "node", "kind", "state", "size", "free", "used", "read", "write", "checksum", "path");
    for (const struct node_facts *n = f->nodes; n < f->nodes + f->n; n++) {
        if (!n->is_member) continue;
        if (!n->answered || n->stranger) fprintf(to, "%-4" PRIu64 " no answer\n", n->member.id);
        disks_each(n, print_with_errors, to);
    }
}

static json_t *count_json(struct status_number n) { return n.known ? json_integer((json_int_t)n.value) : json_null(); }

static void add_json(void *list, const struct node_facts *n, const struct status_disk *disk)
{
    json_array_append_new(list, json_pack("{so ss sb sb sI sI sI so? so so so}", "path", report_string(disk->path),
                                          "state", disk->state, "store", disk->number != 0, "faulty", disk->faulty,
                                          "size_bytes", (json_int_t)disk->size, "free_bytes", (json_int_t)disk->free,
                                          "used_bytes", (json_int_t)disk->used, "note",
                                          disk->note ? report_string(disks_note(n, disk).text) : NULL, "read_errors",
                                          count_json(disk->read_errors), "write_errors", count_json(disk->write_errors),
                                          "checksum_errors", count_json(disk->checksum_errors)));
    if (!has_ssd_cache(n, disk)) return;
    json_object_set_new(json_array_get(list, json_array_size(list) - 1), "ssd_cache",
                        json_pack("{so so so}", "size_bytes", count_json(n->status.ssd_cache_bytes), "hits",
                                  count_json(n->status.ssd_cache_hits), "misses",
                                  count_json(n->status.ssd_cache_misses)));
}

json_t *disks_json(const struct node_facts *n)
{
    json_t *list = json_array();
    disks_each(n, add_json, list);
    return list;
}

static enum problem_remedy remedy_of(const struct node_facts *n, const struct status_disk *disk)
{
    if (status_disk_is(disk, LOG_DISK_HANGING)) return REMEDY_CHECK_DISK;
    if (status_disk_is(disk, LOG_DISK_FOREIGN)) return REMEDY_CORRECT_DISK;
    if (disk->advice.step == DISK_STEP_ADD) return REMEDY_DISK_NOTE; /* The disk can stay. */
    if (!status_nonzero(n->status.tls_ca)) return REMEDY_ACCEPT_BY_HAND;
    return status_disk_is(disk, LOG_DISK_MISSING) ? REMEDY_MOUNT_DISK : REMEDY_USUAL;
}

static void add_problem(void *list, const struct node_facts *n, const struct status_disk *disk)
{
    if (!disk->faulty) return;
    struct disk_note note = disk->note ? disks_note(n, disk) : (struct disk_note){""};
    PROBLEM_ADD(list, DISK_FAULTY, .node = n, .kind = "disk", .name = disk->exact_path, .detail = disk->state,
                .remedy = remedy_of(n, disk), .advice = note.text, .grade = status_disk_is(disk, LOG_DISK_FAILED));
}

void disks_problems(struct problems *list, const struct node_facts *n) { disks_each(n, add_problem, list); }
