/* map.c - the map tasks of a join (job/join.h).
 *
 * In a join that shuffles, a pair's value is a byte for its table (enum mr_join_side) and the row's text. For the
 * input, the row's place lies between them, as three varints. The other table has the first map tasks, so its rows of
 * a key reach the reducer before those of the input. */
#include <stdlib.h>

#include "mr/input/source.h"
#include "mr/job/join.h"
#include "mr/join/join_rows.h"
#include "mr/task/skip.h"
#include "mr/cells/varint.h"
#include "mr/join/lookup.h"
#include "mr/util.h"

#define BATCH_ROWS   32U /* They wait for their part of the hash table together. */
#define BATCH_BYTES  (64UL * KIB)
#define CACHED_BYTES (256UL * KIB) /* A table up to this size is searched at once. */

struct mapper {
    struct program_context c;
    const struct mr_join *join;
    struct mr_join_scan scan;
    struct mr_lookup *lookup;
    struct collect *out;
    struct mr_folder *folder; /* of a summary */
    uint64_t folded;
    struct buf line;
    struct buf batch; /* the key and the text of each waiting row */
    struct waiting {
        uint64_t hash;
        size_t at, key_bytes, text_bytes;
        uint64_t offset;
    } rows[BATCH_ROWS];
    size_t rows_n;
    int64_t matched;
};

static int output_result(struct mapper *m) { return mr__collect_result(m->out, m->scan.why); }

static void note_unmatched(struct mapper *m, uint64_t offset)
{
    mr__account_note(m->c.counters->account, MR_ROWS_UNMATCHED, 1, (struct mr_place){m->c.task, m->c.file, offset},
                     (struct slice){0});
}

/* ---- a join that shuffles ---- */

/* Rows of the input with an empty key all go to a key that the other table never has. */
static int shuffle_row(void *arg, struct slice key, struct slice text, struct mr_place place)
{
    struct mapper *m = arg;
    bool is_other = m->scan.side == MR_JOIN_OTHER;
    m->c.counters->account->other_used += is_other;
    if (key.n == 0 && (is_other || m->join->kind == MR_JOIN_INNER)) {
        if (!is_other) note_unmatched(m, place.offset);
        return 0;
    }
    buf_clear(&m->line);
    put_u8(&m->line, is_other ? MR_JOIN_OTHER : MR_JOIN_INPUT);
    if (!is_other) {
        mr__put_varint(&m->line, place.task);
        mr__put_varint(&m->line, place.file);
        mr__put_varint(&m->line, place.offset);
    }
    put_bytes(&m->line, text);
    mr__collect_pair(m->out, key, buf_slice(&m->line));
    return output_result(m);
}

/* ---- a join in memory ---- */

static void emit_line(struct mapper *m)
{
    mr__collect_pair(m->out, buf_slice(&m->line), (struct slice){0});
    buf_clear(&m->line);
}

static void match_row(struct mapper *m, uint64_t hash, struct slice key, struct slice text, uint64_t offset)
{
    struct mr_matches matches = mr__lookup_find(m->lookup, hash, key);
    if (matches.next)
        m->matched++;
    else
        note_unmatched(m, offset);
    if (!matches.next && m->join->kind != MR_JOIN_INNER) {
        mr__join_put_unmatched(&m->line, m->join, text);
        emit_line(m);
    }
    for (struct slice added; m->join->kind != MR_JOIN_ANTI && mr__matches_next(&matches, &added);) {
        put_bytes(&m->line, text);
        put_bytes(&m->line, added);
        emit_line(m);
    }
}

/* Adds the waiting rows to the table, or looks them up in it. */
static int flush_batch(struct mapper *m)
{
    const struct waiting *end = m->rows + m->rows_n;
    bool fits = true;
    for (const struct waiting *row = m->rows; row < end; row++) mr__lookup_prefetch_entry(m->lookup, row->hash);
    for (const struct waiting *row = m->rows; row < end; row++) {
        struct slice key = slice_of(m->batch.p + row->at, row->key_bytes);
        struct slice text = slice_of(key.p + key.n, row->text_bytes);
        if (m->scan.side == MR_JOIN_INPUT)
            match_row(m, row->hash, key, text, row->offset);
        else
            fits &= mr__lookup_add(m->lookup, row->hash, key, text);
    }
    m->rows_n = 0;
    buf_clear(&m->batch);
    return fits ? output_result(m) : mr__input_error(m->scan.why, -ESTALE, m->c.path);
}

static int batch_row(void *arg, struct slice key, struct slice text, struct mr_place place)
{
    struct mapper *m = arg;
    if (key.n == 0 && m->scan.side == MR_JOIN_OTHER) return 0;
    uint64_t hash = mr__lookup_hash(key);
    if (m->scan.side == MR_JOIN_INPUT && m->lookup->used <= CACHED_BYTES) {
        match_row(m, hash, key, text, place.offset);
        return output_result(m);
    }
    mr__lookup_prefetch_slot(m->lookup, hash);
    m->rows[m->rows_n++] = (struct waiting){hash, m->batch.n, key.n, text.n, place.offset};
    put_bytes(&m->batch, key);
    put_bytes(&m->batch, text);
    return m->rows_n == BATCH_ROWS || m->batch.n >= BATCH_BYTES ? flush_batch(m) : 0;
}

