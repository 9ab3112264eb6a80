/* jobdir.c - see jobdir.h.
 *
 * Making a job: everything is written and synced, the token's inode is journalled, and then the token gets its name;
 * that is the moment in which the job comes into being. Taking over: one rename.
 *
 * With --replace the token's last rename is an exchange, which leaves the *old output* under the token's name. So a
 * token counts only if its inode is one that the journal knows; else the job has been published. Inodes of directories
 * that exist at the same time differ, hence that is no guess.
 *
 * Failure modes: the process dies anywhere (whoever comes next finds a token or none); the disk is full; the
 * directory is removed under us, which is as if the job had been cancelled (but not where all around it is another
 * directory: mr__jobdir_at()). */
#include "mr/plan/state/jobdir.h"

#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "mr/plan/state/access.h"
#include "mr/plan/state/journal.h"
#include "mr/plan/state/owner.h"
#include "mr/plan/results.h"
#include "mr/plan/split.h"
#include "base/affix.h"
#include "mr/util.h"
#include "mr/plan/state/workdir.h"
#include "util/listing.h"

#define GRACE_S    600 /* for a directory whose maker cannot be looked up */
#define SILENCE_S  (6 * 3600) /* for a coordinator whose process cannot be looked up */
#define BIRTH_POLLS 100 /* 5 s */
#define POLL_US    50000
#define SUPERSEDED "superseded"
#define TRIES      5
#define REMOVALS   200 /* 10 s: more than a beat */
#define OUTPUT_MAX (64u * 1024)

/* ---- names ---- */

char *mr__jobdir_path(const char *output, const char *id, struct buf *why)
{
    SCOPED_TEXT path = mr__output_path(output);
    char *slash = strrchr(path, '/'), *name = slash ? slash + 1 : path, *r = NULL;
    if (*output && path[0] != '/')
        buf_printf(why, "the current directory no longer exists; change to another, or give '%s' as an absolute path", output);
    else if (!*output || !*name || strcmp(name, ".") == 0 || strcmp(name, "..") == 0)
        buf_printf(why, "the output '%s' is not a valid name for a new directory", output);
    else
        *slash = 0, r = str_printf("%s/.%s.mr-%s", path, name, id);
    return r;
}

/* With the slash. */
static char *parent_of(const char *path) { return mr__str(mr__parent(path)); }

static bool is_jobdir_name(const char *name)
{
    const char *mark = name[0] == '.' ? strstr(name + 1, ".mr-") : NULL;
    for (const char *next = mark; next; next = strstr(next + 1, ".mr-")) mark = next;
    return mark && mark > name + 1 && mark[4] &&
           strspn(mark + 4, "abcdefghijklmnopqrstuvwxyz0123456789") == strlen(mark + 4);
}

struct job_site mr__jobdir_site(const char *path)
{
    SCOPED_TEXT dir = parent_of(path);
    struct stat st;
    size_t n = strlen(dir);
    while (n > 1 && dir[n - 1] == '/') dir[--n] = 0;
    struct job_site s = {0};
    if (is_jobdir_name(basename(dir)))
        s = mr__jobdir_site(dir);
    else if (stat(dir, &st) == 0)
        s = (struct job_site){st.st_dev, st.st_ino};
    return s;
}

bool mr__jobdir_at(const char *path, const struct job_site *site)
{
    struct job_site now = mr__jobdir_site(path);
    return now.ino && now.ino == site->ino && now.dev == site->dev;
}

const char *mr__jobdir_id(const char *path)
{
    const char *name = basename(path);
    return is_jobdir_name(name) ? strrchr(name, '-') + 1 : name;
}

uint64_t mr__jobdir_inode(const char *dir, const char *name)
{
    struct stat st;
    SCOPED_TEXT path = str_printf("%s/%s", dir, name);
    return lstat(path, &st) == 0 ? st.st_ino : 0;
}

static int rename_in(const char *dir, const char *from, const char *to)
{
    SCOPED_TEXT a = str_printf("%s/%s", dir, from), b = str_printf("%s/%s", dir, to);
    return rename(a, b) < 0 ? -errno : 0;
}

