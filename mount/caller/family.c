/* family.c - see family.h. */
#include "mount/caller/family.h"

#include <fcntl.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include "base/scoped.h"
#include "mount/caller/proc.h"
#include "mount/caller/thread.h"
#include "util/listing.h"
#include "util/now.h"
#include "util/proc_stat.h"
#include "util/signals.h"
#include "util/text.h"

enum { DECIMAL = 10, STAT_TEXT_MAX = 1024 };

bool family__describe(pid_t thread, struct family_member *out)
{
    struct proc_status status;
    if (!proc_status(thread, &status) || status.state == 'Z') return false;
    *out = (struct family_member){status.process, status.parent, status.own_id,
                                  hash64(0, status.name, strlen(status.name))};
    return true;
}

bool family__descends_from(pid_t thread, pid_t ancestor)
{
    const pid_t process = thread__process(ancestor);
    while (thread && thread != process)
        if (!thread__find_above(thread, &thread)) return false;
    return thread != 0;
}

static void add_children(const char *path, struct buf *out)
{
    char *word = NULL;
    size_t capacity = 0;
    FILE *file = fopen(path, "re");
    if (!file) return;
    while (getdelim(&word, &capacity, ' ', file) > 0) put_u32(out, (uint32_t)strtoul(word, NULL, DECIMAL));
    free(word);
    fclose(file);
}

void family__children(pid_t process, struct buf *out)
{
    char path[PROC_PATH_BYTES];
    LISTING(threads, proc_path(path, process, "task"));
    for (int thread; (thread = listing_next_number(&threads));) {
        snprintf(path, sizeof path, "/proc/%d/task/%d/children", (int)process, thread);
        add_children(path, out);
    }
}

bool family__user(pid_t thread, uid_t *out)
{
    struct proc_status status;
    if (!proc_status(thread, &status)) return false;
    *out = status.fs_uid;
    return true;
}

uint32_t family__now(void) { return (uint32_t)(now_ns(CLOCK_BOOTTIME) / NS_PER_S); }

static pid_t outermost_session(pid_t session)
{
    struct proc_status leader, parent;
    while (proc_status(session, &leader) && proc_status(leader.parent, &parent) &&
           text_word_position("sudo su runuser", parent.name) >= 0) {
        const pid_t outer = getsid(leader.parent);
        if (outer < 0 || outer == session) break;
        session = outer;
    }
    return session;
}

/* Every local change asks, so the results from /proc are kept for up to a second. */
pid_t family__session(pid_t thread)
{
    enum { KEPT = 64 };
    static _Thread_local struct kept_session {
        pid_t own, outermost;
        uint32_t second;
    } all[KEPT];
    const pid_t own = thread ? getsid(thread) : 0;
    if (own <= 0) return 0;
    struct kept_session *kept = &all[own % KEPT];
    if (kept->own != own || kept->second != family__now())
        *kept = (struct kept_session){own, proc_is_own() ? outermost_session(own) : own, family__now()};
    return kept->outermost;
}

/* ---- questions that can block ---- */

struct question {
    void (*read)(struct question *q);
    pid_t thread;
    dev_t device;
    struct buf answer;
    atomic_bool has_one_user;
};

static void let_go(struct question *q)
{
    if (!atomic_exchange(&q->has_one_user, true)) return;
    buf_free(&q->answer);
    free(q);
}

static void *run(void *question)
{
    struct question *q = question;
    q->read(q);
    let_go(q);
    return NULL;
}

static bool ask(void (*read)(struct question *q), pid_t thread, dev_t device, struct buf *out)
{
    struct question *q = xmalloc(sizeof *q);
    const sigset_t all = signals_all_but_faults();
    sigset_t old;
    pthread_t reader;
    struct timespec deadline;
    *q = (struct question){.read = read, .thread = thread, .device = device};
    pthread_sigmask(SIG_SETMASK, &all, &old);
    const bool started = pthread_create(&reader, NULL, run, q) == 0;
    pthread_sigmask(SIG_SETMASK, &old, NULL);
    if (!started) {
        free(q);
        return false;
    }
    clock_gettime(CLOCK_REALTIME, &deadline);
    deadline.tv_sec++;
    const bool answered = pthread_timedjoin_np(reader, NULL, &deadline) == 0;
    if (answered)
        put_bytes(out, buf_slice(&q->answer));
    else
        pthread_detach(reader);
    let_go(q);
    return answered;
}

static void read_start(struct question *q)
{
    char text[STAT_TEXT_MAX] = "";
    const char *at =
        proc_read(q->thread, "stat", text, sizeof text - 1) > 0 ? proc_stat_field(text, PROC_STAT_START) : NULL;
    if (at) put_u32(&q->answer, (uint32_t)(strtoull(at, NULL, DECIMAL) / (uint64_t)sysconf(_SC_CLK_TCK)));
}

bool family__started(pid_t thread, uint32_t *out)
{
    struct buf answer = {0};
    const bool is_known = ask(read_start, thread, 0, &answer) && answer.n;
    if (is_known) *out = load_u32(answer.p);
    buf_free(&answer);
    return is_known;
}

/* Neither the listing nor statx(2) sends a request to the filesystem of a file. */
static void read_files(struct question *q)
{
    char path[PROC_PATH_BYTES];
    struct statx st;
    LISTING(fds, proc_path(path, q->thread, "fd"));
    while (listing_next(&fds))
        if (statx(fds.fd, fds.name, AT_STATX_DONT_SYNC, STATX_INO, &st) == 0 &&
            makedev(st.stx_dev_major, st.stx_dev_minor) == q->device)
            put_u64(&q->answer, st.stx_ino);
}

bool family__open_files(pid_t process, dev_t device, struct buf *out) { return ask(read_files, process, device, out); }

static void read_mount_points(struct question *q)
{
    char path[PROC_PATH_BYTES];
    struct statx st;
    LISTING(fds, proc_path(path, q->thread, "fd"));
    while (listing_next(&fds))
        if (statx(fds.fd, fds.name, AT_STATX_DONT_SYNC, STATX_TYPE, &st) == 0 && S_ISDIR(st.stx_mode) &&
            makedev(st.stx_dev_major, st.stx_dev_minor) == q->device && st.stx_attributes & STATX_ATTR_MOUNT_ROOT)
            put_u8(&q->answer, 1);
}

bool family__opens_mount_point(pid_t process, dev_t device)
{
    SCOPED_BUF answer = {0};
    return ask(read_mount_points, process, device, &answer) && answer.n;
}
