/* grep.c - the lines that match a regular expression, as "FILE:OFFSET:LINE", in the order of files and offsets.
 *
 *   --set pattern=ERE        what to look for (extended regular expression, POSIX)
 *   --set ignore-case=1      --set invert=1 (the lines that do not match)
 *
 * The parts together are in order (--partition range is its default). The key is the file's path, a NUL, and the offset
 * in eight bytes, the highest first. */
#include <stdlib.h>
#include <string.h>

#include "mr/rows/apps/apps.h"
#include "mr/cells/pattern.h"
#include "mr/job/warning.h"
#include "mr/rows/context.h"
#include "mr/util.h"

#define KEY_TAIL 9u /* the NUL and the offset */

struct grep {
    const struct format *format;
    struct pattern *pattern;
    bool invert;
    struct buf made;
};

static int grep_begin(struct mr_ctx *c)
{
    const struct program_context *task = mr__context_task(c);
    const char *text = c->param(c, "pattern");
    struct grep g = {.format = task->format};
    SCOPED_BUF why = {0};
    bool ignore_case;

    if (!text) c->fail(c, "grep requires --set pattern=REGEX");
    if (!text || !flag_of(c, "grep", "ignore-case", &ignore_case) || !flag_of(c, "grep", "invert", &g.invert)) return 1;
    g.pattern = mr__pattern_get(text, ignore_case, mr__reads_bytes(g.format), &why);
    if (!g.pattern) c->fail(c, "grep: %.*s", (int)why.n, why.p);
    if (!g.pattern) return 1;
    if (task->counters && !mr__pattern_is_linear(g.pattern))
        mr__warn(&task->counters->warnings, "the pattern has a back reference, so long lines may be slow");
    c->user = memcpy(xmalloc(sizeof g), &g, sizeof g);
    return 0;
}

static int grep_end(struct mr_ctx *c)
{
    struct grep *g = c->user;
    buf_free(&g->made);
    free(g);
    c->user = NULL;
    return 0;
}

static struct mr_bytes result_line(struct grep *g, struct slice path, uint64_t offset, struct slice line)
{
    char digits[MR_DECIMAL_MAX];
    buf_clear(&g->made);
    put_bytes(&g->made, path);
    put_u8(&g->made, ':');
    put_bytes(&g->made, mr__decimal(digits, (int64_t)offset));
    put_u8(&g->made, ':');
    put_bytes(&g->made, line);
    return mr__bytes(buf_slice(&g->made));
}

/* A record of several lines matches if one of them does. */
static bool matches(struct grep *g, struct slice record)
{
    for (size_t n; g->format->record_lines && (n = mr__find(record, '\n')) < record.n; record = slice_after(record, n + 1))
        if (mr__pattern_matches(g->pattern, slice_of(record.p, n))) return true;
    return mr__pattern_matches(g->pattern, record);
}

static void test_line(struct mr_ctx *c, const char *path, uint64_t offset, struct slice line)
{
    struct grep *g = c->user;
    if (matches(g, line) == g->invert) return;
    if (g->format->order.map_only) {
        c->emit(c, result_line(g, slice_str(path), offset, line), (struct mr_bytes){"", 0});
        return;
    }
    buf_clear(&g->made);
    buf_append(&g->made, path, strlen(path) + 1);
    store_be64(buf_extend(&g->made, sizeof offset), offset);
    c->emit(c, mr__bytes(buf_slice(&g->made)), mr__bytes(line));
}

static int grep_map(struct mr_ctx *c, const struct mr_record *r)
{
    struct grep *g = c->user;
    struct slice rest = slice_of(r->text.p, r->text.n);

    if (g->format->input == MR_IN_CSV || g->format->record_lines || g->format->table.columns || g->format->table.query) {
        test_line(c, r->path, r->offset, rest);
        return 0;
    }
    while (rest.n) {
        size_t hit = g->invert ? 0 : mr__pattern_candidate(g->pattern, rest);
        if (hit == rest.n) break;
        if (hit) { /* on to the line that has it */
            const uint8_t *before = memrchr(rest.p, '\n', hit);
            if (before) rest = slice_after(rest, (size_t)(before - rest.p) + 1);
        }
        size_t n = mr__find(rest, '\n');
        bool crlf = n && rest.p[n - 1] == '\r' && !g->format->text.untouched;
        test_line(c, r->path, r->offset + r->text.n - rest.n, slice_of(rest.p, n - crlf));
        rest = slice_after(rest, min_u64(n + 1, rest.n));
    }
    return 0;
}

static int grep_reduce(struct mr_ctx *c, struct mr_bytes key, struct mr_values *values)
{
    if (key.n < KEY_TAIL) {
        c->fail(c, "the reducer grep works only on the output of the mapper grep");
        return 1;
    }
    uint64_t offset = load_be64(key.p + key.n - sizeof offset);
    for (struct mr_bytes v; values->next(values, &v);)
        c->emit_line(c, result_line(c->user, slice_of(key.p, key.n - KEY_TAIL), offset, slice_of(v.p, v.n)));
    return 0;
}

const struct mr_app mr__app_grep = {.abi = MR_ABI,
                                    .unit = MR_BLOCK,
                                    .begin = grep_begin,
                                    .end = grep_end,
                                    .map = grep_map,
                                    .reduce = grep_reduce,
                                    .partition = MR_PARTITION_RANGE};