static int mkdir_in(const char *dir, const char *name)
{
    SCOPED_TEXT path = str_printf("%s/%s", dir, name);
    return mkdir(path, 0777) < 0 ? -errno : 0;
}

/* ---- looking ---- */

struct known {
    uint64_t inodes[2]; /* of the token, so far as the last coordinator's journal says */
    bool any;
};

static void learn(void *arg, const struct journal_entry *e)
{
    struct known *k = arg;
    if (e->kind == JOURNAL_DONE) return;
    if (e->kind == JOURNAL_EPOCH) k->inodes[0] = e->inode;
    k->inodes[1] = e->kind == JOURNAL_PUBLISH ? e->inode : 0;
    k->any = k->any || e->kind == JOURNAL_PUBLISH;
}

static bool is_token(const struct known *k, uint64_t inode) { return inode == k->inodes[0] || inode == k->inodes[1]; }

struct names {
    bool token, over, result;
    uint32_t epoch;
    uint64_t announced; /* the inode of a brief job's output */
};

static int list_names(const char *path, struct names *out)
{
    LISTING(d, path);
    *out = (struct names){0};
    while (listing_next(&d)) {
        uint32_t no;
        char rest;
        if (sscanf(d.name, "out-%u%c", &no, &rest) == 1) {
            if (!out->token || no > out->epoch) out->epoch = no;
            out->token = true;
        }
        if (strncmp(d.name, "over-", 5) == 0) out->over = true;
        if (strcmp(d.name, "result") == 0) out->result = true;
        sscanf(d.name, "result-%" SCNu64, &out->announced);
    }
    return d.err;
}

static bool is_output(const char *path, uint64_t inode)
{
    struct stat st;
    SCOPED_TEXT output = inode && is_jobdir_name(basename(path)) ? mr__jobdir_output_here(path) : NULL;
    return output && lstat(output, &st) == 0 && st.st_ino == inode;
}

/* The token's inode is read before the journals, which name a new output before it gets the token's name. So what they
 * do not name is the old output, unless the token has gone on meanwhile. */
static enum job_state state_of(const char *path, const struct names *n)
{
    struct known k = {0};
    if (n->result || is_output(path, n->announced)) return JOB_DONE;
    if (n->over) return JOB_CANCELLED;
    SCOPED_TEXT token = str_printf("out-%u", n->epoch);
    uint64_t ino = n->token ? mr__jobdir_inode(path, token) : 0;
    bool published = mr__journal_read(path, learn, &k) == 0 && k.any;
    if (n->token) published = published && ino && !is_token(&k, ino) && mr__jobdir_inode(path, token) == ino;
    return published ? JOB_DONE : n->token ? JOB_LIVE : JOB_UNBORN;
}

static char *line_of(const char *path, uint32_t epoch, const char *name)
{
    SCOPED_TEXT file = str_printf("%s/epoch-%u/%s", path, epoch, name);
    return file_first_line(file);
}

static char *maker_of(const char *path)
{
    char *link = str_printf("%s/maker", path), text[NAME_MAX];
    ssize_t n = readlink(link, text, sizeof text);
    free(link);
    return n > 0 ? mr__str(slice_of(text, (size_t)n)) : NULL;
}

int mr__jobdir_look(const char *path, struct job_look *out)
{
    struct names n;
    int rc = 0;

    *out = (struct job_look){0};
    /* A rename of the token while we list may hide it: look again. */
    for (int i = 0; i < TRIES && (rc = list_names(path, &n)) == 0 && !n.token && !n.over && !n.result; i++) {
    }
    if (rc < 0) return rc;
    out->state = state_of(path, &n);
    out->epoch = n.epoch;
    if (out->state != JOB_LIVE && out->state != JOB_UNBORN) return 0;
    out->owner = line_of(path, n.epoch, "owner");
    if (!out->owner && out->state == JOB_UNBORN) out->owner = maker_of(path);
    out->address = line_of(path, n.epoch, "address");
    out->beat = line_of(path, n.epoch, "beat");
    return 0;
}

