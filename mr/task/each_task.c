/* each_task.c - see each_task.h. Stdout passes through this process, because many programs ignore a failed write. */
#include "mr/task/each_task.h"

#include <fcntl.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

#include "mr/input/source.h"
#include "mr/job/access.h"
#include "mr/job/each.h"
#include "mr/job/results.h"
#include "mr/job/warning.h"
#include "mr/task/environ.h"
#include "mr/task/reporter.h"
#include "mr/task/stream.h"
#include "mr/util.h"

#define SAMPLES_PER_TIMEOUT 4U
#define REASON_BYTES        300U
#define EXIT_NOT_EXECUTABLE 126
#define EXIT_NOT_FOUND      127

struct attempt {
    const struct job *job;
    const struct program_context *context;
    uint32_t task;
    struct input_file input;
    char *directory, *output;
    struct stat attempts; /* of that directory, which has the job's owner and group */
    struct stat created;  /* has the owner and group that this worker gives to new files */
    int stdout_fd, write_error;
    struct reporter reporter;
    struct buf last_error; /* the last line of stderr */
    bool lacks_space;      /* according to stderr */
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
    return (uint64_t)st.st_size == input->size && mr__mtime(&st) == input->mtime_ns ? 0 : -ESTALE;
}

/* Root gives the directory away at once, so that the job's user can remove it if the attempt is killed. */
static int make_directory(struct attempt *a, const char *path)
{
    if (mkdir(path, ACCESSPERMS) < 0 || stat(path, &a->created) < 0) return -errno;
    if (geteuid() == 0) mr__access_adopt(path, &a->created, &a->created, &a->attempts);
    return 0;
}

/* It creates nothing above the attempt's directory, which would revive the directory of a cancelled job. */
static int prepare_output(struct attempt *a)
{
    if (stat(a->job->attempts, &a->attempts) < 0) return -errno;
    for (char *slash = a->output + strlen(a->directory); *slash; slash = strchrnul(slash + 1, '/')) {
        *slash = 0;
        int rc = make_directory(a, a->output);
        *slash = '/';
        if (rc < 0) return rc;
    }
    a->stdout_fd = mr__each_names_output(a->job) ? fcntl(STDERR_FILENO, F_DUPFD_CLOEXEC, 0)
                                                 : open(a->output, O_WRONLY | O_CREAT | O_CLOEXEC, DEFFILEMODE);
    return a->stdout_fd < 0 ? -errno : 0;
}

static void take_stdout(void *arg, struct slice bytes)
{
    struct attempt *a = arg;
    if (a->write_error == 0) a->write_error = file_write_all(a->stdout_fd, bytes.p, bytes.n);
}

static bool mentions(struct slice line, int error)
{
    const char *text = strerror(error);
    return memmem(line.p, line.n, text, strlen(text)) != NULL;
}

static bool take_stderr(void *arg, struct slice line)
{
    struct attempt *a = arg;
    if (mr__reporter_line(&a->reporter, line)) return true;
    line = text_trim(line);
    if (line.n == 0) return false;
    a->lacks_space |= mentions(line, ENOSPC) || mentions(line, EDQUOT);
    buf_clear(&a->last_error);
    put_bytes(&a->last_error, slice_of(line.p, min_u64(line.n, REASON_BYTES)));
    return false;
}

static bool failed_by_itself(int status)
{
    if (WIFSIGNALED(status))
        return WTERMSIG(status) != SIGKILL && WTERMSIG(status) != SIGTERM && WTERMSIG(status) != SIGINT;
    return WEXITSTATUS(status) != EXIT_NOT_EXECUTABLE && WEXITSTATUS(status) != EXIT_NOT_FOUND;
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
    options.bytes = take_stdout;
    options.err_line = take_stderr;
    options.arg = options.err_arg = a;
    options.activity_ns = a->job->task_timeout_ns / SAMPLES_PER_TIMEOUT;
    int rc = mr__stream_open(&options, &stream, a->why);
    if (rc == 0) rc = mr__stream_close(stream, a->why);
    rc = mr__reporter_end(&a->reporter, rc, a->why);
    if (close(a->stdout_fd) < 0 && a->write_error == 0) a->write_error = -errno;
    a->bad_input = rc == -ECHILD && failed_by_itself(status) && !a->lacks_space;
    mr__environment_free(&environment);
    free(argv);
    return rc < 0 ? rc : write_failure(a, a->write_error);
}

