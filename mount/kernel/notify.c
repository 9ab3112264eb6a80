/* notify.c - sends the kernel notifications that can block, from threads of their own.
 *
 * The kernel takes page or directory locks for these notifications. A request that waits for the cluster may hold those
 * locks, so each notification in flight gets a thread, up to NOTIFIERS_MAX. The threads write directly to the device
 * (see guard.c for why they bypass libfuse). Completion callbacks run on the loop.
 *
 * The loop starts only the first thread, and the last idle one starts the next, so all share one descriptor table. */
#include "mount/caller/thread.h"
#include "mount/kernel/core_dump.h"
#include "mount/kernel/inspector.h"
#include "mount/state.h"
#include "util/fatal.h"
#include "util/signals.h"

#include <fcntl.h>
#include <linux/fuse.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/eventfd.h>
#include <sys/uio.h>
#include <unistd.h>

enum { NOTIFY_PRUNE = 9 };
enum { LOWERING_POLLS = 5000, LOWERING_POLL_US = 200 };
enum { ENTRY_EXPIRE_ONLY = 1 };

/* ENOENT is a success: the kernel has nothing cached for an inode or name that it does not know. */
static int send_message(int device, int code, struct iovec body, struct iovec payload)
{
    struct fuse_out_header header = {.len = (uint32_t)(sizeof header + body.iov_len + payload.iov_len), .error = code};
    const struct iovec iov[] = {{&header, sizeof header}, body, payload};
    return writev(device, iov, 3) >= 0 || errno == ENOENT ? 0 : -errno;
}

/* Older headers call the flags padding. */
static int invalidate_name(int device, uint64_t parent, const char *name, uint32_t flags)
{
    struct {
        uint64_t parent;
        uint32_t length, flags;
    } body = {parent, (uint32_t)strlen(name), flags};
    return send_message(device, FUSE_NOTIFY_INVAL_ENTRY, (struct iovec){&body, sizeof body},
                        (struct iovec){(char *)name, body.length + 1});
}

/* Dropping the names instead would detach the mounts below them and show open files as deleted. */
static int expire_names(int device, const struct notice *n)
{
    const char *names = (const char *)n->expire.p;
    int err = 0;
    for (size_t at = 0; at < n->expire.n && !err; at += strlen(names + at) + 1)
        err = invalidate_name(device, n->id, names + at, ENTRY_EXPIRE_ONLY);
    return err;
}

static int prune(int device, struct notice *n)
{
    struct {
        uint32_t count, reserved[3];
    } body = {.count = 1};
    return send_message(device, NOTIFY_PRUNE, (struct iovec){&body, sizeof body}, (struct iovec){&n->id, sizeof n->id});
}

static int drop_pages(int device, const struct notice *n)
{
    struct fuse_notify_inval_inode_out body = {.ino = n->id, .off = (int64_t)n->off, .len = (int64_t)n->len};
    return send_message(device, FUSE_NOTIFY_INVAL_INODE, (struct iovec){&body, sizeof body}, (struct iovec){0});
}

/* A raiser that sleeps has set the size, and waits for a locked page. */
pid_t mount__outwait_raiser(const struct pages *pages)
{
    pid_t raiser;
    while ((raiser = pages->raiser) && proc_is_runnable(raiser)) usleep(LOWERING_POLL_US);
    return raiser;
}

/* STORE is the only notification that changes the kernel's file size, and it does so before it copies the payload. The
 * payload here is unreadable on purpose: the copy fails with EFAULT, so it cannot overwrite a byte of a mapping. */
static void raise_size(int device, const struct notice *n)
{
    struct fuse_notify_store_out body = {.nodeid = n->id, .offset = n->size - 1, .size = 1};
    struct pages *pages = &n->node->pages;
    pid_t self = gettid(), previous;
    do previous = mount__outwait_raiser(pages);
    while (!atomic_compare_exchange_strong(&pages->raiser, &previous, self));
    if (pages->shrinks == n->shrinks)
        send_message(device, FUSE_NOTIFY_STORE, (struct iovec){&body, sizeof body}, (struct iovec){NULL, 1});
    atomic_compare_exchange_strong(&pages->raiser, &self, 0);
}

/* A thread that has lowered the size goes on to clear the rest of the last page, whatever the size is by then. */
static bool outwait_lowering(const struct pages *pages)
{
    int polls = 0;
    for (; polls < LOWERING_POLLS && pages->lowering; polls++) usleep(LOWERING_POLL_US);
    return polls < LOWERING_POLLS;
}

/* It returns false, so that all of the caller's descriptors of the file get the advice. */
static bool stop_read_ahead(int fd)
{
    posix_fadvise(fd, 0, 0, POSIX_FADV_RANDOM);
    return false;
}