enum job_state mr__jobdir_state(const char *path)
{
    struct job_look look;
    enum job_state state = mr__jobdir_look(path, &look) < 0 ? JOB_CANCELLED : look.state;
    mr__look_free(&look);
    return state;
}

void mr__look_free(struct job_look *l)
{
    free(l->owner);
    free(l->address);
    free(l->beat);
    *l = (struct job_look){0};
}

int mr__jobdir_each(const char *dir, void (*each)(void *arg, const char *path), void *arg)
{
    LISTING(d, dir);
    while (listing_next(&d)) {
        if (!is_jobdir_name(d.name)) continue;
        SCOPED_TEXT path = str_printf("%s%s%s", dir, dir[0] && dir[strlen(dir) - 1] == '/' ? "" : "/", d.name);
        each(arg, path);
    }
    return d.err;
}

uint32_t mr__jobdir_last_epoch(const char *path)
{
    char *link = str_printf("%s/now", path), target[64] = "";
    uint32_t epoch = 0;
    if (readlink(link, target, sizeof target - 1) > 0) sscanf(target, "epoch-%u", &epoch);
    free(link);
    return epoch;
}

char *mr__jobdir_output(const char *path)
{
    SCOPED_TEXT file = str_printf("%s/output", path);
    SCOPED_BUF b = {0};
    return file_read(file, OUTPUT_MAX, &b) == 0 && b.n ? mr__str(buf_slice(&b)) : NULL;
}

char *mr__jobdir_output_here(const char *path)
{
    const char *name = basename(path);
    check(is_jobdir_name(name));
    int length = (int)(strlen(name + 1) - strlen(".mr-") - strlen(mr__jobdir_id(path)));
    return str_printf("%.*s%.*s", (int)(name - path), path, length, name + 1);
}

/* ---- the one that is meant ---- */

struct search {
    const char *prefix, *id; /* of the name; one of them */
    char *best;
    bool lives;
    int64_t mtime;
};

static bool has_prefix(const char *path, const char *prefix)
{
    return str_starts_with(basename(path), prefix) && strcmp(basename(path) + strlen(prefix), mr__jobdir_id(path)) == 0;
}

static void consider(void *arg, const char *path)
{
    struct search *s = arg;
    struct job_look look;
    struct stat st;

    if (s->prefix && !has_prefix(path, s->prefix)) return;
    if (s->id && strcmp(mr__jobdir_id(path), s->id) != 0) return;
    if (stat(path, &st) < 0 || mr__jobdir_look(path, &look) < 0) return;
    bool lives = look.state == JOB_LIVE;
    mr__look_free(&look);
    if (s->best && (s->lives > lives || (s->lives == lives && s->mtime > mr__mtime(&st)))) return;
    free(s->best);
    s->best = str_printf("%s", path);
    s->lives = lives;
    s->mtime = mr__mtime(&st);
}

char *mr__jobdir_find(const char *job, struct buf *why)
{
    SCOPED_BUF no_name = {0};
    char *path = mr__output_path(job);
    struct search s = {0};

    if (is_jobdir_name(basename(path)) && access(path, F_OK) == 0) return path;
    SCOPED_TEXT any = mr__jobdir_path(job, "", &no_name);
    if (any) {
        SCOPED_TEXT parent = parent_of(any);
        s.prefix = basename(any);
        mr__jobdir_each(parent, consider, &s);
    }
    if (!s.best && !strchr(job, '/')) {
        s.prefix = NULL;
        s.id = job;
        mr__jobdir_each(".", consider, &s);
        if (s.best) {
            char *full = file_absolute(s.best);
            free(s.best);
            s.best = full;
        }
    }
    if (!s.best)
        buf_printf(why,
                   "there is no job '%s'; give its output, its directory (.NAME.mr-ID), or its ID from the output's parent directory",
                   job);
    free(path);
    return s.best;
}

