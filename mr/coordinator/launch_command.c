/* launch_command.c - the command lines that start workers elsewhere (launch.h). */
#include <stdlib.h>

#include "mr/coordinator/launch.h"
#include "mr/job/launched.h"
#include "mr/util.h"

static const char count_script[] = "unset OMP_NUM_THREADS OMP_THREAD_LIMIT; echo \"" MR_CPUS_PREFIX "$(nproc)\"";

static void put_word(struct buf *b, const char *word)
{
    put_u8(b, ' ');
    text_shell_quote(b, word ? word : "");
}

/* Returns a one-line shell script that runs the workers with the first program that has this release. It tries this
 * program's own path and then PATH. The script begins with ":;" so that `sh -c SCRIPT` also works under a launcher that
 * joins its arguments and passes them to a shell. */
static char *worker_script(const struct launch_job *job, uint32_t slots, bool uses_stdin)
{
    struct buf b = {0};
    SCOPED_TEXT program = realpath("/proc/self/exe", NULL), slots_text = str_printf("%u", slots);
    SCOPED_TEXT workdir = job->workdir ? file_absolute(job->workdir) : NULL;
    const char *arguments[LAUNCHED_ARGUMENTS] = {
        [LAUNCHED_JOB] = job->directory,     [LAUNCHED_SLOTS] = slots_text, [LAUNCHED_WORKDIR] = workdir,
        [LAUNCHED_IDENTITY] = job->identity, [LAUNCHED_INPUT] = job->input, [LAUNCHED_STDIN] = uses_stdin ? "1" : NULL,
    };

    buf_printf(&b, ":; problem='quorumfs is not installed'; for program in");
    put_word(&b, program ? program : "quorumfs");
    buf_printf(&b, " quorumfs; do command -v \"$program\" >/dev/null || continue; "
                   "if [ \"$(\"$program\" mr launched 2>/dev/null </dev/null)\" = '" MR_RELEASE "' ]; then "
                   "exec \"$program\" mr launched");
    for (unsigned i = 0; i < LAUNCHED_ARGUMENTS; i++) put_word(&b, arguments[i]);
    buf_printf(&b, "; fi; problem=\"$program is another release ($(\"$program\" --version 2>&1 </dev/null))\"; done; "
                   "echo \"" MR_REPORT_PREFIX "$(uname -n): $problem; install quorumfs " QFS_VERSION " there\" >&2");
    return (char *)b.p;
}

static char **copy_words(const char *const *words)
{
    SCOPED_BUF all = {0};
    for (; *words; words++) buf_append(&all, *words, strlen(*words) + 1);
    return mr__string_vector(buf_slice(&all));
}

char **mr__command_for_host(const struct mr_host *host, unsigned name, const struct launch_job *job)
{
    SCOPED_BUF remote = {0};
    SCOPED_TEXT script = job->directory ? worker_script(job, host->slots, true) : str_printf("%s", count_script);
    buf_printf(&remote, "exec sh -c");
    put_word(&remote, script);
    put_u8(&remote, 0);
    /* ssh has no terminal to ask for a password, and a terminal on the other side would alter the environment block.
     * Like scp, this overrides the settings of the user that suit only an interactive login. */
    const char *through_ssh[] = {"ssh",
                                 "-T",
                                 "-oBatchMode=yes",
                                 "-oConnectTimeout=15",
                                 "-oServerAliveInterval=15",
                                 "-oLogLevel=ERROR",
                                 "-oRemoteCommand=none",
                                 "-oSessionType=default",
                                 "-oStdinNull=no",
                                 "-oForkAfterAuthentication=no",
                                 "-oClearAllForwardings=yes",
                                 "-oPermitLocalCommand=no",
                                 "-oControlMaster=no",
                                 "--",
                                 host->names[name],
                                 (const char *)remote.p,
                                 NULL};
    const char *directly[] = {"/bin/sh", "-c", script, NULL};
    return copy_words(mr_names_this_machine(host->names[name]) ? directly : through_ssh);
}

char **mr__command_for_launcher(const char *launcher, const struct launch_job *job)
{
    /* If the coordinator dies, only this shell gets SIGTERM. It passes the signal on to its process group. */
    SCOPED_TEXT wrapper = str_printf("trap 'trap - TERM; kill 0' TERM; { %s \"$@\"\n} & wait $!", launcher);
    SCOPED_TEXT script = worker_script(job, 1, false);
    return copy_words((const char *[]){"/bin/sh", "-c", wrapper, "sh", "/bin/sh", "-c", script, NULL});
}
