/* lab_task.c - map, reduce and merge in the lab's files (lab.h). What is larger than memory goes through the same
 * sorted runs as in any other job.
 *
 * Failure modes: a file that is missing or no stream of objects (named), bytes that JSON cannot carry, disk full. */
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "mr/shuffle/collect.h"
#include "mr/task/lab_files.h"
#include "mr/util.h"

#define WRITE_BYTES MIB

char *mr__lab_map_file(const struct job *j, uint32_t m, uint32_t r)
{
    return str_printf("%s/mrtmp.%s-%u-%u", j->attempts, j->lab, m, r);
}

char *mr__lab_result_file(const struct job *j, uint32_t r)
{
    return str_printf("%s/mrtmp.%s-res-%u", j->attempts, j->lab, r);
}

char *mr__lab_merged_file(const struct job *j) { return str_printf("%s/mrtmp.%s", j->attempts, j->lab); }

/* ---- writing a file that appears whole ---- */

struct writer {
    struct sink sink;
    char *path, *temp;
    int fd;
    struct buf buf;
    struct buf *why;
};

static int cannot(struct buf *why, int rc, const char *what, const char *path)
{
    if (why->n == 0) buf_printf(why, "cannot %s %s: %s", what, path, err_text(rc));
    return rc;
}

static void flush(struct writer *w)
{
    if (w->sink.err == 0) w->sink.err = file_write_all(w->fd, w->buf.p, w->buf.n);
    if (w->sink.err) cannot(w->why, w->sink.err, "write", w->path);
    buf_clear(&w->buf);
}

static void write_object(struct sink *s, struct slice key, struct slice value)
{
    struct writer *w = container_of(s, struct writer, sink);
    if (s->err) return;
    if (!mr__lab_put(&w->buf, key, value)) {
        buf_printf(w->why, "the key '%.*s' or its value is not valid UTF-8, which the lab's JSON files require",
                   (int)min_u64(key.n, 100), key.p);
        s->err = -EILSEQ;
    }
    if (w->buf.n >= WRITE_BYTES) flush(w);
}

static void write_line(struct sink *s, struct slice key, struct slice value)
{
    struct writer *w = container_of(s, struct writer, sink);
    put_bytes(&w->buf, key);
    buf_printf(&w->buf, ": ");
    put_bytes(&w->buf, value);
    put_u8(&w->buf, '\n');
    if (w->buf.n >= WRITE_BYTES) flush(w);
}

/* Takes over `path`. */
static int writer_open(struct writer *w, char *path, struct buf *why)
{
    *w = (struct writer){.sink.pair = write_object, .path = path, .why = why};
    w->temp = str_printf("%s.tmp-%d", path, (int)getpid());
    w->fd = open(w->temp, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0666);
    if (w->fd >= 0) return 0;
    w->sink.err = -errno;
    return cannot(why, w->sink.err, "create", w->temp);
}

static int writer_close(struct writer *w, int rc)
{
    if (rc == 0) flush(w);
    if (rc == 0) rc = w->sink.err;
    if (rc == 0 && rename(w->temp, w->path) < 0) rc = cannot(w->why, -errno, "create", w->path);
    if (rc == 0 && (rc = file_sync(w->fd)) < 0) cannot(w->why, rc, "sync", w->path);
    if (w->fd >= 0) close(w->fd);
    if (rc < 0 && w->fd >= 0) unlink(w->temp);
    buf_free(&w->buf);
    free(w->temp);
    free(w->path);
    return rc;
}

/* ---- map ---- */

static int spread_part(const struct job *j, uint32_t m, uint32_t r, const char *run, const char *dir, struct buf *why)
{
    struct run_source source = {.path = (char *)(uintptr_t)run, .parts = j->reducers, .part = r};
    struct merge_options o = {.dir = dir, .name = "lab", .memory = j->memory};
    struct slice key, value;
    struct merge *in = NULL;
    struct writer w;

    int rc = mr__merge_open(&source, 1, &o, &in, NULL);
    if (rc < 0) return cannot(why, rc, "read", run);
    rc = writer_open(&w, mr__lab_map_file(j, m, r), why);
    struct sorted *s = mr__merge_sorted(in);
    while (rc == 0 && w.sink.err == 0 && s->next(s, &key, &value)) write_object(&w.sink, key, value);
    if (rc == 0 && s->err) rc = cannot(why, s->err, "read", run);
    rc = writer_close(&w, rc);
    mr__merge_close(in);
    return rc;
}