/* ---- the end of a job without output ---- */

/* Its coordinator may still be writing there, until it finds that the job is gone; then it removes what is left, too, and
 * a directory that is being read here vanishes (ESTALE on another mount). */
static int remove_tree(const char *path)
{
    int rc = mr__rmtree(path);
    for (int i = 0; i < REMOVALS && (rc == -ENOTEMPTY || rc == -ESTALE); i++) {
        usleep(POLL_US);
        rc = mr__rmtree(path);
    }
    return rc;
}

int mr__jobdir_abolish(const char *path, uint32_t epoch)
{
    SCOPED_TEXT from = str_printf("out-%u", epoch), to = str_printf("over-%u", epoch);
    struct known k = {0};
    int rc = rename_in(path, from, to);
    if (rc == -ENOENT) rc = -ESTALE;
    if (rc == 0 && mr__journal_read(path, learn, &k) == 0 && !is_token(&k, mr__jobdir_inode(path, to))) rc = -EALREADY;
    if (rc < 0 && rc != -EALREADY) return rc;
    int removed = remove_tree(path);
    if (removed == 0) removed = file_sync_parent(path);
    return rc ? rc : removed;
}

static bool is_older(const char *path, time_t seconds)
{
    struct stat st;
    return stat(path, &st) == 0 && st.st_mtim.tv_sec + seconds < time(NULL);
}

bool mr__jobdir_stillborn(const char *path, const struct job_look *l)
{
    return l->state == JOB_UNBORN && (mr__owner_dead(l->owner) || (!mr__owner_alive(l->owner) && is_older(path, GRACE_S)));
}

void mr__jobdir_await_birth(const char *path)
{
    struct job_look look;
    for (int i = 0; i < BIRTH_POLLS && mr__jobdir_look(path, &look) == 0; i++, usleep(POLL_US)) {
        bool may_come = look.state == JOB_UNBORN && look.owner && !mr__jobdir_stillborn(path, &look);
        mr__look_free(&look);
        if (!may_come) return;
    }
}

static void drop_outputs(void *workdir, const char *path) { mr__workdir_sweep(workdir, mr__jobdir_id(path)); }

void mr__jobdir_drop_outputs(const char *path, const char *workdir)
{
    SCOPED_TEXT base = workdir ? str_printf("%s", workdir) : NULL;
    mr__jobdir_each(path, drop_outputs, base);
    drop_outputs(base, path);
}

struct sweep {
    const char *prefix, *workdir;
    char *kept; /* the dead job that has finished the most tasks */
    size_t kept_tasks;
};

static void count_entry(void *tasks, const struct journal_entry *e) { *(size_t *)tasks += e->kind == JOURNAL_DONE; }

static void count_tasks(void *tasks, const char *path) { mr__journal_read(path, count_entry, tasks); }

/* A coordinator of another machine, boot or container has stopped if it has said why, or has long been silent. */
static bool has_stopped(const char *path, const struct job_look *look)
{
    if (look->state != JOB_LIVE || mr__owner_alive(look->owner)) return false;
    SCOPED_TEXT own = str_printf("%s/epoch-%u", path, look->epoch), beat = str_printf("%s/beat", own);
    return mr__owner_dead(look->owner) || mr__jobdir_inode(own, "failed") || is_older(beat, SILENCE_S);
}

bool mr__jobdir_discard(const char *path, const char *workdir)
{
    struct job_look look;
    if (mr__jobdir_look(path, &look) < 0) return false;
    bool discarded = has_stopped(path, &look) && !mr__results_exist(path);
    if (discarded) mr__jobdir_drop_outputs(path, workdir);
    discarded = discarded && mr__jobdir_abolish(path, look.epoch) == 0;
    mr__look_free(&look);
    return discarded;
}