/* Pages are dropped first. A larger size would expose the zeros that pad the old last page. */
static void deliver(struct notifier *t, struct notice *n)
{
    int device = t->guard.device;
    n->thread = gettid();
    if (n->name[0]) n->status = invalidate_name(device, n->id, n->name, 0);
    if (n->expire.n) n->status = expire_names(device, n);
    if (n->prune) n->status = prune(device, n);
    if (n->drop) n->status = drop_pages(device, n);
    if (n->run) n->status = n->run(n->arg);
    if (n->size || n->extends) {
        n->timed_out = !outwait_lowering(&n->node->pages);
        n->timed_out |= !readers__outwait(&t->readers, n->ino);
    }
    if (n->size) raise_size(device, n);
    if (n->reload) thread__with_descriptor(n->caller, n->reload, n->ino, inspector__reload_size, NULL);
    if (n->advise) thread__with_copy(n->caller, n->advise, n->ino, stop_read_ahead);
}

static void *run(void *arg)
{
    struct notifier *t = arg;
    pthread_mutex_lock(&t->lock);
    while (!t->stop) {
        struct notice *n = list_empty(&t->todo) ? NULL : container_of(t->todo.next, struct notice, link);
        if (!n || (!n->urgent && t->ordinary == NOTIFIERS_MAX)) {
            pthread_cond_wait(&t->wake, &t->lock);
            continue;
        }
        list_remove(&n->link);
        t->ordinary += !n->urgent;
        if (++t->busy == t->n && t->n < NOTIFIERS_MAX + URGENT_NOTIFIERS_MAX)
            t->n += pthread_create(&t->threads[t->n], NULL, run, t) == 0;
        pthread_mutex_unlock(&t->lock);
        deliver(t, n);
        pthread_mutex_lock(&t->lock);
        t->ordinary -= !n->urgent;
        t->busy--;
        list_push_back(&t->done, &n->link);
        atomic_store(&t->any_done, true);
        eventfd_write(t->event, 1);
    }
    pthread_mutex_unlock(&t->lock);
    return NULL;
}

static void *run_first(void *arg)
{
    struct notifier *t = arg;
    mount__guard_enter_thread(&t->guard, t->event);
    return run(t);
}

/* Signals are for the loop's thread. */
static int start(struct notifier *t)
{
    sigset_t all = signals_all_but_faults(), old;
    pthread_sigmask(SIG_SETMASK, &all, &old);
    int err = pthread_create(&t->threads[0], NULL, run_first, t);
    pthread_sigmask(SIG_SETMASK, &old, NULL);
    t->n += err == 0;
    return -err;
}

void mount__notify(struct mount *m, const struct notice *notice)
{
    struct notifier *t = &m->notifier;
    struct notice *n = xmalloc(sizeof *n);
    *n = *notice;
    n->id = mount__kernel_id(&m->root, n->ino);
    if (n->request) {
        n->request->phase = REQUEST_NOTICE;
        n->request->notice = n;
    }
    t->under++;
    pthread_mutex_lock(&t->lock);
    const int err = t->n ? 0 : start(t);
    (n->urgent ? list_push_front : list_push_back)(t->n ? &t->todo : &t->done, &n->link);
    if (t->n == 0) {
        n->status = err;
        atomic_store(&t->any_done, true);
        eventfd_write(t->event, 1);
    }
    pthread_cond_signal(&t->wake);
    pthread_mutex_unlock(&t->lock);
}

void mount__notify_collect(struct mount *m)
{
    struct notifier *t = &m->notifier;
    while (atomic_load(&t->any_done)) {
        pthread_mutex_lock(&t->lock);
        struct notice *n = container_of(t->done.next, struct notice, link);
        list_remove(&n->link);
        atomic_store(&t->any_done, !list_empty(&t->done));
        if (list_empty(&t->done)) eventfd_read(t->event, &(eventfd_t){0});
        pthread_mutex_unlock(&t->lock);
        t->under--;
        m->stats.timer_waits += n->timed_out && n->request;
        if (n->done) n->done(m, n);
        free(n);
    }
}

int mount_event_fd(const struct mount *m) { return m->notifier.event; }

void mount__notify_init(struct mount *m, int session_fd)
{
    struct notifier *t = &m->notifier;
    pthread_mutex_init(&t->lock, NULL);
    pthread_cond_init(&t->wake, NULL);
    list_init(&t->todo);
    list_init(&t->done);
    list_init(&t->probes);
    t->event = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    fatal_unless(t->event >= 0, "create an event descriptor");
    core_dump__delegate();
    int err = mount__guard_start(m, session_fd);
    if (err)
        trace_warn(m->trace, "mount: cannot start the guard process (%s); after killing this mount, run umount -f",
                   err_text(err));
}

/* All requests have been answered by now, so the remaining callbacks are not run. */
void mount__notify_free(struct mount *m)
{
    struct notifier *t = &m->notifier;
    mount__guard_take_over(&t->guard);
    pthread_mutex_lock(&t->lock);
    t->stop = true;
    pthread_cond_broadcast(&t->wake);
    pthread_mutex_unlock(&t->lock);
    for (unsigned i = 0; i < t->n; i++) pthread_join(t->threads[i], NULL);
    mount__guard_stop(&t->guard);
    list_for_each_safe(l, next, &t->todo) free(container_of(l, struct notice, link));
    list_for_each_safe(l, next, &t->done) free(container_of(l, struct notice, link));
    close(t->event);
    pthread_mutex_destroy(&t->lock);
    pthread_cond_destroy(&t->wake);
}
