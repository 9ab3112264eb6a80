/* jobfile.c - see jobfile.h. "QFSMRJOB", u32 version, u32 CRC32C of the rest, the rest. */
#include "mr/plan/state/jobfile.h"

#include <fcntl.h>
#include <stdlib.h>
#include <sys/stat.h>

#include "mr/plan/origin.h"
#include "mr/util.h"

/* These versions have one layout. Each keeps the release before it from running the job by other rules. */
#define VERSION         7u
#define VERSION_RESUMED 6u /* the oldest that runs: 0.14.0 */
#define VERSION_READ    3u /* The outputs of older jobs are still recognized by their descriptions. */

static const char magic[8] = {'Q', 'F', 'S', 'M', 'R', 'J', 'O', 'B'};

/* Reading yields an empty string in place of NULL. */
static void code_text(struct codec c, char **text)
{
    mr__code_text(c, text);
    if (c.reads && !*text) *text = xcalloc(1, 1);
}

static void code_plan(struct codec c, struct plan *p)
{
    code_count(c, p->files, p->files_n, 20);
    for (size_t i = 0; i < p->files_n; i++) {
        code_text(c, &p->files[i].path);
        code_u64(c, p->files[i].size);
        code_i64(c, p->files[i].mtime_ns);
    }
    code_count(c, p->splits, p->splits_n, 20);
    for (size_t i = 0; i < p->splits_n; i++) {
        struct split *s = &p->splits[i];
        code_u32(c, s->file);
        code_u64(c, s->off);
        code_u64(c, s->len);
        code_u32(c, s->more);
        codec_expect(c, s->more < MR_TASK_FILES_MAX && (uint64_t)s->file + s->more < p->files_n);
        codec_expect(c, s->off <= p->files[s->file].size && s->len <= p->files[s->file].size - s->off);
    }
    code_u64(c, p->bytes);
}

static bool has_extents(const struct job *j)
{
    const struct mr_planning *p = &j->planning;
    return p->fits_splits || p->growing;
}

static void code_extents(struct codec c, struct plan *p)
{
    for (size_t i = 0; i < p->files_n; i++) {
        code_u64(c, p->files[i].stream_bytes);
        code_u64(c, p->files[i].mark);
        code_u64(c, p->files[i].unfinished_bytes);
    }
}

static void code_survey(struct codec c, struct plan *p)
{
    code_u64(c, p->excluded_n);
    code_buf32(c, p->excluded);
    mr__code_text(c, &p->empty_input);
    for (size_t i = 0; i < p->files_n; i++) code_u64(c, p->files[i].stamp);
    code_u64(c, p->unchanged_n);
    code_buf32(c, p->deleted);
    code_u64(c, p->unreadable_n);
    code_buf32(c, p->unreadable);
    codec_expect(c, !p->deleted.n || p->deleted.p[p->deleted.n - 1] == 0);
}

static bool has_each_origin(const struct plan *p)
{
    struct reader origins = reader_of(buf_slice(&p->update.origins));
    struct mr_origin origin;
    for (size_t i = 0; i < p->files_n; i++)
        if (!mr__origin_get(get_slice32(&origins), &origin)) return false;
    return reader_done(&origins);
}

static void code_update(struct codec c, struct plan *p)
{
    struct plan_update *u = &p->update;
    code_buf32(c, u->origins);
    code_buf32(c, u->inherited);
    code_u64(c, u->deletions_left);
    code_u64(c, u->spared_n);
    code_u64(c, u->foreign_n);
    codec_expect(c, has_each_origin(p) && (!u->inherited.n || u->inherited.p[u->inherited.n - 1] == 0));
}

static void code_jobfile(struct codec c, struct jobfile *f)
{
    struct plan *p = &f->plan;
    mr__job_code(c, &f->job);
    code_plan(c, p);
    code_text(c, &f->rerun);
    code_u32(c, f->attempts);
    code_u8(c, f->replace);
    if (has_extents(&f->job)) code_extents(c, p);
    codec_expect(c, !mr__maps_are_final(&f->job) || p->splits_n == p->files_n);
    for (size_t i = 0; mr__maps_are_final(&f->job) && i < p->files_n; i++) code_u32(c, p->files[i].name_depth);
    if (codec_has(c, mr__maps_are_final(&f->job) || f->job.planning.selects || p->unreadable_n))
        code_survey(c, p);
    if (f->job.update.recipe && codec_has(c, p->update.origins.n || !p->files_n)) code_update(c, p);
    codec_expect(c, f->attempts > 0 && f->job.format.table.join.other.files <= p->files_n);
}

