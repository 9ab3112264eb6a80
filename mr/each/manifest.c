/* manifest.c - see manifest.h.
 *
 * In the output of --update, .mr-update/manifest is the line `quorumfs mr manifest 2` and then records of a u32 CRC
 * and a bytes32 body. A body is bytes32 input; u64 stamp, version, digest, recipe, scripts (mr/each/manifest.h); and
 * bytes32 results. A result is bytes32 name and u8 directory, and otherwise also u64 size and i64 mtime. Names
 * include their NUL. The digest of an update also covers the contents of an input of up to 256 MiB. A body may end
 * with a bytes32 origin: bytes32 input directory and mount point, and u64 hashes that identify that directory and
 * the filesystem (mr/plan/origin.c). Since 0.9.0, it may end with a bytes32 earlier directory that still had the
 * input. Version 1, which 0.7.0 wrote, has no origins, and is rewritten before its first new record. An origin that
 * was taken from a job's directory has the filesystem 0. The entry with the empty input has an origin if the inputs
 * of its plain job were recorded. */
#include "mr/each/manifest.h"

#include <stdlib.h>

#include "mr/job/name_map.h"
#include "mr/plan/origin.h"
#include "mr/plan/split.h"
#include "mr/util.h"

#define SPARE_RECORDS 64U

struct mr_manifest {
    struct buf entries;     /* struct mr_manifest_entry */
    struct omap *positions; /* in `entries`, by input */
    struct buf *logs;       /* The entries point into them. */
    size_t logs_n, records;
};

/* A name must not lead out of the output. */
static const char *get_name(struct reader *r)
{
    const char *name = mr__get_string(r);
    for (const char *part = name; *part; part += *part == '/') {
        size_t length = strcspn(part, "/");
        if (strncmp(part, "..", length) == 0) r->bad = true;
        part += length;
    }
    return name;
}

void mr__made_put(struct buf *list, const char *name, const struct stat *st)
{
    check(*name);
    mr__put_string(list, name);
    put_u8(list, S_ISDIR(st->st_mode));
    if (S_ISDIR(st->st_mode)) return;
    put_u64(list, (uint64_t)st->st_size);
    put_i64(list, mr__mtime(st));
}

bool mr__made_next(struct slice *list, struct mr_made *out)
{
    if (list->n == 0) return false;
    struct reader r = reader_of(*list);
    *out = (struct mr_made){.name = get_name(&r)};
    out->is_directory = get_u8(&r);
    if (!out->is_directory) {
        out->size = get_u64(&r);
        out->mtime_ns = get_i64(&r);
    }
    if (r.bad || !*out->name) return false;
    out->encoded = slice_of(list->p, list->n - reader_left(&r));
    *list = slice_after(*list, out->encoded.n);
    return true;
}

void mr__made_put_restored(struct buf *list, const struct mr_made *made)
{
    const struct stat restored = {.st_mode = made->is_directory ? S_IFDIR : S_IFREG,
                                  .st_size = (off_t)made->size,
                                  .st_mtim.tv_sec = made->mtime_ns / (int64_t)NS_PER_S};
    mr__made_put(list, made->name, &restored);
}

bool mr__made_matches(const struct mr_made *made, const struct stat *st)
{
    SCOPED_BUF now = {0}, restored = {0};
    mr__made_put(&now, made->name, st);
    mr__made_put_restored(&restored, made);
    return slice_eq(buf_slice(&now), made->encoded) || slice_eq(buf_slice(&now), buf_slice(&restored));
}

void mr__manifest_put(struct buf *log, const struct mr_manifest_entry *e)
{
    SCOPED_BUF body = {0};
    mr__put_string(&body, e->input);
    put_u64(&body, e->stamp);
    put_u64(&body, e->version);
    put_u64(&body, e->digest);
    put_u64(&body, e->recipe);
    put_u64(&body, e->scripts);
    put_slice32(&body, e->results);
    if (e->origin.n) put_slice32(&body, e->origin);
    put_u32(log, crc32c(0, body.p, body.n));
    put_slice32(log, buf_slice(&body));
}

static bool get_entry(struct reader *log, struct mr_manifest_entry *e)
{
    uint32_t crc = get_u32(log);
    struct slice body = get_slice32(log);
    if (log->bad || crc != crc32c(0, body.p, body.n)) return false;
    struct reader r = reader_of(body);
    e->input = get_name(&r);
    e->stamp = get_u64(&r);
    e->version = get_u64(&r);
    e->digest = get_u64(&r);
    e->recipe = get_u64(&r);
    e->scripts = get_u64(&r);
    struct slice rest = e->results = get_slice32(&r);
    for (struct mr_made made; mr__made_next(&rest, &made);) continue;
    struct mr_origin origin;
    e->origin = reader_left(&r) ? get_slice32(&r) : (struct slice){0};
    return reader_done(&r) && rest.n == 0 && (e->origin.n == 0 || mr__origin_get(e->origin, &origin));
}

struct mr_manifest *mr__manifest_new(void)
{
    struct mr_manifest *m = xcalloc(1, sizeof *m);
    m->positions = omap_new();
    return m;
}

void mr__manifest_free(struct mr_manifest *m)
{
    for (size_t i = 0; i < m->logs_n; i++) buf_free(&m->logs[i]);
    free(m->logs);
    omap_free(m->positions);
    buf_free(&m->entries);
    free(m);
}

bool mr__manifest_apply(struct mr_manifest *m, struct buf *log)
{
    struct reader r = reader_of(buf_slice(log));
    m->logs = xrealloc(m->logs, (m->logs_n + 1) * sizeof *m->logs);
    m->logs[m->logs_n++] = *log;
    *log = (struct buf){0};
    for (struct mr_manifest_entry e; reader_left(&r); m->records++) {
        uint64_t at = m->entries.n;
        if (!get_entry(&r, &e)) return false;
        if (!mr__name_get(m->positions, slice_str(e.input), &at)) {
            mr__name_put(m->positions, slice_str(e.input), at);
            buf_extend(&m->entries, sizeof e);
        }
        memcpy(m->entries.p + at, &e, sizeof e);
    }
    return true;
}

static bool load(const struct mr_manifest *m, size_t at, struct mr_manifest_entry *out)
{
    check(at % sizeof *out == 0 && at < m->entries.n);
    memcpy(out, m->entries.p + at, sizeof *out);
    return out->recipe || out->results.n;
}

bool mr__manifest_find(const struct mr_manifest *m, const char *input, struct mr_manifest_entry *out)
{
    uint64_t at;
    *out = (struct mr_manifest_entry){.input = input};
    return mr__name_get(m->positions, slice_str(input), &at) && load(m, at, out);
}

bool mr__manifest_next(const struct mr_manifest *m, size_t *cursor, struct mr_manifest_entry *out)
{
    bool found = false;
    for (; !found && *cursor < m->entries.n; *cursor += sizeof *out) found = load(m, *cursor, out);
    return found;
}

bool mr__manifest_is_bloated(const struct mr_manifest *m)
{
    uint64_t inputs = omap_count(m->positions);
    return m->records > inputs + inputs / 2 + SPARE_RECORDS;
}
