/* each_task.c - runs the command of `mr each` on one file. Stdout passes through this process, because many programs
 * ignore a failed write. */
#include <fcntl.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

#include "mr/input/source.h"
#include "mr/each/each.h"
#include "mr/task/keep.h"
#include "mr/job/warning.h"
#include "mr/task/environ.h"
#include "mr/task/reporter.h"
#include "mr/task/space.h"
#include "mr/task/stream.h"
#include "mr/task/kind.h"
#include "mr/util.h"

#define SAMPLES_PER_TIMEOUT 4U
#define REASON_BYTES        300U
#define ONE_WRITE_BYTES     ((uint64_t)64 * MIB) /* the most that a command is assumed to write at once */
#define EXIT_NOT_EXECUTABLE 126
#define EXIT_NOT_FOUND      127

struct attempt {
    const struct job *job;
    const struct program_context *context;
    uint32_t task;
    struct input_file input;
    char *directory, *output;
    struct mr_keeping keeping;
    int stdout_fd, write_error;
    struct reporter reporter;
    struct buf last_error; /* the last line of stderr */
    int reported_lack;     /* ENOSPC or EDQUOT if the command's messages have its text */
    bool lacks_space;      /* by its messages or by the state of the disks */
    bool bad_input;        /* the failure may be the input's fault */
    struct buf *why;
};

static int write_failure(const struct attempt *a, int rc)
{
    if (rc < 0) buf_printf(a->why, "cannot write the results in %s: %s", a->directory, err_text(rc));
    return rc;
}

static int input_state(const struct input_file *input)
{
    struct stat st;
    if (stat(input->path, &st) < 0) return -errno;
    if (S_ISREG(st.st_mode) && (uint64_t)st.st_size == input->size && mr__mtime(&st) == input->mtime_ns) return 0;
    if (access(input->path, R_OK) < 0) return -errno;
    return S_ISREG(st.st_mode) ? -ESTALE : -EINVAL;
}

/* It creates nothing above the attempt's directory, which would revive the directory of a cancelled job. */
static int prepare_output(struct attempt *a)
{
    if (stat(a->job->attempts, &a->keeping.attempts) < 0) return -errno;
    for (char *slash = a->output + strlen(a->directory); *slash; slash = strchrnul(slash + 1, '/')) {
        *slash = 0;
        int rc = mr__keep_make_directory(&a->keeping, a->output);
        *slash = '/';
        if (rc < 0) return rc;
    }
    a->stdout_fd = mr__each_names_output(a->job) ? fcntl(STDERR_FILENO, F_DUPFD_CLOEXEC, 0)
                                                 : open(a->output, O_WRONLY | O_CREAT | O_CLOEXEC, DEFFILEMODE);
    return a->stdout_fd < 0 ? -errno : 0;
}

static void note_lack(struct attempt *a, struct slice text)
{
    if (!a->reported_lack) a->reported_lack = mr__space_named_in(text);
}

static void take_stdout(void *arg, struct slice bytes)
{
    struct attempt *a = arg;
    if (mr__each_names_output(a->job)) note_lack(a, bytes);
    if (a->write_error == 0) a->write_error = file_write_all(a->stdout_fd, bytes.p, bytes.n);
}

static bool take_stderr(void *arg, struct slice line)
{
    struct attempt *a = arg;
    if (mr__reporter_line(&a->reporter, line)) return true;
    line = text_trim(line);
    if (line.n == 0) return false;
    note_lack(a, line);
    buf_clear(&a->last_error);
    put_bytes(&a->last_error, slice_of(line.p, min_u64(line.n, REASON_BYTES)));
    return false;
}

static bool failed_by_itself(int status)
{
    if (WIFSIGNALED(status))
        return WTERMSIG(status) != SIGKILL && WTERMSIG(status) != SIGTERM && WTERMSIG(status) != SIGINT &&
               WTERMSIG(status) != SIGHUP && WTERMSIG(status) != SIGQUIT && WTERMSIG(status) != SIGXFSZ;
    return WEXITSTATUS(status) != EXIT_NOT_EXECUTABLE && WEXITSTATUS(status) != EXIT_NOT_FOUND;
}