void mr__description_put(struct buf *b, const char mark[8], struct slice body)
{
    buf_append(b, mark, sizeof magic);
    put_u32(b, VERSION);
    put_u32(b, crc32c(0, body.p, body.n));
    put_bytes(b, body);
}

int mr__description_open(struct reader *r, const char mark[8], uint32_t oldest, bool *is_outdated)
{
    struct slice found = get_bytes(r, sizeof magic);
    uint32_t version = get_u32(r), crc = get_u32(r);
    if (r->bad || memcmp(found.p, mark, sizeof magic) != 0) return QE_CORRUPT;
    if (version > VERSION || version < oldest) return QE_VERSION;
    if (crc32c(0, r->p, reader_left(r)) != crc) return QE_CORRUPT;
    *is_outdated = version < VERSION_RESUMED;
    return version < VERSION;
}

int mr__description_read(const char *directory, struct buf *out)
{
    SCOPED_TEXT name = str_printf("%s/job", directory);
    return file_read(name, MR_JOBFILE_MAX, out);
}

void mr__jobfile_encode(struct buf *b, const struct jobfile *f)
{
    SCOPED_BUF body = {0};
    ENCODE(code_jobfile, f, &body);
    mr__description_put(b, magic, buf_slice(&body));
}

int mr__jobfile_decode(struct slice in, struct jobfile *out)
{
    struct reader r = reader_of(in);
    *out = (struct jobfile){0};
    int is_older = mr__description_open(&r, magic, VERSION_READ, &out->is_outdated);
    if (is_older < 0) return is_older;
    code_jobfile(codec_reading(&r), out);
    if (reader_done(&r)) return 0;
    mr__jobfile_free(out);
    return is_older ? QE_VERSION : QE_CORRUPT; /* It has its checksum, but a setting that no longer exists. */
}

bool mr__jobfile_read(const char *directory, struct jobfile *out)
{
    SCOPED_BUF bytes = {0};
    *out = (struct jobfile){0};
    if (mr__description_read(directory, &bytes) != 0 || mr__jobfile_decode(buf_slice(&bytes), out) != 0) return false;
    SCOPED_TEXT home = mr__job_home(&out->job);
    struct moved moved = mr__moved(home, directory);
    for (size_t i = 0; i < out->plan.files_n; i++) mr__repath_in(&out->plan.files[i].path, &moved);
    return true;
}

void mr__jobfile_free(struct jobfile *f)
{
    mr__job_free(&f->job);
    mr__plan_free(&f->plan);
    free(f->rerun);
    *f = (struct jobfile){0};
}

/* Bytes of `path` that name its mount point, if that is known. */
static size_t mount_point(const char *path, bool *known)
{
    SCOPED_TEXT name = str_printf("%s", path);
    size_t n = strlen(name);
    struct statx st;

    while (n && (*known = statx(AT_FDCWD, name, AT_STATX_DONT_SYNC, 0, &st) == 0) &&
           !(st.stx_attributes & STATX_ATTR_MOUNT_ROOT)) {
        while (n && name[--n] != '/') continue;
        name[n] = 0;
    }
    return n < strlen(path) ? n : 0;
}

struct moved mr__moved(const char *from, const char *to)
{
    struct moved m = {from, to, strlen(from), strlen(to), true};
    if (strcmp(from, to) == 0) return m;
    size_t root = mount_point(to, &m.known);
    while (m.from_n && m.to_n > root && from[m.from_n - 1] == to[m.to_n - 1]) m.from_n--, m.to_n--;
    /* Whole names only. */
    while (from[m.from_n] && from[m.from_n] != '/') m.from_n++, m.to_n++;
    return m;
}

char *mr__repath(const char *path, const struct moved *m)
{
    if (strncmp(path, m->from, m->from_n) != 0 || (path[m->from_n] && path[m->from_n] != '/'))
        return str_printf("%s", path);
    return str_printf("%.*s%s", (int)m->to_n, m->to, path + m->from_n);
}

void mr__repath_in(char **path, const struct moved *m)
{
    char *now = *path ? mr__repath(*path, m) : NULL;
    free(*path);
    *path = now;
}

void mr__repath_input(char **path, char **name, const struct moved *m)
{
    char *before = *path;
    *path = mr__repath(before, m);
    if (!*name && strcmp(before, *path) != 0)
        *name = before;
    else
        free(before);
}
