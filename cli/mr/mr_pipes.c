/* mr_pipes.c - see mr_pipes.h. */
#include "cli/mr/mr_pipes.h"

#include <dirent.h>
#include <fcntl.h>
#include <libgen.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/format.h"
#include "base/scoped.h"
#include "cli/cli.h"
#include "util/file.h"

static bool was_closed[STDERR_FILENO + 1];

void mr_pipes_note_closed(int fd) { was_closed[fd] = true; }

static bool is_dash(const char *name) { return name && strcmp(name, "-") == 0; }

/* Returns 0 or a negative errno. */
static int copy(int from, int to)
{
    uint8_t *block = xmalloc(MIB);
    int rc = 0;
    for (ssize_t n; rc == 0 && (n = read(from, block, MIB)) != 0;)
        rc = n > 0 ? file_write_all(to, block, (size_t)n) : errno == EINTR ? 0 : -errno;
    free(block);
    return rc;
}

static int check_use(const struct mr_options *o, const struct mr_settings *s, size_t dashes, bool prints)
{
    if (s->command) return usage_error("mr", "each needs files with names, so it takes no - for --input or --output");
    if (dashes + is_dash(s->selection.files_from) > 1) return usage_error("mr", "stdin can be read only once");
    if (dashes && mr_selects(&s->selection))
        return usage_error("mr", "--include, --exclude and --files-from do not apply to --input -");
    if (prints && o->replace) return usage_error("mr", "--output - prints the result, so it takes no --replace");
    if (access("-", F_OK) == 0)
        return usage_error("mr", "- means stdin or stdout, but this directory has that name too; write ./- for it");
    return 0;
}

static int check_streams(const struct mr_settings *s, size_t n, bool reads, bool prints)
{
    for (size_t i = 0; i < n; i++)
        for (size_t k = 0; k < s[i].join.with_n; k++)
            if (is_dash(s[i].join.with[k]) && access("-", F_OK) < 0)
                return usage_error("mr", "--with cannot read stdin; save that table in a file, and give its name");
    if (was_closed[STDIN_FILENO] && (reads || is_dash(s->selection.files_from)))
        return fail(EXIT_FAILED, "cannot read stdin, because it is closed");
    return was_closed[STDOUT_FILENO] && prints ? fail(EXIT_FAILED, "cannot write to stdout, because it is closed") : 0;
}

/* It outlives a job that is killed or ends by a signal, and waits for the workers that this process has forked. */
static int start_janitor(struct mr_pipes *p)
{
    int ends[2];
    if (pipe2(ends, O_CLOEXEC) < 0) return -errno;
    p->janitor = fork();
    int rc = p->janitor < 0 ? -errno : 0;
    if (p->janitor == 0) {
        setsid();
        close(STDIN_FILENO);
        close(ends[1]);
        while (read(ends[0], &(char){0}, 1) < 0 && errno == EINTR) continue;
        for (int tries = 0; tries < 3 && file_remove_tree(p->directory) < 0; tries++)
            sleep(1); /* A task may still write. */
        _exit(0);
    }
    close(ends[0]);
    p->lifeline = ends[1];
    return rc;
}

/* Other machines can be expected to see the place of the output, or else the directory in which commands run. */
static char *choose_parent(const struct mr_options *o, bool is_shared)
{
    const char *local = o->workdir ? o->workdir : getenv("TMPDIR");
    if (!is_shared) return file_absolute(local && *local ? local : "/var/tmp");
    char *output = file_absolute(o->output), *parent = str_printf("%s", dirname(output));
    free(output);
    return parent;
}

static int make_directory(struct mr_pipes *p, const struct mr_options *o, bool is_shared)
{
    SCOPED_TEXT parent = choose_parent(o, is_shared), name = str_printf("%s/.quorumfs-pipe-XXXXXX", parent);
    int rc = mkdtemp(name) ? 0 : -errno;
    if (rc == 0) p->directory = str_printf("%s", name);
    if (rc == 0) rc = start_janitor(p);
    return rc < 0 ? fail(EXIT_FAILED, "cannot make a temporary directory in %s: %s", parent, err_text(rc)) : 0;
}

