/* work_quiet.c - changes of directories that have only been read for a while, so that every cache holds their names.
 *
 * The directories 1, 2, 3, ... each have an entry "old", which is renamed to "new" once, in that order. The number of
 * renames is thus a counter, and either name gives a bound on it. The workload "modes" makes the entries private
 * instead, and a second user tries to read them. */
#include "admin/verify/worker.h"

#include <fcntl.h>
#include <stdio.h>
#include <sys/fsuid.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#define DIRECTORIES 24U
#define QUIET_US    1100000U
#define LOOK_US     500U /* between two operations of a process */
#define TURN_NS     (20 * NS_PER_MS)
#define SECOND_USER 65534U
#define PUBLIC      (S_IRWXU | S_IRGRP | S_IXGRP | S_IROTH | S_IXOTH)

typedef void step_fn(struct worker *w, struct verify_event *event);

struct entry_path {
    char text[32];
};

static struct entry_path path_of(uint64_t directory, const char *name)
{
    struct entry_path path;
    snprintf(path.text, sizeof path.text, "%llu/%s", (unsigned long long)directory, name);
    return path;
}

static void prepare(struct worker *w)
{
    for (uint64_t i = 1; i <= DIRECTORIES; i++) {
        struct entry_path old = path_of(i, "old");
        verify__must(w, mkdir(path_of(i, "").text, S_IRWXU), "mkdir");
        if (i % 2)
            verify__must(w, close(verify__open(w, old.text, O_WRONLY | O_CREAT)), "close");
        else
            verify__must(w, mkdir(old.text, S_IRWXU), "mkdir");
    }
    usleep(QUIET_US);
}

static bool was_found(struct worker *w, int result, const char *call)
{
    if (result < 0 && errno != ENOENT) verify__must(w, result, call);
    return result == 0;
}

static void change(struct worker *w, struct verify_event *event)
{
    bool renamed = was_found(w, rename(path_of(event->value, "old").text, path_of(event->value, "new").text), "rename");
    event->kind = renamed ? VERIFY_WRITE : VERIFY_READ_AT_LEAST;
    event->what = renamed ? "rename changed directory" : "rename got ENOENT in directory";
}

static void look(struct worker *w, struct verify_event *event)
{
    struct stat st;
    bool at_new = prng_chance(&w->rng, 50);
    bool found = was_found(w, stat(path_of(event->value, at_new ? "new" : "old").text, &st), "stat");
    event->kind = found == at_new ? VERIFY_READ_AT_LEAST : VERIFY_READ_BELOW;
    if (at_new)
        event->what = found ? "stat found the new name in directory" : "stat missed the new name in directory";
    else
        event->what = found ? "stat found the old name in directory" : "stat missed the old name in directory";
}

/* Each directory has one renamer, because a second one could find both names and report success without a change. */
static bool is_its_turn(const struct worker *w, uint64_t now)
{
    const struct verify_options *o = w->round->options;
    uint64_t renamer = hash_mix(w->round->seed + w->cursor) % ((uint64_t)o->ndirs * o->processes);
    return w->cursor < DIRECTORIES && renamer == w->process && now >= w->cursor_moved + TURN_NS;
}

static void take_step(struct worker *w, struct verify_event *event, step_fn *advance, step_fn *observe)
{
    usleep(LOOK_US);
    event->start = verify__now(w);
    if (!w->cursor_moved) w->cursor_moved = event->start;
    bool looks_back = w->cursor == DIRECTORIES || (w->cursor && prng_chance(&w->rng, 25));
    event->value = looks_back ? w->cursor : w->cursor + 1;
    if (!looks_back && is_its_turn(w, event->start))
        advance(w, event);
    else
        observe(w, event);
    if (looks_back || event->kind == VERIFY_READ_BELOW) return;
    w->cursor++;
    w->cursor_moved = event->start;
}

static void operate(struct worker *w, bool write, struct verify_event *event) { take_step(w, event, change, look); }

const struct workload verify__quiet = {"quiet", prepare, operate, verify__judge_counter};

/* ---- modes ---- */

enum closure { BY_OWNER, BY_FILE_MODE, BY_DIRECTORY_MODE, CLOSURES };

/* The mapping leaves a page in the kernel, which the mount has to drop after the next change. */
static bool second_user_reads(struct worker *w, const char *path)
{
    setfsuid(SECOND_USER);
    int fd = open(path, O_RDONLY);
    if (fd < 0 && errno != EACCES) verify__must(w, fd, "open");
    setfsuid(geteuid());
    if (fd < 0) return false;
    void *page = mmap(NULL, 1, PROT_READ, MAP_PRIVATE | MAP_POPULATE, fd, 0);
    if (page != MAP_FAILED) munmap(page, 1);
    verify__must(w, close(fd), "close");
    return true;
}

static void append_byte(struct worker *w, const char *path)
{
    int fd = verify__open(w, path, O_WRONLY | O_CREAT | O_APPEND);
    verify__must_transfer(w, write(fd, "x", 1), 1, "write");
    verify__must(w, close(fd), "close");
}

/* Root may have no second user, as in some containers, on NFS with root_squash, or on a filesystem without owners. */
static bool has_second_user(struct worker *w)
{
    append_byte(w, WORKER_FILE);
    return chmod(".", PUBLIC) == 0 && !second_user_reads(w, WORKER_FILE) &&
           chown(WORKER_FILE, SECOND_USER, (gid_t)-1) == 0 && second_user_reads(w, WORKER_FILE);
}

static void prepare_modes(struct worker *w)
{
    w->round->result->unsupported = !has_second_user(w);
    if (w->round->result->unsupported) return;
    for (uint64_t i = 1; i <= DIRECTORIES; i++) {
        struct entry_path file = path_of(i, WORKER_FILE);
        verify__must(w, mkdir(path_of(i, "").text, S_IRWXU), "mkdir");
        verify__must(w, chmod(path_of(i, "").text, PUBLIC), "chmod");
        append_byte(w, file.text);
        if (i % CLOSURES == BY_OWNER)
            verify__must(w, chown(file.text, SECOND_USER, (gid_t)-1), "chown");
        else
            verify__must(w, chmod(file.text, PUBLIC), "chmod");
    }
    usleep(QUIET_US);
}

static void make_private(struct worker *w, struct verify_event *event)
{
    enum closure closure = event->value % CLOSURES;
    struct entry_path path = path_of(event->value, closure == BY_DIRECTORY_MODE ? "" : WORKER_FILE);
    append_byte(w, path_of(event->value, WORKER_FILE).text);
    if (closure == BY_OWNER)
        verify__must(w, chown(path.text, geteuid(), (gid_t)-1), "chown");
    else
        verify__must(w, chmod(path.text, S_IRWXU), "chmod");
    event->kind = VERIFY_WRITE;
    event->what = closure == BY_OWNER ? "chown denied access to file" : "chmod denied access to file";
}

/* The pause lets a mount miss the write and the change of permissions together. */
static void try_to_read(struct worker *w, struct verify_event *event)
{
    usleep((useconds_t)prng_below(&w->rng, TURN_NS / NS_PER_US));
    event->start = verify__now(w);
    bool permitted = second_user_reads(w, path_of(event->value, WORKER_FILE).text);
    event->kind = permitted ? VERIFY_READ_BELOW : VERIFY_READ_AT_LEAST;
    event->what = permitted ? "a second user opened file" : "a second user was refused file";
}

static void operate_modes(struct worker *w, bool write, struct verify_event *event)
{
    take_step(w, event, make_private, try_to_read);
}

const struct workload verify__modes = {"modes", prepare_modes, operate_modes, verify__judge_counter};