static void show_life(void *arg)
{
    const struct attempt *a = arg;
    a->context->touch(a->context->arg, 0);
}

/* The worker would end the whole task at the timeout. To skip the file, the task has to end the command itself. */
static void take_over_timeout(struct attempt *a, struct stream_options *options)
{
    options->limit_ns = a->job->task_timeout_ns;
    options->idle = show_life;
    options->idle_arg = a;
}

static int run_command(struct attempt *a)
{
    const struct program_context *c = a->context;
    char **argv = mr__each_expand(a->job, a->input.path, a->output);
    struct environment environment = {0};
    struct stream *stream;
    int status = 0;

    mr__environment(c, &environment);
    a->reporter = (struct reporter){.c = c};
    struct stream_options options = mr__command_options(c, argv[0], &environment, &a->reporter);
    options.argv = argv;
    options.status = &status;
    options.results = mr__each_names_output(a->job) ? a->directory : NULL;
    options.bytes = take_stdout;
    options.err_line = take_stderr;
    options.arg = options.err_arg = a;
    options.activity_ns = a->job->task_timeout_ns / SAMPLES_PER_TIMEOUT;
    if (a->job->format.skip_bad) take_over_timeout(a, &options);
    int rc = mr__stream_open(&options, &stream, a->why);
    if (rc == 0) rc = mr__stream_close(stream, a->why);
    rc = mr__reporter_end(&a->reporter, rc, a->why);
    if (close(a->stdout_fd) < 0 && a->write_error == 0) a->write_error = -errno;
    a->bad_input = (rc == -ETIME || (rc == -ECHILD && failed_by_itself(status))) && !a->reported_lack;
    mr__environment_free(&environment);
    free(argv);
    return rc < 0 ? rc : write_failure(a, a->write_error);
}

static int keep_results(struct attempt *a)
{
    struct counters *counters = a->context->counters;
    struct mr_tally tally;
    int rc = mr__results_walk(a->directory, mr__keep_result, &a->keeping, &tally);
    if (rc < 0) return a->why->n ? rc : write_failure(a, rc);
    if (tally.files == 0)
        mr__warn(&counters->warnings, "the command wrote no file for %s although it succeeded", a->context->path);
    counters->built_in[MR_MAP_PAIRS] = 1;
    counters->built_in[MR_OUTPUT_LINES] = tally.files;
    counters->built_in[MR_OUTPUT_BYTES] = tally.bytes;
    return 0;
}

static int input_failure(struct attempt *a, int rc)
{
    a->bad_input = rc == -ESTALE || mr__is_fault_of_input(rc);
    if (rc == -EINVAL)
        buf_printf(a->why, "the input %s is not a regular file", a->input.path);
    else
        mr__input_error(a->why, rc, a->input.path);
    if (rc == -ESTALE)
        buf_printf(a->why, "; a command that edits {} in place would do so again, so make it write {out}");
    return rc;
}

static int check_input_afterwards(struct attempt *a)
{
    int state = input_state(&a->input);
    if (state == -ENOENT)
        mr__warn(&a->context->counters->warnings,
                 "%s is gone after its command ran; delete inputs only after the job, because unpublished results may "
                 "be discarded",
                 a->context->path);
    return state == -ESTALE ? input_failure(a, state) : 0;
}

static bool is_own_task(const void *arg, uint32_t task) { return task == ((const struct attempt *)arg)->task; }

/* A command may have moved or deleted its input before it failed or was killed. Its files are then the only copy. */
static void keep_last_copy(const struct attempt *a)
{
    if (input_state(&a->input) != -ENOENT) return;
    SCOPED_TEXT label = str_printf("%s-%u", a->job->id, a->task);
    SCOPED_TEXT kept = mr__results_set_aside(a->job->attempts, label, is_own_task, a);
    if (kept) buf_printf(a->why, "; the files that its command left are in %s", kept);
}

/* A command may delete its partial file before it fails, and other tasks free theirs meanwhile. Its input is therefore
 * to blame only if all that it wrote would fit twice more. */