/* Only one is kept, so that a job which fails every night does not fill the disk. */
static void keep_or_discard(struct sweep *s, const char *path)
{
    size_t tasks = 0;
    count_tasks(&tasks, path);
    mr__jobdir_each(path, count_tasks, &tasks); /* the jobs of a chain */
    if (tasks <= s->kept_tasks) {
        mr__jobdir_discard(path, s->workdir);
        return;
    }
    if (s->kept) mr__jobdir_discard(s->kept, s->workdir);
    free(s->kept);
    s->kept = str_printf("%s", path);
    s->kept_tasks = tasks;
}

/* A new job removes the records of its output's finished jobs, and all but one of those whose coordinator has stopped.
 * It names the others. */
static void sweep_one(void *arg, const char *path)
{
    struct job_look look;
    struct sweep *s = arg;

    if (!has_prefix(path, s->prefix) || mr__jobdir_look(path, &look) < 0) return;
    if (look.state == JOB_LIVE && mr__results_exist(path)) {
        /* each/leftovers.h decides about it. */
    } else if (has_stopped(path, &look)) {
        keep_or_discard(s, path);
    } else if (look.state == JOB_LIVE) {
        mr__say("another job makes the same output, and only the first to finish will succeed: %s (mr status, mr cancel)", path);
    } else if (look.state != JOB_UNBORN || mr__jobdir_stillborn(path, &look)) {
        mr__rmtree(path);
    }
    mr__look_free(&look);
}

/* Returns the job that it has kept, or NULL. The caller frees it. */
static char *sweep(const char *path, const char *workdir, void (*visit)(void *arg, const char *path))
{
    SCOPED_TEXT parent = parent_of(path);
    const char *name = basename(path);
    SCOPED_TEXT prefix = mr__str(slice_of(name, strlen(name) - strlen(mr__jobdir_id(path))));
    struct sweep s = {.prefix = prefix, .workdir = workdir};
    mr__jobdir_each(parent, visit, &s);
    return s.kept;
}

static void discard_sibling(void *arg, const char *path)
{
    const struct sweep *s = arg;
    if (has_prefix(path, s->prefix)) mr__jobdir_discard(path, s->workdir);
}

void mr__jobdir_discard_dead(const char *path, const char *workdir) { free(sweep(path, workdir, discard_sibling)); }

struct stopped_search {
    const char *prefix;
    void (*each)(void *arg, const char *path);
    void *arg;
};

static void visit_if_stopped(void *arg, const char *path)
{
    const struct stopped_search *s = arg;
    struct job_look look;
    if (!has_prefix(path, s->prefix) || mr__jobdir_look(path, &look) < 0) return;
    if (has_stopped(path, &look)) s->each(s->arg, path);
    mr__look_free(&look);
}

void mr__jobdir_each_stopped(const char *output, void (*each)(void *arg, const char *path), void *arg)
{
    SCOPED_TEXT parent = parent_of(output), prefix = str_printf(".%s.mr-", basename(output));
    mr__jobdir_each(parent, visit_if_stopped, &(struct stopped_search){prefix, each, arg});
}

/* ---- making and taking ---- */

static int open_own(struct jobdir *d, uint64_t token)
{
    struct journal_entry first = {.kind = JOURNAL_EPOCH, .inode = token};
    SCOPED_TEXT journal = str_printf("%s/journal", d->own), beat = str_printf("%s/beat", d->own),
                owner = mr__owner_text();
    SCOPED_BUF b = {0};
    int rc = mkdir(d->own, 0777) < 0 ? -errno : 0;

    if (rc == 0) rc = mr__write_new(d->own, "owner", slice_str(owner));
    if (rc == 0 && (d->beat = open(beat, O_WRONLY | O_CREAT | O_CLOEXEC, 0666)) < 0) rc = -errno;
    if (rc == 0 && (d->journal = open(journal, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0666)) < 0) rc = -errno;
    mr__journal_put(&b, &first);
    if (rc == 0) rc = mr__jobdir_append(d, buf_slice(&b));
    if (rc == 0) rc = file_sync_directory(d->own);
    return rc;
}

