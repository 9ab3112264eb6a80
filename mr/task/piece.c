/* piece.c - see piece.h. */
#include "mr/task/piece.h"

#include <fcntl.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "base/affix.h"
#include "mr/plan/state/access.h"
#include "mr/job/warning.h"
#include "mr/task/part.h"
#include "mr/task/space.h"
#include "mr/job/account.h"
#include "mr/util.h"
#include "util/listing.h"

#define PREFIX    "piece-"
#define BYTES_MIN MIB /* A smaller output is not worth the commits for a file of its own. */

char *mr__piece_path(const char *attempts, const struct piece *piece)
{
    return str_printf("%s/" PREFIX "%u-%u", attempts, piece->map, piece->attempt);
}

/* Some programs read only the first member of a compressed file, so such a part must be a single piece. */
bool mr__pieces_suit(const struct job *j)
{
    const struct format *f = &j->format;
    return f->order.map_only && !mr__maps_are_final(j) &&
           (f->compression == MR_COMPRESS_NONE || j->maps <= j->reducers);
}

/* The piece of such a task has the part's header. */
static bool starts_part(const struct job *j, uint32_t map)
{
    return map == 0 || mr__job_part_of_task(j, map - 1) != mr__job_part_of_task(j, map);
}

/* A mount frees a deleted file only later, and the job needs the space at once. */
static void discard(const char *path)
{
    int fd = open(path, O_WRONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
    if (fd >= 0) {
        (void)!ftruncate(fd, 0);
        close(fd);
    }
    unlink(path);
}

/* Adds the size and the pairs of the run files to `sum`. */
static int copy_runs(const struct piece_work *w, const struct run_source *runs, size_t n, struct part *out,
                     struct piece *sum)
{
    const struct task *t = w->task;
    SCOPED_TEXT name = str_printf("%s-%u-%u", t->phase == SCHED_MAP ? "map" : "reduce", t->no, t->attempt);
    struct merge_options o = {
        .dir = w->at->dir, .name = name, .memory = w->job->memory, .touch = w->touch, .arg = w->arg};
    struct merge *in = NULL;
    int rc = mr__merge_open(runs, n, &o, &in, NULL);
    if (rc == 0) {
        rc = w->copy(w->arg, mr__merge_sorted(in), &out->sink);
        sum->run_bytes += mr__merge_bytes(in);
        sum->pairs += mr__merge_records(in);
        mr__merge_close(in);
    }
    return rc;
}

/* ---- the map task ---- */

/* Estimates whether the remaining pieces and all parts fit, because a full volume also fails its other writers. */
static bool has_room(const struct job *j, uint32_t map, uint64_t bytes)
{
    struct statvfs fs;
    uint64_t outputs = 2 * (uint64_t)max_u64(j->maps, map + 1ULL) - map;
    return statvfs(j->attempts, &fs) == 0 && (uint64_t)fs.f_bavail * fs.f_frsize / outputs >= bytes;
}

static bool is_worthwhile(const struct piece_work *w, const char *run)
{
    struct stat st;
    if (!mr__pieces_suit(w->job) || stat(run, &st) < 0 || st.st_size < BYTES_MIN) return false;
    return mr__space_is_quorumfs(w->job->attempts) && has_room(w->job, w->task->no, (uint64_t)st.st_size);
}

static void write_piece(const struct piece_work *w, const struct run_source *run)
{
    struct piece piece = {.map = w->task->no, .attempt = w->task->attempt};
    struct format format = w->job->format;
    struct counters written = {0};
    SCOPED_BUF unreported = {0}; /* If the fault lasts, the task that makes the part meets it too. */
    struct part out;
    SCOPED_TEXT path = mr__piece_path(w->job->attempts, &piece);

    bool has_header =
        starts_part(w->job, piece.map) && mr__part_has_header(&format, mr__job_part_of_task(w->job, piece.map));
    int rc = mr__part_open(&out, path, &format, has_header, &unreported);
    if (rc == 0) {
        mr__access_adopt_part(path, w->job->attempts);
        rc = mr__part_close(&out, copy_runs(w, run, 1, &out, &piece), &written);
    }
    piece.bytes = written.built_in[MR_OUTPUT_BYTES];
    piece.records = written.built_in[MR_OUTPUT_LINES];
    if (rc == 0 && piece.bytes) {
        w->result->piece = piece;
        if (written.account) mr__account_add(mr__account_of(&w->result->counters, &format), written.account);
        mr__warnings_merge(&w->result->counters.warnings, buf_slice(&written.warnings));
    } else {
        discard(path);
    }
    mr__counters_free(&written);
}

void mr__piece_write(const struct piece_work *w)
{
    const struct task *t = w->task;
    const struct run_source run = {.path = mr__map_output(w->at->dir, t->no, t->attempt),
                                   .parts = w->job->reducers,
                                   .part = mr__job_part_of_task(w->job, t->no)};
    check(t->phase == SCHED_MAP && t->uses_pieces);
    if (is_worthwhile(w, run.path)) write_piece(w, &run);
    free(run.path);
}

/* ---- the task that makes a part ---- */

static int append_piece(const struct piece_work *w, const struct piece *piece, struct part *out, struct piece *sum)
{
    SCOPED_TEXT path = mr__piece_path(w->job->attempts, piece);
    int rc = mr__part_append(out, path, piece->bytes, piece->records);
    sum->run_bytes += piece->run_bytes;
    sum->pairs += piece->pairs;
    w->touch(w->arg);
    return rc;
}

/* Both the run files and the pieces are in the order of their tasks. */
static int append_all(const struct piece_work *w, struct part *out, struct piece *sum)
{
    const struct task *t = w->task;
    size_t next = 0;
    int rc = 0;
    for (size_t i = 0; i <= t->pieces_n && rc == 0; i++) {
        size_t first = next;
        while (next < t->sources_n && (i == t->pieces_n || t->sources[next].tag >> 32 < t->pieces[i].map)) next++;
        if (next > first) rc = copy_runs(w, t->sources + first, next - first, out, sum);
        if (rc == 0 && i < t->pieces_n) rc = append_piece(w, &t->pieces[i], out, sum);
    }
    return rc;
}

static void discard_pieces(const struct piece_work *w)
{
    LISTING(listing, w->job->attempts);
    while (listing_next(&listing)) {
        if (!str_starts_with(listing.name, PREFIX)) continue;
        SCOPED_TEXT path = str_printf("%s/%s", w->job->attempts, listing.name);
        discard(path);
        w->touch(w->arg);
    }
}

int mr__pieces_join(const struct piece_work *w)
{
    const struct task *t = w->task;
    struct task_result *result = w->result;
    struct format format = w->job->format;
    struct piece sum = {0};
    struct part out;
    SCOPED_TEXT path = mr__reduce_output(w->job->attempts, t->no, t->attempt);

    check(t->phase == SCHED_REDUCE && t->uses_pieces);
    bool has_header = mr__part_has_header(&format, t->no) && !(t->pieces_n && starts_part(w->job, t->pieces[0].map));
    if (t->pieces_n) format.compression = MR_COMPRESS_NONE; /* The piece is compressed already. */
    int rc = mr__part_open(&out, path, &format, has_header, &result->why);
    if (rc == 0) {
        mr__access_adopt_part(path, w->job->attempts);
        rc = mr__part_close(&out, append_all(w, &out, &sum), &result->counters);
    }
    result->counters.built_in[MR_SHUFFLE_BYTES] = sum.run_bytes;
    result->counters.built_in[MR_REDUCE_PAIRS] = sum.pairs;
    if (rc < 0) {
        discard(path);
        discard_pieces(w);
        result->outcome = TASK_STARVED;
    }
    return rc;
}
