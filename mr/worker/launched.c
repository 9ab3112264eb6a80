/* launched.c - `quorumfs mr launched`: checks that this machine can work on a job, and runs its workers
 * (mr/job/launched.h).
 *
 * It reports a problem and still exits with status 0, because a scheduler may end all tasks when one fails. */
#include "mr/job/launched.h"

#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

#include "io/io.h"
#include "mr/job/programs/environment.h"
#include "mr/plan/state/jobdir.h"
#include "mr/plan/state/jobfile.h"
#include "mr/key.h"
#include "mr/util.h"
#include "mr/worker/session.h"
#include "util/mounts.h"
#include "util/processors.h"
#include "util/subprocess.h"

/* ---- finding the job's directory, which this machine may have mounted elsewhere ---- */

/* The mount table does not say which mounts belong to the job's cluster, because one cluster has many spellings. So the
 * path itself and then each quorumfs mount are searched; the random ID in the directory's name rules out a false match.
 * Each search is a child process, and the next one starts beside it if it is slow. */
#define HEAD_START_NS NS_PER_S
#define GIVE_UP_NS    (30 * NS_PER_S)

struct probe {
    pid_t pid; /* 0: it has ended */
    char *place;
    int err;
};

struct search {
    const char *path;
    struct probe *probes;
    struct pollfd *pipes; /* by probe */
    size_t n;
    char *found;
};

struct answer {
    int err;
    char path[PATH_MAX];
};

/* Tries `mount` joined with each end of `path`, the longest first. An empty `mount` gets only the whole path. */
static struct answer look_below(const char *mount, const char *path)
{
    struct answer a = {.err = -ENOENT};
    for (const char *end = path; end && a.err; end = *mount ? strchr(end + 1, '/') : NULL)
        if (snprintf(a.path, sizeof a.path, "%s%s", mount, end) < (int)sizeof a.path)
            a.err = access(a.path, F_OK) < 0 ? -errno : 0;
    return a;
}

/* A process inside a FUSE request may outlast SIGKILL, so it must not hold the launcher's streams open. */
static __attribute__((noreturn)) void run_probe(const char *mount, const char *path, int to)
{
    for (int fd = 0; fd <= STDERR_FILENO; fd++)
        if (fd != to) close(fd);
    struct answer a = look_below(mount, path);
    _exit(file_write_all(to, &a, sizeof a) < 0);
}

static void start_probe(struct search *s, const char *mount)
{
    int ends[2] = {-1, -1};
    pid_t pid = pipe2(ends, O_CLOEXEC) < 0 ? -1 : subprocess_fork(SIGKILL);
    if (pid == 0) run_probe(mount, s->path, ends[1]);
    struct probe probe = {.pid = pid < 0 ? 0 : pid, .err = pid < 0 ? -errno : -ETIMEDOUT};
    probe.place = str_printf("%s", *mount ? mount : s->path);
    if (ends[1] >= 0) close(ends[1]);
    if (pid < 0 && ends[0] >= 0) close(ends[0]);
    s->probes = xrealloc(s->probes, (s->n + 1) * sizeof *s->probes);
    s->pipes = xrealloc(s->pipes, (s->n + 1) * sizeof *s->pipes);
    s->probes[s->n] = probe;
    s->pipes[s->n++] = (struct pollfd){.fd = pid < 0 ? -1 : ends[0], .events = POLLIN};
}

static void end_probe(struct search *s, size_t i, bool answered)
{
    kill(s->probes[i].pid, SIGKILL);
    waitpid(s->probes[i].pid, NULL, answered ? 0 : WNOHANG);
    close(s->pipes[i].fd);
    s->probes[i].pid = 0;
    s->pipes[i].fd = -1;
}

static void take_answer(struct search *s, size_t i)
{
    struct answer a;
    s->probes[i].err = file_read_all(s->pipes[i].fd, &a, sizeof a) < 0 ? -EINTR : a.err;
    if (s->probes[i].err == 0) s->found = str_printf("%s", a.path);
    end_probe(s, i, true);
}

/* Returns the first probe from `first` on that has not answered, or NULL. */
static const struct probe *pending(const struct search *s, size_t first)
{
    for (size_t i = first; i < s->n; i++)
        if (s->probes[i].pid) return &s->probes[i];
    return NULL;
}

/* Waits until any probe finds the job, those from `first` on have answered, or the time is up. */
static void await_probes(struct search *s, size_t first, uint64_t limit_ns)
{
    uint64_t deadline = mr__now() + limit_ns;
    for (uint64_t now; !s->found && pending(s, first) && (now = mr__now()) < deadline;) {
        if (poll(s->pipes, s->n, (int)((deadline - now) / NS_PER_MS) + 1) <= 0) continue;
        for (size_t i = 0; i < s->n && !s->found; i++)
            if (s->pipes[i].revents) take_answer(s, i);
    }
}

static void try_mount(struct search *s, const char *mount)
{
    start_probe(s, mount);
    await_probes(s, s->n - 1, HEAD_START_NS);
}

static void report_missing(const struct search *s)
{
    const struct probe *silent = pending(s, 0);
    int err = s->probes[0].err;
    const char *advice = err == -EACCES ? "run the workers as the job's user" : "is the filesystem mounted there?";
    mr__worker_report("cannot open the job's directory %s: %s; %s%s%s", s->path, err_text(err), advice,
                      silent ? " No answer came from " : "", silent ? silent->place : "");
}

