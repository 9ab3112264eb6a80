/* excerpts.c - see excerpts.h. */
#include "mr/job/excerpts.h"

#include <ctype.h>
#include <stdlib.h>

#include "mr/job/warning.h"
#include "mr/util.h"
#include "util/listing.h"

#define WARNING_KIND "stderr"

enum { LINES_MAX = 3, LINE_BYTES = 160, GROUPS_MAX = 256, GROUPS_SHOWN = 3, LOGS_KEPT = 10 };

/* Excerpts that differ only in their digits form a group, which keeps the first of them. */
struct group {
    uint32_t checksum, count;
    char *log;
    struct buf lines;
};

struct mr_excerpts {
    uint32_t attempts, groups_n;
    struct group groups[GROUPS_MAX];
};

void mr__excerpt_attach(struct buf *warnings, struct slice text)
{
    struct slice lines[LINES_MAX];
    size_t count = 0;
    while (text.n && count < LINES_MAX) {
        const uint8_t *lf = memrchr(text.p, '\n', text.n);
        struct slice line = slice_after(text, lf ? (size_t)(lf - text.p) + 1 : 0);
        text.n -= line.n + (lf != NULL);
        if (text_trim(line).n) lines[count++] = slice_of(line.p, min_u64(line.n, LINE_BYTES));
    }
    while (count) mr__warn_as(warnings, slice_str(WARNING_KIND), lines[--count]);
}

/* Returns NULL if the lines need a new group and the table is full. */
static struct group *group_of(struct mr_excerpts *all, struct slice lines)
{
    uint32_t checksum = 0;
    for (size_t i = 0; i < lines.n; i++)
        if (!isdigit(lines.p[i])) checksum = crc32c(checksum, lines.p + i, 1);
    for (uint32_t i = 0; i < all->groups_n; i++)
        if (all->groups[i].checksum == checksum) return &all->groups[i];
    if (all->groups_n == GROUPS_MAX) return NULL;
    struct group *group = &all->groups[all->groups_n++];
    group->checksum = checksum;
    put_bytes(&group->lines, lines);
    return group;
}

void mr__excerpts_collect(struct mr_excerpts **all, struct buf *warnings, const char *phase, uint32_t task,
                          uint32_t attempt)
{
    SCOPED_BUF lines = {0};
    mr__warnings_extract(warnings, slice_str(WARNING_KIND), &lines);
    if (lines.n == 0) return;
    if (!*all) *all = xcalloc(1, sizeof **all);
    (*all)->attempts++;
    struct group *group = group_of(*all, buf_slice(&lines));
    if (group && group->count++ == 0) group->log = str_printf(MR_LOG_NAME, phase, task, attempt);
}

static int rarest_first(const void *left, const void *right)
{
    const struct group *a = left, *b = right;
    if (a->count != b->count) return a->count < b->count ? -1 : 1;
    return strverscmp(a->log, b->log);
}

void mr__excerpts_report(struct mr_excerpts *all, const char *job_directory, struct buf *out)
{
    qsort(all->groups, all->groups_n, sizeof *all->groups, rarest_first);
    buf_printf(out, "%u successful attempt%s wrote to stderr", all->attempts, all->attempts == 1 ? "" : "s");
    for (uint32_t i = 0; i < min_u64(all->groups_n, GROUPS_SHOWN); i++) {
        const struct group *group = &all->groups[i];
        struct slice rest = buf_slice(&group->lines);
        buf_printf(out, "\n  %s/stderr/%s", job_directory, group->log);
        if (group->count > 1) buf_printf(out, " (like %u more)", group->count - 1);
        buf_printf(out, " ends with:");
        for (struct slice line; mr__warnings_next(&rest, &line);) buf_printf(out, "\n    | %.*s", (int)line.n, line.p);
    }
    if (all->groups_n > GROUPS_SHOWN) buf_printf(out, "\n  further logs in that directory have other messages");
}

static bool shows_rare_message(const struct mr_excerpts *all, const char *log)
{
    for (uint32_t i = 0; all && i < min_u64(all->groups_n, LOGS_KEPT); i++)
        if (strcmp(all->groups[i].log, log) == 0) return true;
    return false;
}

void mr__excerpts_prune_logs(const struct mr_excerpts *all, const char *job_directory)
{
    SCOPED_TEXT path = str_printf("%s/stderr", job_directory);
    LISTING(logs, path);
    unsigned others = 0;
    while (listing_next(&logs))
        if (*logs.name != '.' && !shows_rare_message(all, logs.name) && ++others > LOGS_KEPT)
            mr__remove_in(path, logs.name);
}

void mr__excerpts_free(struct mr_excerpts *all)
{
    for (uint32_t i = 0; all && i < all->groups_n; i++) {
        free(all->groups[i].log);
        buf_free(&all->groups[i].lines);
    }
    free(all);
}