static bool lacks_space(const struct attempt *a, uint64_t written, uint64_t began)
{
    uint64_t needed = 2 * written + min_u64(a->input.size, ONE_WRITE_BYTES);
    const char *temporary = getenv("TMPDIR");
    return mr__space_check(a->job->attempts, needed, a->why) ||
           (temporary && mr__space_check(temporary, needed, a->why)) ||
           mr__space_look_back(a->job, a->input.path, began, a->why);
}

/* Measuring what a command writes takes time, so only a run that can lead to a skip does it. */
static int run_and_judge(struct attempt *a, bool may_skip)
{
    uint64_t began = mr__now(), before = may_skip ? mr__space_written() : 0;
    int rc = run_command(a);
    if (rc == 0 || !(a->bad_input || a->reported_lack)) return rc;
    if (!may_skip && a->bad_input && a->job->format.skip_bad) return rc; /* The second run decides. */
    bool is_full = lacks_space(a, may_skip ? max_u64(mr__space_written(), before) - before : 0, began);
    a->lacks_space = is_full || a->reported_lack;
    if (is_full)
        a->bad_input = false;
    else if (a->reported_lack)
        buf_printf(a->why, "; it reported \"%s\"; free some space and resume the job", strerror(a->reported_lack));
    return rc;
}

static int run_once(struct attempt *a, bool may_skip)
{
    int rc = input_state(&a->input);
    buf_clear(a->why);
    buf_clear(&a->last_error);
    a->bad_input = false;
    rc = rc < 0 ? input_failure(a, rc) : write_failure(a, prepare_output(a));
    if (rc == 0) rc = run_and_judge(a, may_skip);
    if (rc == 0) rc = check_input_afterwards(a);
    if (rc == 0) rc = keep_results(a);
    if (rc == 0) return 0;
    keep_last_copy(a);
    file_remove_tree(a->directory);
    mr__counters_free(a->context->counters);
    return rc;
}

static void skip_input(struct attempt *a)
{
    struct counters *counters = a->context->counters;
    if (a->last_error.n) buf_printf(a->why, ": %.*s", (int)a->last_error.n, a->last_error.p);
    text_escape(&counters->skipped, slice_str(a->context->path), "");
    buf_printf(&counters->skipped, "\t0\t%llu\t", (unsigned long long)a->input.size);
    text_escape(&counters->skipped, buf_slice(a->why), "");
    put_u8(&counters->skipped, '\n');
    counters->built_in[MR_SKIPPED] = 1;
    if (input_state(&a->input) == 0)
        mr__warn(&counters->warnings, "%s was skipped because the command fails on it", a->context->path);
    else
        mr__warn(&counters->warnings, "%s was skipped because it has changed or cannot be read", a->context->path);
    buf_clear(a->why);
}

/* On success, either the attempt's directory has its synced files, or the input counts as skipped. Otherwise it removes
 * the directory. */
static int run(const struct job *j, const struct task *t, const struct program_context *c, struct task_result *result)
{
    struct attempt a = {.job = j, .context = c, .task = t->no, .input = mr__task_file(t, 0), .why = &result->why};
    a.keeping = (struct mr_keeping){.context = c, .why = a.why, .knows_path = mr__each_names_output(j)};
    a.directory = mr__results_directory(j->attempts, t->no, t->attempt);
    a.output = str_printf("%s/%s", a.directory, mr__input_result_name(&a.input));
    result->digest = mr__each_digest(j, &a.input); /* The next update then notices an edit during the command. */
    int rc = run_once(&a, j->format.skip_bad && t->once);
    if (a.bad_input && j->format.skip_bad && !t->once) rc = run_once(&a, true); /* It may have been by chance. */
    if (a.bad_input && j->format.skip_bad) {
        skip_input(&a);
        rc = 0;
    }
    result->lacks_space = rc < 0 && a.lacks_space;
    result->counters.built_in[MR_INPUT_BYTES] = t->size;
    buf_free(&a.last_error);
    free(a.output);
    free(a.directory);
    return rc;
}

const struct mr_task_kind mr__each_tasks = {.run = run};