/* `path` is the coordinator's. Returns this machine's, which the caller frees, or reports the problem and returns NULL.
 * It forks, and a mount that hangs only delays it. */
static char *locate_job(const char *path)
{
    struct search s = {.path = path};
    try_mount(&s, "");
    struct mounts mounts = mounts_read(0);
    for (size_t i = 0; i < mounts.n && !s.found; i++)
        if (mounts.v[i].is_quorumfs) try_mount(&s, mounts.v[i].point);
    mounts_free(&mounts);
    await_probes(&s, 0, GIVE_UP_NS);
    if (!s.found) report_missing(&s);
    for (size_t i = 0; i < s.n; i++) {
        if (s.probes[i].pid) end_probe(&s, i, false);
        free(s.probes[i].place);
    }
    free(s.probes);
    free(s.pipes);
    return s.found;
}

/* ---- the workers ---- */

#define ENVIRONMENT_MAX (16U * MIB)

static bool may_write(const char *directory)
{
    if (access(directory, W_OK) == 0) return true;
    mr__worker_report("cannot write to the job's directory %s: %s; check the user and the mount options there",
                      directory, err_text(-errno));
    return false;
}

static bool has_input(char *const *arguments, const char *directory)
{
    if (!*arguments[LAUNCHED_INPUT]) return true;
    struct moved moved = mr__moved(arguments[LAUNCHED_JOB], directory);
    SCOPED_TEXT path = mr__repath(arguments[LAUNCHED_INPUT], &moved);
    int err = access(path, R_OK) < 0 ? -errno : 0;
    if (err && mr__jobdir_state(directory) == JOB_LIVE)
        mr__worker_report("cannot read the input %s: %s; is the filesystem mounted there?", path, err_text(err));
    return err == 0;
}

static bool use_identity(const char *path)
{
    struct identity identity;
    SCOPED_BUF unused = {0};
    bool usable = path && io_identity_check(path, &identity, &unused) == 0 && identity.role != ROLE_READ_ONLY;
    return usable && setenv(IO_IDENTITY_ENV, path, 1) == 0;
}

/* The private key of an identity never travels, so a machine uses one of its own. */
static bool choose_identity(const char *coordinators, const char *directory, mr_identity_fn *identity_of_mount)
{
    if (!*coordinators) return unsetenv(IO_IDENTITY_ENV) == 0;
    SCOPED_TEXT mounts = identity_of_mount(directory);
    bool found = use_identity(io_identity_path()) || use_identity(coordinators) || use_identity(mounts);
    if (!found)
        mr__worker_report("the job uses TLS, and this user has no identity there that may write; install one as %s",
                          coordinators);
    return found;
}

/* Returns false if stdin ends first, which means that the job is over. */
static bool receive_block(struct buf *block)
{
    uint8_t length[sizeof(uint32_t)];
    if (file_read_all(0, length, sizeof length) < 0 || load_u32(length) > ENVIRONMENT_MAX) return false;
    return file_read_all(0, buf_extend(block, load_u32(length)), load_u32(length)) == 0;
}

static bool receive_secrets(bool needs_key)
{
    SCOPED_BUF block = {0}, key = {0};
    char **entries = receive_block(&block) && receive_block(&key) ? mr__environment_import(buf_slice(&block)) : NULL;
    if (entries) environ = entries;
    int rc = entries && needs_key ? mr__job_key_use(buf_slice(&key)) : 0;
    if (rc < 0) mr__worker_report("cannot keep the job's key: %s", err_text(rc));
    return entries && rc == 0;
}

static bool find_key(const char *directory)
{
    if (mr__job_key_find(directory)) return true;
    if (mr__jobdir_state(directory) == JOB_LIVE)
        mr__worker_report("cannot read the job's key in %s; run the workers as the job's user, or use --identity",
                          directory);
    return false;
}

int mr_launched(int count, char *const *arguments, mr_identity_fn *identity_of_mount)
{
    int64_t slots;
    if (count == 0) return puts(MR_RELEASE) < 0 ? MR_EXIT_FAILED : MR_EXIT_OK;
    if (count != LAUNCHED_ARGUMENTS || !mr__number(slice_str(arguments[LAUNCHED_SLOTS]), &slots) || slots < 0 ||
        slots > MR_SLOTS_MAX) {
        mr__say("only a coordinator runs 'mr launched'; use mr worker");
        return MR_EXIT_USAGE;
    }
    struct worker_setup setup = {
        .options.workdir = *arguments[LAUNCHED_WORKDIR] ? arguments[LAUNCHED_WORKDIR] : NULL,
        .settings.slots = slots ? (uint32_t)slots : processors_usable(),
        .launched = true,
        .watches_stdin = *arguments[LAUNCHED_STDIN] != 0,
    };
    bool keyed = strcmp(arguments[LAUNCHED_IDENTITY], MR_LAUNCHED_KEY) == 0;
    SCOPED_TEXT directory = locate_job(arguments[LAUNCHED_JOB]);
    if (directory && may_write(directory) && has_input(arguments, directory) &&
        (keyed ? setup.watches_stdin || find_key(directory)
               : choose_identity(arguments[LAUNCHED_IDENTITY], directory, identity_of_mount))) {
        mr__worker_report(MR_REPORT_READY);
        setup.options.job = directory;
        if (!setup.watches_stdin || receive_secrets(keyed)) mr__worker_supervise(&setup);
    }
    return MR_EXIT_OK;
}
