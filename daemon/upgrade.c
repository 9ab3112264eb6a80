/* upgrade.c - see upgrade.h.
 *
 * The mount process tests the new program, waits until the mount is idle and calls execve(2), which keeps the pid and
 * the pending requests. The program is the one at the path that started the mount. The request cannot name another,
 * because it may come from the root user of a container. */
#include "daemon/upgrade.h"

#include <fcntl.h>
#include <spawn.h>
#include <stdarg.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include "util/signals.h"

#define STEP_NS   (2 * NS_PER_MS)
#define TIMEOUT_S 20u /* as MOUNT_UPGRADE_TIMED_OUT says */
#define SILENCE_S 3u  /* With -o quickstat, an absent cluster does not delay the upgrade of a package any longer. */

static void block_signals(struct mount_upgrade *u, bool block)
{
    const sigset_t all = signals_all_but_faults();
    if (u->signals_blocked == block) return;
    u->signals_blocked = block;
    pthread_sigmask(block ? SIG_BLOCK : SIG_UNBLOCK, &all, NULL);
}

static void end_checker(struct mount_upgrade *u)
{
    close(u->checker_output);
    u->checker = 0;
}

__attribute__((format(printf, 2, 3))) static void abandon(struct mount_upgrade *u, const char *format, ...)
{
    char reason[MOUNT_UPGRADE_REPLY_MAX - 1];
    va_list args;
    va_start(args, format);
    vsnprintf(reason, sizeof reason, format, args);
    va_end(args);
    if (u->checker) {
        kill(u->checker, SIGKILL);
        waitpid(u->checker, NULL, 0);
        end_checker(u);
    }
    block_signals(u, false);
    clock_disarm(u->clock, &u->timer);
    u->running = false;
    trace_warn(u->trace, "the upgrade was abandoned: %s", reason);
    mount_upgrade_abandon(u->mount, reason);
}

/* ---- testing the new program ---- */

static int start_checker(struct mount_upgrade *u)
{
    posix_spawn_file_actions_t actions;
    pid_t pid;
    if (stat(succession_program(), &u->program) != 0) return -errno;
    u->checker_output = memfd_create("upgrade-check", MFD_CLOEXEC);
    if (u->checker_output < 0) return -errno;
    posix_spawn_file_actions_init(&actions);
    posix_spawn_file_actions_adddup2(&actions, u->checker_output, STDOUT_FILENO);
    posix_spawn_file_actions_adddup2(&actions, u->checker_output, STDERR_FILENO);
    posix_spawn_file_actions_adddup2(&actions, u->succession->ledger_fd, u->succession->ledger_fd);
    char **argv = succession_argv(u->succession, SUCCESSION_CHECK);
    int err = posix_spawn(&pid, succession_program(), &actions, NULL, argv, environ);
    posix_spawn_file_actions_destroy(&actions);
    if (err)
        end_checker(u);
    else
        u->checker = pid;
    return -err;
}

static void collect_checker(struct mount_upgrade *u)
{
    char output[1024] = "";
    int status;
    if (waitpid(u->checker, &status, WNOHANG) != u->checker) return;
    bool spoke = pread(u->checker_output, output, sizeof output - 1, 0) > 0;
    end_checker(u);
    if (status == 0 && strstr(output, SUCCESSION_READY)) return;
    output[strcspn(output, "\n")] = '\0';
    const char *silence = WIFSIGNALED(status) ? strsignal(WTERMSIG(status)) : "it exited without a message";
    abandon(u, "%s cannot take over (%s)", succession_program(), spoke ? output : silence);
}

/* ---- replacing the process ---- */

static bool is_unchanged(const struct stat *tested)
{
    struct stat st;
    return stat(succession_program(), &st) == 0 && st.st_ino == tested->st_ino && st.st_size == tested->st_size &&
           st.st_mtime == tested->st_mtime;
}

static void replace_process(struct mount_upgrade *u)
{
    const char *program = succession_program();
    if (!is_unchanged(&u->program)) return abandon(u, "%s has changed since it was tested; try again", program);
    int err = mount_upgrade_save(u->mount);
    if (err) return abandon(u, "the state cannot be saved: %s", err_text(err));
    u->succession->ledger->pidfile_fd = u->pidfile_fd;
    fcntl(u->pidfile_fd, F_SETFD, 0);
    execv(program, succession_argv(u->succession, SUCCESSION_UPGRADED));
    err = -errno;
    fcntl(u->pidfile_fd, F_SETFD, FD_CLOEXEC);
    abandon(u, "%s cannot be run: %s", program, err_text(err));
}

/* Signals are blocked one step before the exec. The loop handles the earlier ones, and the successor the later ones. */
static void step(struct mount_upgrade *u)
{
    if (!mount_upgrade_requested(u->mount)) return abandon(u, "the command was interrupted");
    const char *obstacle = u->checker ? "the new program has not finished its test" : mount_upgrade_step(u->mount);
    if (!obstacle && u->signals_blocked) return replace_process(u);
    if (obstacle && clock_now(u->clock) >= u->deadline) return abandon(u, MOUNT_UPGRADE_TIMED_OUT "%s", obstacle);
    bool is_late = obstacle && clock_now(u->clock) >= u->deadline - (TIMEOUT_S - 1) * NS_PER_S;
    if (is_late && mount_silence(u->mount) >= SILENCE_S * NS_PER_S)
        return abandon(u, "the cluster is unavailable; repeat `quorumfs mount --upgrade` when it is back");
    block_signals(u, !obstacle);
    if (u->checker) collect_checker(u);
}

static void on_timer(struct timer *timer)
{
    struct mount_upgrade *u = timer->arg;
    step(u);
    if (u->running) clock_arm(u->clock, timer, clock_now(u->clock) + STEP_NS);
    u->stepped(u->arg);
}

void mount_upgrade_poll(struct mount_upgrade *u)
{
    if (u->running || !mount_upgrade_requested(u->mount)) return;
    const char *program = succession_program();
    u->running = true;
    u->deadline = clock_now(u->clock) + TIMEOUT_S * NS_PER_S;
    u->timer = (struct timer){.fire = on_timer, .arg = u};
    clock_arm(u->clock, &u->timer, 0);
    if (mount_hides(u->point, program)) return abandon(u, "the program %s lies below the mount point", program);
    int err = start_checker(u);
    if (err) abandon(u, "%s cannot be run: %s", program, err_text(err));
}

void mount_upgrade_stop(struct mount_upgrade *u)
{
    if (u->running) abandon(u, "the mount is ending");
}
