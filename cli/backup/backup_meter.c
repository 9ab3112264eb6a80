/* backup_meter.c - see backup_meter.h. */
#include "cli/backup/backup_meter.h"

#include <stdio.h>
#include <unistd.h>

#define TERMINAL_NS (250 * NS_PER_MS)
#define LOG_NS      (5 * NS_PER_S)
#define ERASE_LINE  "\r\033[K"

static void print_counts(const struct backup_meter *m)
{
    const struct backup_progress *p = &m->cmd->progress;
    double seconds = (double)(clock_now(io_clock(m->cmd->loop)) - m->started) / NS_PER_S;
    fprintf(stderr, "%s %llu %s, %.1f MiB in %.1f s", p->verifying ? "verified" : m->verb,
            (unsigned long long)p->entries, p->entries == 1 ? "entry" : "entries", (double)p->bytes / MIB, seconds);
}

static void schedule(struct backup_meter *m)
{
    struct clock *clock = io_clock(m->cmd->loop);
    clock_arm(clock, &m->timer, clock_now(clock) + (m->terminal ? TERMINAL_NS : LOG_NS));
}

static void print_progress(struct timer *timer)
{
    struct backup_meter *m = timer->arg;
    const struct backup_progress *p = &m->cmd->progress;
    if (m->terminal) fputs(ERASE_LINE, stderr);
    print_counts(m);
    if (p->total_bytes) fprintf(stderr, " (%u%%)", (unsigned)min_u64(99, 100 * p->bytes / p->total_bytes));
    fputs(m->terminal ? " ..." : " ...\n", stderr);
    schedule(m);
}

void backup_meter_start(struct backup_meter *m, const struct backup_cmd *cmd, const char *verb)
{
    *m = (struct backup_meter){.cmd = cmd,
                               .verb = verb,
                               .timer = {.fire = print_progress, .arg = m},
                               .started = clock_now(io_clock(cmd->loop)),
                               .terminal = isatty(STDERR_FILENO)};
    schedule(m);
}

void backup_meter_erase(const struct backup_meter *m)
{
    if (m->terminal) fputs(ERASE_LINE, stderr);
}

void backup_meter_stop(struct backup_meter *m)
{
    if (!m->cmd) return;
    clock_disarm(io_clock(m->cmd->loop), &m->timer);
    backup_meter_erase(m);
    if (m->cmd->err) return;
    print_counts(m);
    if (m->cmd->archive.index)
        fprintf(stderr, ", as of log index %llu\n", (unsigned long long)m->cmd->archive.index);
    else
        fputs(", from a tar archive without checksums\n", stderr);
    char date[IO_DATE_MAX];
    if (m->cmd->archive.time_s)
        fprintf(stderr, "the archive has the state of %s\n", io_date((int64_t)m->cmd->archive.time_s, date));
    else
        fputs("the archive does not record the date of its state\n", stderr);
    if (m->cmd->archive.sockets)
        fprintf(stderr, "sockets left out, because tar cannot store them: %llu\n",
                (unsigned long long)m->cmd->archive.sockets);
}