/* Directories need no sync, because the coordinator notices a missing name by the tally. */
static int keep_result(void *arg, const struct mr_result *result)
{
    const struct attempt *a = arg;
    mode_t mode = result->st->st_mode;
    a->context->touch(a->context->arg, 0);
    if (S_ISDIR(mode) && (mode & S_IRWXU) != S_IRWXU && chmod(result->path, mode | S_IRWXU) < 0) return -errno;
    mr__access_adopt(result->path, result->st, &a->created, &a->attempts);
    if (!S_ISREG(mode)) return 0;
    int fd = open(result->path, O_RDONLY | O_CLOEXEC);
    if (fd < 0) return -errno;
    int rc = file_sync(fd);
    close(fd);
    return rc;
}

static int keep_results(struct attempt *a)
{
    struct counters *counters = a->context->counters;
    struct mr_tally tally;
    int rc = mr__results_walk(a->directory, keep_result, a, &tally);
    if (rc < 0) return write_failure(a, rc);
    if (tally.files == 0)
        mr__warn(&counters->warnings, "the command wrote no file for %s although it succeeded", a->context->path);
    counters->built_in[MR_MAP_PAIRS] = 1;
    counters->built_in[MR_OUTPUT_LINES] = tally.files;
    counters->built_in[MR_OUTPUT_BYTES] = tally.bytes;
    return 0;
}

static int input_failure(const struct attempt *a, int rc)
{
    mr__input_error(a->why, rc, a->input.path);
    if (rc == -ESTALE)
        buf_printf(a->why, "; a command that edits {} in place would do so again, so make it write {out}");
    return rc;
}

static int check_input_afterwards(const struct attempt *a)
{
    int state = input_state(&a->input);
    if (state == -ENOENT)
        mr__warn(&a->context->counters->warnings,
                 "%s is gone after its command ran; delete inputs only after the job, because unpublished results may "
                 "be discarded",
                 a->context->path);
    return state == -ESTALE ? input_failure(a, state) : 0;
}

/* A command may have moved or deleted its input before it failed or was killed. Its files are then the only copy. */
static void keep_last_copy(const struct attempt *a)
{
    if (input_state(&a->input) != -ENOENT) return;
    char *kept = mr__results_set_aside(a->job->attempts, a->job->id, a->task);
    if (kept) buf_printf(a->why, "; the files that its command left are in %s", kept);
    free(kept);
}

static int run_once(struct attempt *a)
{
    int rc = input_state(&a->input);
    buf_clear(a->why);
    a->bad_input = rc == -ENOENT;
    rc = rc < 0 ? input_failure(a, rc) : write_failure(a, prepare_output(a));
    if (rc == 0) rc = run_command(a);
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
    mr__warn(&counters->warnings, "%s was skipped because the command fails on it", a->context->path);
    buf_clear(a->why);
}

int mr__each_run(const struct job *j, const struct task *t, const struct program_context *c, struct task_result *result)
{
    struct attempt a = {.job = j, .context = c, .task = t->no, .input = mr__task_file(t, 0), .why = &result->why};
    a.directory = mr__results_directory(j->attempts, t->no, t->attempt);
    a.output = str_printf("%s/%s", a.directory, mr__each_name(&a.input));
    int rc = run_once(&a);
    if (a.bad_input && j->format.skip_bad && !t->once) rc = run_once(&a); /* A failure by chance costs no file. */
    if (a.bad_input && j->format.skip_bad) {
        skip_input(&a);
        rc = 0;
    }
    result->digest = mr__each_version(&a.input);
    result->counters.built_in[MR_INPUT_BYTES] = t->size;
    buf_free(&a.last_error);
    free(a.output);
    free(a.directory);
    return rc;
}
