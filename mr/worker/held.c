/* held.c - the map outputs that a worker holds, including those that it takes over from dead workers. */
#include "mr/worker/state.h"

#include <stdlib.h>
#include <unistd.h>

#include "mr/job/msg.h"
#include "mr/util.h"
#include "mr/plan/state/workdir.h"

#define DYING_NS  (1 * NS_PER_S) /* so long the kernel may take to end a process whose connection is broken already */
#define RETRY_NS  (20 * NS_PER_MS)
#define QUEUE_MAX (2u * MIB) /* of what is said about map outputs: there may be very many */

/* For a coordinator that does not know it yet; without the task's stderr. */
void mr__worker_keep(struct worker *w, const struct task_result *r, size_t dir)
{
    struct task_result quiet = *r;
    array_reserve(w->held, w->held_n, w->held_cap, 16);
    struct held *h = &w->held[w->held_n++];
    *h = (struct held){.dir = dir};
    quiet.err = (struct buf){0};
    mr__result_encode(&h->result, &quiet);
    if (dir || w->list < 0 || mr__estate_add(w->list, &h->result) == 0) return;
    close(w->list); /* a full disk: it ends here */
    w->list = -1;
}

void mr__worker_touch_dirs(struct timer *t)
{
    struct worker *w = t->arg;
    for (size_t i = 0; i < w->dirs_n; i++) mr__workdir_touch(w->locks[i]);
    worker_arm(w, t, worker_now(w) + MR_WORKDIR_TOUCH_NS);
}

void mr__worker_add_dir(struct worker *w, char *path, int lock)
{
    w->dirs = xrealloc(w->dirs, (w->dirs_n + 1) * sizeof *w->dirs);
    w->locks = xrealloc(w->locks, (w->dirs_n + 1) * sizeof *w->locks);
    w->dirs[w->dirs_n] = path;
    w->locks[w->dirs_n++] = lock;
    w->server.dirs = w->dirs;
    w->server.dirs_n = w->dirs_n;
}

/* -EBUSY: its worker, or who has taken it over, lives. */
static int take_over(struct worker *w, struct adoption *a)
{
    int lock;
    for (size_t i = 0; i < w->dirs_n; i++)
        if (strcmp(w->dirs[i], a->dir) == 0) return -EEXIST;
    if (!mr__estate_is_of(a->dir, w->job.id)) return -ENOENT;
    int rc = mr__workdir_take(a->dir, &lock);
    if (rc < 0) return rc;
    if (!mr__estate_is_of(a->dir, w->job.id)) { /* another one by now */
        close(lock);
        return -ENOENT;
    }
    a->at = w->dirs_n;
    mr__worker_add_dir(w, str_printf("%s", a->dir), lock);
    mr__estate_tidy(a->dir);
    a->rest = mr__estate_open(a->dir, w->job.id, w->job.reducers);
    return 0;
}

/* The next output, which may take the disk a while. */
static void go_through(struct worker *w, struct adoption *a)
{
    struct task_result r;
    bool whole;
    if (mr__estate_next(a->rest, &r, &whole)) {
        if (whole) mr__worker_keep(w, &r, a->at);
        mr__result_free(&r);
        return;
    }
    mr__estate_close(a->rest);
    a->rest = NULL;
    a->over = true;
}

static struct adoption *adopt(struct worker *w, char *dir, uint64_t until)
{
    for (size_t i = 0; i < w->adoptions_n; i++) {
        struct adoption *a = &w->adoptions[i];
        if (a->over || strcmp(a->dir, dir) != 0) continue;
        free(dir);
        a->until = max_u64(a->until, until);
        return a;
    }
    w->adoptions = xrealloc(w->adoptions, (w->adoptions_n + 1) * sizeof *w->adoptions);
    struct adoption *a = &w->adoptions[w->adoptions_n++];
    *a = (struct adoption){.dir = dir, .until = until};
    return a;
}

static void adopt_if_dead(void *arg, const char *path) { adopt(arg, str_printf("%s", path), 0); }

void mr__worker_adopt_all(struct worker *w)
{
    SCOPED_TEXT base = str_printf("%.*s", (int)(strrchr(w->dir, '/') - w->dir), w->dir);
    mr__workdir_each(base, adopt_if_dead, w);
    worker_arm(w, &w->adopt, 0);
}

void mr__worker_forget_adoption(struct worker *w, size_t i)
{
    mr__estate_close(w->adoptions[i].rest);
    free(w->adoptions[i].dir);
    w->adoptions[i] = w->adoptions[--w->adoptions_n];
}

static void answer_adoptions(struct worker *w)
{
    for (size_t i = 0; i < w->adoptions_n;) {
        struct adoption *a = &w->adoptions[i];
        SCOPED_BUF b = {0};
        if (!a->over) {
            i++;
            continue;
        }
        put_slice16(&b, slice_str(a->dir));
        while (a->asked--) mr__worker_send(w, MR_ADOPTED, &b);
        mr__worker_forget_adoption(w, i);
    }
}

/* Says what is held, each output once on a connection, and only as fast as it is heard; behind that, what follows from
 * its being said. */
void mr__worker_tell(struct worker *w)
{
    SCOPED_BUF b = {0};
    if (!w->welcome || !w->fit) return;
    for (; w->told < w->held_n && conn_queued(w->conn) < QUEUE_MAX; w->told++) {
        const struct held *h = &w->held[w->told];
        buf_clear(&b);
        put_slice16(&b, slice_str(w->dirs[h->dir]));
        put_bytes(&b, buf_slice(&h->result));
        mr__worker_send(w, MR_HELD, &b);
    }
    if (w->told < w->held_n) return; /* on_drained() */
    answer_adoptions(w);
    if (w->beats) return;
    w->beats = true;
    mr__worker_beat(&w->beat);
}

/* A bit of each, then the loop has its turn. */
void mr__worker_adopt_some(struct timer *t)
{
    struct worker *w = t->arg;
    bool reads = false, waits = false;
    for (size_t i = 0; i < w->adoptions_n; i++) {
        struct adoption *a = &w->adoptions[i];
        int rc = a->over || a->rest ? 0 : take_over(w, a);
        if (rc == -EBUSY && worker_now(w) < a->until) {
            waits = true;
            continue;
        }
        a->over = a->over || rc < 0;
        if (a->rest) go_through(w, a);
        reads = reads || a->rest;
    }
    if (reads || waits) worker_arm(w, t, reads ? 0 : worker_now(w) + RETRY_NS);
    mr__worker_tell(w);
}

int mr__worker_take_adopt(struct worker *w, struct slice payload)
{
    struct reader r = reader_of(payload);
    struct slice dir = get_slice16(&r);
    if (!reader_done(&r) || dir.n == 0 || dir.p[0] != '/' || memchr(dir.p, 0, dir.n)) return -EBADMSG;
    adopt(w, mr__str(dir), worker_now(w) + DYING_NS)->asked++;
    worker_arm(w, &w->adopt, 0);
    return 0;
}
