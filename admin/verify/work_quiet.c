/* work_quiet.c - changes of directories that have only been read for a while, so that every cache holds their names.
 *
 * The directories 1, 2, 3, ... each have an entry "old", which is renamed to "new" once, in that order. The number of
 * renames is thus a counter, and either name gives a bound on it. */
#include "admin/verify/worker.h"

#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#define DIRECTORIES 24U
#define QUIET_US    1100000U
#define LOOK_US     500U /* between two operations of a process */
#define TURN_NS     (20 * NS_PER_MS)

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

static void operate(struct worker *w, bool write, struct verify_event *event)
{
    usleep(LOOK_US);
    event->start = verify__now(w);
    if (!w->cursor_moved) w->cursor_moved = event->start;
    bool looks_back = w->cursor == DIRECTORIES || (w->cursor && prng_chance(&w->rng, 25));
    event->value = looks_back ? w->cursor : w->cursor + 1;
    if (!looks_back && is_its_turn(w, event->start))
        change(w, event);
    else
        look(w, event);
    if (looks_back || event->kind == VERIFY_READ_BELOW) return;
    w->cursor++;
    w->cursor_moved = event->start;
}

const struct workload verify__quiet = {"quiet", prepare, operate, verify__judge_counter};