static int store_input(struct mr_pipes *p, struct mr_options *o)
{
    p->input = str_printf("%s/stdin", p->directory);
    p->inputs = xcalloc(o->inputs_n, sizeof *p->inputs);
    for (size_t i = 0; i < o->inputs_n; i++) p->inputs[i] = is_dash(o->inputs[i]) ? p->input : o->inputs[i];
    o->inputs = p->inputs;
    int fd = open(p->input, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0666),
        rc = fd < 0 ? -errno : copy(STDIN_FILENO, fd);
    if (fd >= 0 && close(fd) < 0 && rc == 0) rc = -errno;
    return rc < 0 ? fail(EXIT_FAILED, "cannot copy stdin to %s: %s", p->input, err_text(rc)) : 0;
}

int mr_pipes_open(struct mr_pipes *p, struct mr_options *o, struct mr_settings *s, size_t n, bool is_shared)
{
    size_t dashes = 0;
    bool prints = is_dash(o->output), is_dry = false;
    for (size_t i = 0; i < o->inputs_n; i++) dashes += is_dash(o->inputs[i]);
    int code = check_streams(s, n, dashes, prints);
    if (code || (!dashes && !prints)) return code;
    code = check_use(o, s, dashes, prints);
    if (code == 0) code = make_directory(p, o, is_shared);
    if (code == 0 && dashes) code = store_input(p, o);
    if (code) return code;
    if (prints) p->output = str_printf("%s/stdout", p->directory);
    for (size_t i = 0; i < n; i++) {
        s[i].pipes = (dashes ? MR_READS_PIPE : 0) | (prints ? MR_WRITES_PIPE : 0);
        if (prints) o[i].output = p->output;
        if (!is_shared) o[i].workdir = p->directory;
        if (dashes || i) o[i].rerun = NULL; /* The input of that command would be gone. */
        is_dry |= o[i].dry_run;
    }
    if (!prints || is_dry) return 0;
    p->result = fcntl(STDOUT_FILENO, F_DUPFD_CLOEXEC, STDERR_FILENO + 1);
    if (p->result > 0 && dup2(STDERR_FILENO, STDOUT_FILENO) >= 0) return 0;
    p->result = 0;
    return fail(EXIT_FAILED, "cannot write to stdout: %s", err_text(-errno));
}

static int print_file(const struct mr_pipes *p, const char *name, int to)
{
    SCOPED_TEXT path = str_printf("%s/%s", p->output, name);
    int fd = open(path, O_RDONLY | O_CLOEXEC), rc = fd < 0 ? -errno : copy(fd, to);
    if (fd >= 0) close(fd);
    return rc;
}

static int is_part(const struct dirent *entry) { return strncmp(entry->d_name, "part-", strlen("part-")) == 0; }

/* The list of skipped records would otherwise vanish with the directory. */
static int print_result(const struct mr_pipes *p)
{
    struct dirent **parts = NULL;
    int count = scandir(p->output, &parts, is_part, alphasort), rc = count < 0 ? -errno : 0;
    print_file(p, "_skipped", STDERR_FILENO);
    for (int i = 0; i < count; free(parts[i++]))
        if (rc == 0) rc = print_file(p, parts[i]->d_name, p->result);
    free(parts);
    return rc == 0 && close(p->result) < 0 ? -errno : rc;
}

/* Like other filters, the command dies of SIGPIPE if its reader has left. */
int mr_pipes_close(struct mr_pipes *p, int code)
{
    int rc = code == 0 && p->result ? print_result(p) : 0;
    if (p->directory && file_remove_tree(p->directory) == 0 && p->janitor > 0) {
        kill(p->janitor, SIGKILL);
        waitpid(p->janitor, NULL, 0);
    }
    if (p->lifeline) close(p->lifeline);
    free(p->directory);
    free(p->input);
    free(p->output);
    free(p->inputs);
    if (rc == -EPIPE && signal(SIGPIPE, SIG_DFL) != SIG_ERR) raise(SIGPIPE);
    return rc < 0 ? fail(EXIT_FAILED, "cannot write the result to stdout: %s", err_text(rc)) : code;
}
