/* owner.c - see owner.h. A pid says nothing without the boot, its namespace and the time at which the process began. */
#include "mr/plan/state/owner.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "mr/util.h"
#include "util/boot_id.h"
#include "util/proc_stat.h"

/* When the process began, in ticks since the boot; 0: there is no such process. */
static unsigned long long start_of(pid_t pid)
{
    SCOPED_TEXT path = str_printf("/proc/%d/stat", (int)pid), line = file_first_line(path);
    const char *state = proc_stat_field(line, PROC_STAT_STATE), *ticks = proc_stat_field(line, PROC_STAT_START);
    unsigned long long start = state && ticks && *state != 'Z' && *state != 'X' ? strtoull(ticks, NULL, 10) : 0;

    return start;
}

/* "BOOT-NAMESPACE": among these processes a pid is one process. */
static char *this_place(void)
{
    SCOPED_TEXT boot = boot_id();
    struct stat st = {0};
    (void)!stat("/proc/self/ns/pid", &st);
    return str_printf("%s-%llu", boot ? boot : "unknown", (unsigned long long)st.st_ino);
}

char *mr__owner_text(void)
{
    SCOPED_TEXT place = this_place();
    return str_printf("%s %d %llu", place, (int)getpid(), start_of(getpid()));
}

/* Returns false if the process belongs to another boot or pid namespace. */
static bool look_up(const char *text, bool *alive)
{
    char *place = this_place(), its[128] = "";
    int pid = 0;
    unsigned long long start = 0;
    bool known = text && sscanf(text, "%127s %d %llu", its, &pid, &start) == 3 && strcmp(place, its) == 0;
    *alive = known && start_of(pid) == start;
    free(place);
    return known;
}

bool mr__owner_dead(const char *text)
{
    bool alive;
    return look_up(text, &alive) && !alive;
}

bool mr__owner_alive(const char *text)
{
    bool alive;
    return look_up(text, &alive) && alive;
}

__attribute__((weak)) void mr__step_point(const char *who) {}

__attribute__((weak)) uint64_t mr__brief_ns(void) { return NS_PER_S; }