/* A row that is left out still shows how the numbers of the others are written. */
static bool summarize_row(void *arg, struct mr_join_summary *s, struct mr_rows *rows, struct slice key,
                          const struct mr_line *line, bool is_ascii)
{
    struct mapper *m = arg;
    struct mr_matches matches = mr__lookup_find(m->lookup, mr__lookup_hash(key), key);
    bool has_match = matches.next;
    if (m->join->kind == (has_match ? MR_JOIN_ANTI : MR_JOIN_INNER)) {
        mr__rows_observe(rows, *line);
    } else {
        uint64_t added = mr__join_summary_add(s, line, is_ascii, &matches, m->folder);
        if (!added) return false;
        m->folded += added;
    }
    m->matched += has_match;
    if (!has_match) mr__rows_note(rows, MR_ROWS_UNMATCHED);
    return true;
}

/* ---- the task ---- */

static bool skip_row(void *arg, uint64_t offset, uint64_t length, size_t error_at)
{
    struct mapper *m = arg;
    m->c.skip->last = (struct skip_range){.off = offset, .len = length};
    return mr__skip_in_place(&m->c, m->scan.why, error_at);
}

static void count_input(void *arg, uint64_t bytes)
{
    struct mapper *m = arg;
    m->c.counters->built_in[MR_INPUT_BYTES] += bytes;
    m->c.touch(m->c.arg, bytes);
}

/* Not every task loads the table, so its bytes count for none. */
static void show_life(void *arg, uint64_t bytes)
{
    struct mapper *m = arg;
    m->c.touch(m->c.arg, 0);
}

/* Reads the task's files from `first` up to `end`. Only its file 0 may be a part of one. */
static int scan_files(struct mapper *m, const struct task *t, uint32_t first, uint32_t end)
{
    int rc = 0;
    for (uint32_t i = first; i < end && rc == 0; i++) {
        struct input_file file = mr__task_file(t, i);
        m->c.path = mr__input_name(&file);
        m->c.file = i;
        if (file.size) rc = mr__join_scan(&m->scan, &file, i ? 0 : t->off, i ? file.size : t->len);
        if (rc == 0) rc = flush_batch(m);
    }
    return rc;
}

static int load_table(struct mapper *m, const struct task *t, uint32_t first)
{
    m->scan.side = MR_JOIN_OTHER;
    m->scan.progress = show_life;
    mr__lookup_open(m->lookup, m->join->other.rows, m->join->other.bytes);
    int rc = scan_files(m, t, first, t->more_n + 1);
    if (rc < 0) mr__lookup_close(m->lookup);
    return rc;
}

static void release_lookup(void *lookup)
{
    mr__lookup_close(lookup);
    free(lookup);
}

/* A join in memory loads the other table unless an earlier task has. */
static int map(const struct program_context *c, const struct task *t, struct mr_kept *kept, struct collect *out,
               struct buf *why)
{
    if (!kept->state) *kept = (struct mr_kept){xcalloc(1, sizeof(struct mr_lookup)), release_lookup};
    struct mr_lookup *lookup = kept->state;
    struct mapper m = {.c = *c, .join = &c->format->table.join, .lookup = lookup, .out = out};
    bool in_memory = mr__joins_in_memory(c->format);
    uint32_t other_files = in_memory ? m.join->other.files : 0;
    if (other_files > t->more_n) return -EBADMSG;
    uint32_t own_files = t->more_n + 1 - other_files;
    m.scan = (struct mr_join_scan){.format = c->format,
                                   .row = in_memory ? batch_row : shuffle_row,
                                   .summarize = summarize_row,
                                   .arg = &m,
                                   .warnings = &c->counters->warnings,
                                   .why = why,
                                   .task = &m.c};
    m.folder = mr__collect_folder(out);
    mr__account_of(c->counters, c->format);
    buf_reserve(&m.batch, BATCH_BYTES);
    /* The first task counts the cells that --missing empties, also if it is retried after others. */
    if (in_memory && t->no == 0 && c->format->table.query && lookup->slots) mr__lookup_close(lookup);
    int rc = in_memory && !lookup->slots ? load_table(&m, t, own_files) : 0;
    m.scan.side = t->no < m.join->other.maps ? MR_JOIN_OTHER : MR_JOIN_INPUT;
    m.scan.skip = c->skip ? skip_row : NULL;
    m.scan.progress = count_input;
    if (rc == 0) rc = scan_files(&m, t, 0, own_files);
    mr__collect_count(out, m.folded);
    if (m.matched) mr__counters_add(c->counters, slice_str(MR_JOIN_MATCHED), m.matched);
    buf_free(&m.line);
    buf_free(&m.batch);
    return rc;
}

const struct mr_task_kind mr__join_tasks = {.map = map, .reduce = mr__join_reduce};