/* "now" is for people, it points to the last one that took the job. */
static void point_now(const struct jobdir *d)
{
    SCOPED_TEXT temp = str_printf("%s/now-%u", d->path, d->epoch), now = str_printf("%s/now", d->path);
    bool first = d->epoch == 0 && symlink(basename(d->own), now) == 0;
    if (!first && symlink(basename(d->own), temp) == 0 && rename(temp, now) < 0) unlink(temp);
}

static struct jobdir jobdir_of(const char *path, const char *output, uint32_t epoch)
{
    return (struct jobdir){.path = str_printf("%s", path),
                           .site = mr__jobdir_site(path),
                           .output = str_printf("%s", output),
                           .attempts = str_printf("%s/attempts", path),
                           .own = str_printf("%s/epoch-%u", path, epoch),
                           .epoch = epoch,
                           .journal = -1,
                           .beat = -1};
}

void mr__jobdir_close(struct jobdir *d)
{
    if (!d->path) return;
    if (d->journal >= 0) close(d->journal);
    if (d->beat >= 0) close(d->beat);
    free(d->path);
    free(d->output);
    free(d->attempts);
    free(d->own);
    free(d->predecessor);
    buf_free(&d->description);
    *d = (struct jobdir){.journal = -1, .beat = -1};
}

/* The link leads nowhere, which makes grep -R and cp -L fail. The description inherits its time, when the job began. */
static void drop_maker(const struct jobdir *d)
{
    SCOPED_TEXT link = str_printf("%s/maker", d->path), description = str_printf("%s/job", d->path);
    struct stat st;
    if (lstat(link, &st) == 0 && utimensat(AT_FDCWD, description, (struct timespec[]){st.st_mtim, st.st_mtim}, 0) == 0)
        unlink(link);
}

int mr__jobdir_complete(struct jobdir *d)
{
    int rc = mkdir_in(d->path, "stderr");
    if (rc == 0) rc = mkdir_in(d->path, "unborn");
    if (rc == 0) rc = mr__write_new(d->path, "job", buf_slice(&d->description));
    if (rc == 0) rc = mr__write_new(d->path, "output", slice_str(d->output));
    mr__step_point("coordinator");
    if (rc == 0) rc = open_own(d, mr__jobdir_inode(d->path, "unborn"));
    if (rc == 0) rc = file_sync_directory(d->path);
    mr__step_point("coordinator");
    if (rc == 0) rc = rename_in(d->path, "unborn", "out-0");
    if (rc == 0) rc = file_sync_directory(d->path);
    mr__step_point("coordinator");
    if (rc < 0) return rc;
    point_now(d);
    drop_maker(d);
    buf_free(&d->description);
    return 0;
}

static int name_maker(struct jobdir *d)
{
    SCOPED_TEXT link = str_printf("%s/maker", d->path), owner = mr__owner_text();
    int rc = symlink(owner, link) == 0 ? 0 : mr__jobdir_complete(d); /* The filesystem may have no such links. */
    return rc;
}

static int make(int (*finish)(struct jobdir *d), struct jobdir *d, const char *workdir, struct buf *why)
{
    d->predecessor = sweep(d->path, workdir, sweep_one);
    int rc = mkdir(d->path, 0777) < 0 ? -errno : 0;
    bool made = rc == 0;
    size_t said = why->n;
    if (made) rc = mr__access_restrict_job(d->output, d->path, why);
    mr__step_point("coordinator");
    if (rc == 0) rc = mkdir_in(d->path, "attempts");
    if (rc == 0) rc = finish(d);
    if (rc == 0) return 0;
    if (why->n == said) buf_printf(why, "cannot make the job's directory %s: %s", d->path, err_text(rc));
    if (made) mr__rmtree(d->path);
    mr__jobdir_close(d);
    return rc;
}

int mr__jobdir_create(const char *path, const char *output, struct slice description, const char *workdir,
                      struct jobdir *out, struct buf *why)
{
    *out = jobdir_of(path, output, 0);
    put_bytes(&out->description, description);
    return make(mr__jobdir_complete, out, workdir, why);
}