int mr__lab_spread(const struct job *j, uint32_t m, const char *run, const char *dir, struct buf *why)
{
    int rc = 0;
    for (uint32_t r = 0; r < j->reducers && rc == 0; r++) rc = spread_part(j, m, r, run, dir, why);
    return rc;
}

/* ---- reading ---- */

/* Takes over `path`. */
static int collect_file(struct collect *to, char *path, struct buf *why)
{
    SCOPED_BUF text = {0}, key = {0}, value = {0};
    int rc = file_read(path, SIZE_MAX, &text), got = 0;
    if (rc < 0) cannot(why, rc, "read", path);
    struct slice rest = buf_slice(&text), what;

    while (rc == 0 && (got = mr__lab_get(&rest, &key, &value)) > 0)
        mr__collect_pair(to, buf_slice(&key), buf_slice(&value));
    if (rc == 0 && got < 0) {
        buf_printf(why, "%s is not a stream of JSON objects with Key and Value", path);
        rc = got;
    }
    if (rc == 0) rc = mr__collect_error(to, &what);
    free(path);
    return rc;
}

/* All pairs of the files by key: of the map files for a reduce task, or of the results for the merge. */
struct gathering {
    const struct job *job;
    const char *dir;
    struct buf *why;
    uint32_t n, r;
    int (*use)(struct gathering *g, struct sorted *in);
    const struct program *program; /* NULL: the merge */
    const struct program_context *c;
};

static int gather(struct gathering *g)
{
    SCOPED_TEXT run = str_printf("%s/lab-%d", g->dir, (int)getpid());
    struct collect_options co = {
        .parts = 1, .format = &mr__format_default, .memory = g->job->memory, .dir = g->dir, .name = "lab"};
    struct merge_options mo = {.dir = g->dir, .name = "lab", .memory = g->job->memory};
    struct run_source source = {.path = run, .parts = 1};
    struct collect *all = mr__collect_new(&co);
    struct merge *in = NULL;
    int rc = 0;

    for (uint32_t i = 0; i < g->n && rc == 0; i++)
        rc = collect_file(all, g->program ? mr__lab_map_file(g->job, i, g->r) : mr__lab_result_file(g->job, i), g->why);
    if (rc == 0) rc = mr__collect_finish(all, run, NULL, NULL);
    mr__collect_free(all);
    if (rc == 0) rc = mr__merge_open(&source, 1, &mo, &in, NULL);
    if (rc == 0) rc = g->use(g, mr__merge_sorted(in));
    if (rc < 0) cannot(g->why, rc, "sort in", g->dir);
    mr__merge_close(in);
    unlink(run);
    return rc;
}

/* ---- reduce and merge ---- */

static int reduce(struct gathering *g, struct sorted *in)
{
    struct writer w;
    int rc = writer_open(&w, mr__lab_result_file(g->job, g->r), g->why);
    if (rc == 0) rc = mr__program_reduce(g->program, PROGRAM_REDUCE, g->c, in, &w.sink, g->why);
    return writer_close(&w, rc);
}

int mr__lab_reduce(const struct job *j, const struct program *p, const struct program_context *c, uint32_t r,
                   const char *dir, struct buf *why)
{
    struct gathering g = {
        .job = j, .dir = dir, .why = why, .n = j->lab_maps, .r = r, .use = reduce, .program = p, .c = c};
    return gather(&g);
}

static int merge(struct gathering *g, struct sorted *in)
{
    struct slice key, value;
    struct writer w;
    int rc = writer_open(&w, mr__lab_merged_file(g->job), g->why);
    while (rc == 0 && w.sink.err == 0 && in->next(in, &key, &value)) write_line(&w.sink, key, value);
    return writer_close(&w, rc == 0 ? in->err : rc);
}

int mr__lab_merge(const struct job *j, const char *dir, struct buf *why)
{
    struct gathering g = {.job = j, .dir = dir, .why = why, .n = j->reducers, .use = merge};
    return gather(&g);
}
