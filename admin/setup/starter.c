/* starter.c - see starter.h. */
#include "admin/setup/starter.h"

#include <fcntl.h>
#include <inttypes.h>
#include <unistd.h>

#include "util/file.h"

#define ARGUMENTS_MAX (26 + 2 * LOG_STORES_MAX)
#define TAIL_BYTES    2048
#define TAIL_LINES    6

static struct machine_path node_path(const char *dir, const char *prefix, uint64_t id, const char *suffix)
{
    char name[NAME_MAX];
    snprintf(name, sizeof name, "%sn%" PRIu64 "%s", prefix, id, suffix);
    return machine_path(dir, name);
}

struct machine_path starter_data(const char *dir, uint64_t id) { return node_path(dir, "", id, ""); }

struct machine_path starter_log(const char *dir, uint64_t id) { return node_path(dir, "log/", id, ".log"); }

struct machine_path starter_lock(const char *dir, uint64_t id) { return node_path(dir, "", id, "/lock"); }

static void on_exit_of_node(void *arg, int64_t status, int signum)
{
    struct starter *s = arg;
    s->exited = true;
}

struct arguments {
    const char *words[ARGUMENTS_MAX];
    size_t count;
};

static void add_option(struct arguments *a, const char *name, const char *value)
{
    if (!value) return;
    check(a->count + 4 < ARGUMENTS_MAX);
    a->words[a->count++] = name;
    a->words[a->count++] = value;
}

static int spawn(struct io_loop *loop, struct starter *s)
{
    char id[24];
    struct machine_path data = starter_data(s->dir, s->id), log = starter_log(s->dir, s->id);
    struct arguments a = {{self_path(), "node"}, 2};
    snprintf(id, sizeof id, "%" PRIu64, s->id);
    add_option(&a, "--id", id);
    add_option(&a, "--data", data.text);
    add_option(&a, "--listen", s->listen);
    add_option(&a, "--advertise", s->advertise);
    add_option(&a, "--identity", s->identity);
    add_option(&a, "--ca", s->ca);
    add_option(&a, s->joins ? "--join" : "--cluster", s->members);
    add_option(&a, "--member-file", s->member_file);
    add_option(&a, "--http", s->http);
    for (unsigned i = 0; s->stores && i < s->stores->n; i++) add_option(&a, "--store", s->stores->path[i]);
    if (s->witness) a.words[a.count++] = "--witness";
    if (s->forms) a.words[a.count++] = "--new";

    int output = open(log.text, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0644);
    if (output < 0) return fail(EXIT_FAILED, "cannot write %s: %s", log.text, err_text(-errno));
    s->log_start = lseek(output, 0, SEEK_END);
    struct io_child *child = NULL;
    struct io_child_options options = {.argv = (char *const *)a.words,
                                       .cwd = "/",
                                       .stdin_fd = -1,
                                       .stdout_fd = output,
                                       .stderr_fd = output,
                                       .detached = true,
                                       .exited = on_exit_of_node,
                                       .arg = s};
    int err = io_spawn(loop, &options, &child);
    close(output);
    s->started = !err;
    return err ? fail(EXIT_FAILED, "cannot start node %s: %s", id, err_text(err)) : EXIT_OK;
}

static void print_tail(const char *log, off_t start)
{
    char text[TAIL_BYTES];
    int fd = open(log, O_RDONLY | O_CLOEXEC);
    if (fd < 0) return;
    off_t from = lseek(fd, 0, SEEK_END) - TAIL_BYTES;
    int64_t length = file_read_at(fd, text, sizeof text, (uint64_t)(from > start ? from : start)), first = length;
    close(fd);
    for (int lines = 0; first > 0; first--)
        if (text[first - 1] == '\n' && ++lines > TAIL_LINES) break;
    if (length > 0) fwrite(text + first, 1, (size_t)(length - first), stderr);
}

int starter_poll(struct io_loop *loop, struct starter *s)
{
    if (!s->started) return pidfile_holder(starter_lock(s->dir, s->id).text) ? EXIT_OK : spawn(loop, s);
    if (!s->exited) return EXIT_OK;
    struct machine_path log = starter_log(s->dir, s->id);
    fail(EXIT_FAILED, "node %" PRIu64 " exited during start-up; %s ends with:", s->id, log.text);
    print_tail(log.text, s->log_start);
    return EXIT_FAILED;
}
