/* work_create.c - a race to create the files 1, 2, 3, ... with O_EXCL. A process moves on to the next name once it
 * knows that the current one exists, which makes the number of files a counter. */
#include "admin/verify/worker.h"

#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

static void create(struct worker *w, const char *name, struct verify_event *event)
{
    int fd = open(name, O_WRONLY | O_CREAT | O_EXCL, S_IRUSR | S_IWUSR);
    if (fd < 0 && errno == EEXIST) {
        event->kind = VERIFY_READ_AT_LEAST;
        event->what = "open with O_EXCL got EEXIST for file";
        return;
    }
    verify__must(w, fd, "open with O_EXCL");
    event->end = verify__now(w);
    event->what = "open with O_EXCL created file";
    verify__must(w, close(fd), "close");
}

static void look_up(struct worker *w, const char *name, struct verify_event *event)
{
    struct stat st;
    int result = stat(name, &st);
    if (result < 0 && errno != ENOENT) verify__must(w, result, "stat");
    event->kind = result < 0 ? VERIFY_READ_BELOW : VERIFY_READ_AT_LEAST;
    event->what = result < 0 ? "stat got ENOENT for file" : "stat found file";
}

static void operate(struct worker *w, bool write, struct verify_event *event)
{
    char name[32];
    event->value = w->cursor + 1;
    snprintf(name, sizeof name, "%llu", (unsigned long long)event->value);
    if (write)
        create(w, name, event);
    else
        look_up(w, name, event);
    if (event->kind != VERIFY_READ_BELOW) w->cursor++;
}

const struct workload verify__create = {"create", NULL, operate, verify__judge_counter};
