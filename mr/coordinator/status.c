/* status.c - mr_status() and mr_cancel(): jobs by their directories, whoever works on them, also nobody. */
#include <stdio.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "mr/plan/state/jobdir.h"
#include "mr/mr.h"
#include "mr/plan/state/owner.h"
#include "mr/util.h"

#define FILE_MAX MIB
#define SILENT_S 60 /* without a sign of life: said, with no other consequence */

struct report {
    struct buf text;
    bool json;
    uint32_t jobs;
};

static char *own_file(const char *path, uint32_t epoch, const char *name)
{
    SCOPED_TEXT file = str_printf("%s/epoch-%u/%s", path, epoch, name);
    SCOPED_BUF b = {0};
    int rc = file_read(file, FILE_MAX, &b);
    while (b.n && b.p[b.n - 1] == '\n') b.n--;
    return rc == 0 && b.n ? mr__str(buf_slice(&b)) : NULL;
}

static bool is_silent(const char *path, uint32_t epoch)
{
    struct stat st;
    SCOPED_TEXT file = str_printf("%s/epoch-%u/beat", path, epoch);
    return stat(file, &st) == 0 && st.st_mtim.tv_sec + SILENT_S < time(NULL);
}

static const char *state_word(const char *path, const struct job_look *l, const char *failed)
{
    switch (l->state) {
    case JOB_UNBORN:
        return mr__jobdir_stillborn(path, l) ? "never began" : "starting";
    case JOB_DONE:
        return "done";
    case JOB_CANCELLED:
        return "cancelled";
    case JOB_LIVE:
        break;
    }
    if (failed) return "failed";
    if (mr__owner_dead(l->owner)) return "interrupted";
    return is_silent(path, l->epoch) ? "silent" : "running";
}

static void put_member(struct buf *b, const char *name, const char *value)
{
    mr__json_name(b, name, value ? value : "");
}

static void report_one(void *arg, const char *path)
{
    struct report *r = arg;
    struct job_look l;
    struct buf *b = &r->text;
    if (mr__jobdir_look(path, &l) < 0) return;
    uint32_t epoch = l.state == JOB_LIVE ? l.epoch : mr__jobdir_last_epoch(path);
    SCOPED_TEXT output = mr__jobdir_output(path);
    if (!output) output = mr__jobdir_output_here(path);
    SCOPED_TEXT progress = own_file(path, epoch, r->json ? "progress.json" : "progress"),
                failed = own_file(path, epoch, "failed");
    const char *state = state_word(path, &l, failed);
    if (!failed && mr__jobdir_stillborn(path, &l)) failed = str_printf("it has left nothing to resume; start it again");
    if (!failed && mr__jobdir_is_superseded("", path)) failed = str_printf("a later run for this output has not begun a job");

    if (l.address) l.address[strcspn(l.address, "\t")] = 0; /* what is behind it is for workers */
    if (r->json) {
        buf_printf(b, "{\"job\": \"%s\", \"state\": \"%s\", \"epoch\": %u", mr__jobdir_id(path), state, epoch);
        put_member(b, "output", output);
        put_member(b, "directory", path);
        put_member(b, "coordinator", l.address);
        put_member(b, "why", failed);
        buf_printf(b, ", \"progress\": %s}\n", progress ? progress : "null");
    } else {
        char *lf = progress ? strchr(progress, '\n') : NULL;
        if (lf) *lf = 0;
        for (char *p = output; *p; p++)
            if ((unsigned char)*p < ' ') *p = '?'; /* a line a job */
        buf_printf(b, "%-12s %-11s %s  %s\n", mr__jobdir_id(path), state, output, progress ? progress : "");
        if (failed) buf_printf(b, "             %.*s\n", (int)strcspn(failed, "\n"), failed);
    }
    r->jobs++;
    mr__look_free(&l);
}

static int report_all(struct report *r, const char *const *dirs, size_t n)
{
    static const char *const here[] = {"."};
    int code = MR_EXIT_OK;
    if (n == 0) dirs = here, n = 1;
    for (size_t i = 0; i < n; i++) {
        SCOPED_TEXT dir = file_absolute(dirs[i]);
        if (strcmp(dirs[i], ".") == 0) dir[strlen(dir) - 2] = 0;
        int rc = mr__jobdir_each(*dir ? dir : "/", report_one, r);
        if (rc < 0) mr__say("cannot look for jobs in %s: %s", dir, err_text(rc));
        if (rc < 0) code = MR_EXIT_FAILED;
    }
    return code;
}

int mr_status(const char *const *jobs, size_t n, bool all, bool json)
{
    struct report r = {.json = json};
    SCOPED_BUF why = {0};
    int code = all ? report_all(&r, jobs, n) : MR_EXIT_OK;

    for (size_t i = 0; i < n && !all; i++) {
        buf_clear(&why);
        SCOPED_TEXT path = mr__jobdir_find(jobs[i], &why);
        if (path) report_one(&r, path);
        if (!path) mr__say("%.*s", (int)why.n, why.p);
        if (!path) code = MR_EXIT_FAILED;
    }
    if (all && !json && r.jobs == 0 && code == MR_EXIT_OK) mr__say("there are no jobs");
    if (!json && r.jobs) {
        static const char head[] = "JOB          STATE       OUTPUT  PROGRESS\n";
        (void)!file_write_all(1, head, sizeof head - 1);
    }
    (void)!file_write_all(1, r.text.p, r.text.n);
    buf_free(&r.text);
    return code;
}

/* ---- cancelling ---- */

static int cancel(const char *path)
{
    struct job_look l;
    int rc;
    mr__jobdir_await_birth(path);
    do {
        if ((rc = mr__jobdir_look(path, &l)) < 0) return rc;
        if (l.state == JOB_LIVE) rc = mr__jobdir_abolish(path, l.epoch);
        if (l.state == JOB_DONE) rc = -EALREADY;
        if (l.state == JOB_CANCELLED) rc = mr__rmtree(path);
        if (l.state == JOB_UNBORN) rc = mr__jobdir_stillborn(path, &l) ? mr__rmtree(path) : -EBUSY;
        mr__look_free(&l);
    } while (rc == -ESTALE); /* it has got another coordinator, or is being published */
    return rc;
}

int mr_cancel(const char *job, const char *workdir)
{
    SCOPED_BUF why = {0};
    SCOPED_TEXT path = mr__jobdir_find(job, &why);
    if (path) mr__jobdir_drop_outputs(path, workdir);
    int rc = path ? cancel(path) : -ENOENT;

    if (!path)
        mr__say("%.*s", (int)why.n, why.p);
    else if (rc == -EALREADY)
        mr__say("the job %s is done, so there is nothing to cancel", mr__jobdir_id(path));
    else if (rc == -EBUSY)
        mr__say("the job %s is still being created; try again", mr__jobdir_id(path));
    else if (rc < 0)
        mr__say("cannot cancel the job %s: %s", path, err_text(rc));
    else
        mr__say("the job %s is cancelled", mr__jobdir_id(path));
    return rc < 0 ? MR_EXIT_FAILED : MR_EXIT_OK;
}