int mr__jobdir_reserve(const char *path, const char *output, struct slice description, const char *workdir,
                       struct jobdir *out, struct buf *why)
{
    *out = jobdir_of(path, output, 0);
    put_bytes(&out->description, description);
    return make(name_maker, out, workdir, why);
}

int mr__jobdir_announce(const struct jobdir *d, uint64_t inode)
{
    char *name = str_printf("result-%" PRIu64, inode);
    int rc = mr__write_all_new(d->path, (struct mr_new_file[]){{"job", buf_slice(&d->description)}, {.name = name}}, 2);
    free(name);
    return rc;
}

int mr__jobdir_take(const char *path, uint32_t epoch, struct jobdir *out, struct buf *why)
{
    SCOPED_TEXT from = str_printf("out-%u", epoch), to = str_printf("out-%u", epoch + 1);
    SCOPED_TEXT name = mr__jobdir_output(path);
    int rc = epoch + 1 >= MR_EPOCHS_MAX ? -EOVERFLOW : name ? 0 : QE_CORRUPT;

    *out = (struct jobdir){.journal = -1, .beat = -1};
    mr__step_point("coordinator");
    if (rc == 0) rc = rename_in(path, from, to);
    mr__step_point("coordinator");
    if (rc == -ENOENT) rc = -ESTALE;
    if (rc == 0 && state_of(path, &(struct names){.token = true, .epoch = epoch + 1}) == JOB_DONE) rc = -EALREADY;
    if (rc == 0) {
        uint64_t ino = mr__jobdir_inode(path, to);
        *out = jobdir_of(path, name, epoch + 1);
        rc = ino ? open_own(out, ino) : -ESTALE; /* we stood still, and it was taken from us: no journal may name no token */
    }
    if (rc == 0) rc = file_sync_directory(path);
    mr__step_point("coordinator");
    if (rc == 0)
        point_now(out);
    else if (rc != -EALREADY)
        buf_printf(why, "cannot take over the job %s: %s", path, rc == -ESTALE ? "another coordinator took it first" : err_text(rc));
    if (rc < 0) mr__jobdir_close(out);
    return rc;
}

/* ---- the holder's ---- */

int mr__jobdir_append(struct jobdir *d, struct slice records)
{
    mr__step_point("coordinator");
    int rc = file_write_all(d->journal, records.p, records.n);
    mr__step_point("coordinator");
    if (rc == 0 && fsync(d->journal) < 0 && errno != EINVAL) rc = -errno;
    mr__step_point("coordinator");
    return rc;
}

int mr__jobdir_mine(const struct jobdir *d)
{
    struct stat st;
    int rc = d->above ? mr__jobdir_mine(d->above) : 0;
    if (rc < 0) return rc;
    SCOPED_TEXT token = str_printf("%s/out-%u", d->path, d->epoch);
    if (lstat(token, &st) < 0) rc = -errno;
    return rc == -ENOENT || rc == -ENOTDIR ? -ESTALE : rc;
}

int mr__jobdir_beat(struct jobdir *d)
{
    char text[32];
    int n = snprintf(text, sizeof text, "%020llu\n", (unsigned long long)++d->beats);
    if (pwrite(d->beat, text, (size_t)n, 0) != n) return errno ? -errno : -EIO;
    int rc = d->above ? mr__jobdir_beat(d->above) : 0;
    return rc < 0 ? rc : mr__jobdir_mine(d);
}

void mr__jobdir_supersede(const char *output)
{
    SCOPED_BUF unused = {0};
    SCOPED_TEXT path = mr__jobdir_find(output, &unused);
    bool is_done = path && mr__jobdir_state(path) == JOB_DONE;
    if (is_done && !mr__jobdir_inode(path, SUPERSEDED)) mr__write_new(path, SUPERSEDED, slice_str(""));
}

bool mr__jobdir_is_superseded(const char *job, const char *path)
{
    return !strstr(job, mr__jobdir_id(path)) && mr__jobdir_inode(path, SUPERSEDED);
}
