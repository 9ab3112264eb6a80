/* notify.c - `quorumfs notify`: runs the NOTIFY command of node.conf when the health of the cluster has changed. */
#include "cli/options.h"

#include <signal.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "admin/client/identities/identity.h"
#include "admin/client/host/machine.h"
#include "admin/monitor/alert.h"
#include "admin/monitor/local.h"
#include "admin/setup/node_conf.h"
#include "base/format.h"
#include "util/file.h"
#include "util/text.h"

#define DEFAULT_CONFIG MACHINE_SYSTEM_DIR "/node.conf"
#define DEFAULT_STATE  "/run/quorumfs-notify.state" /* It must be writable when a disk is full or dead. */

enum { DEFAULT_TIMEOUT_MS = 5000, STATE_MODE = 0600, COMMAND_TIMEOUT_S = 120, SIGNAL_STATUS = 128 };

struct notify_args {
    const char *spec, *config, *state;
    uint64_t timeout_ms;
    bool test;
};

#define FIELD(member) OPTION_FIELD(struct notify_args, member)

static const struct option_row options[] = {
    OPTION_CLIENT(FIELD(spec)),
    {"--config FILE", OPTION_PATH, FIELD(config), "read NOTIFY from this file (default " DEFAULT_CONFIG ")"},
    {"--state FILE", OPTION_PATH, FIELD(state), "keep the known problems here (default " DEFAULT_STATE ")"},
    {"--test", OPTION_ON, FIELD(test), "run the command even if nothing has changed"},
    {"--timeout TIME", OPTION_TIME, FIELD(timeout_ms), "how long to wait for each member's reply (default 5s)",
     .min = 1, .max = KV_ADMIN_WAIT_MAX_MS},
    {0},
};

static const struct command_line command_line = {
    .name = "notify",
    .usage = "usage: quorumfs notify [-C CLUSTER] [--config FILE] [--state FILE] [--test]\n"
             "\n"
             "Runs the NOTIFY command of node.conf if the cluster's health has changed.\n"
             "quorumfs-notify.timer does this every minute.\n",
    .options = options,
};

/* A node that was configured by hand has no cluster file, so its own settings lead to the cluster. */
static int find_cluster(const struct notify_args *a, const struct node_conf *conf, struct cluster *out)
{
    const char *members = node_conf_get(conf, CONF_CLUSTER), *identity = node_conf_get(conf, CONF_IDENTITY);
    bool was_set_up = strcmp(a->config, DEFAULT_CONFIG) == 0 && access(MACHINE_SYSTEM_DIR "/cluster", F_OK) == 0;
    if (!members[0]) members = node_conf_get(conf, CONF_JOIN);
    if (a->spec || was_set_up || !members[0]) return cluster_parse("notify", a->spec, out);
    int code = identity[0] && !io_identity_path() ? cli_identity_select(identity) : 0;
    return code ? code : cluster_parse("notify", members, out);
}

/* A check that cannot run, as with an expired identity, is a fault to report too. The caller frees the list. */
static struct problems check_health(const struct notify_args *a, const struct node_conf *conf)
{
    struct cluster cluster;
    struct cluster_facts facts;
    struct problems problems = {0};
    if (find_cluster(a, conf, &cluster)) {
        PROBLEM_ADD(&problems, CHECK_FAILED, .kind = "this machine");
        return problems;
    }
    struct io_loop *loop = io_loop_new();
    facts_ask_within(loop, &cluster, a->timeout_ms, &facts);
    io_loop_free(loop);
    problems = local_check(&facts, &cluster, 0);
    facts_free(&facts);
    return problems;
}

/* The problems reach the command only on its stdin and in its environment, so no shell interprets them. */
static int run_command(const char *command, json_t *state, const struct problems *problems)
{
    struct buf script = {0};
    char *summary = alert_summary(problems);
    check(setenv("QUORUMFS_SUMMARY", summary, 1) == 0);
    free(summary);
    buf_printf(&script, "export QUORUMFS_HEALTH=%s; exec timeout -v -k 5 %d /bin/sh -c ", problems_verdict(problems),
               COMMAND_TIMEOUT_S);
    text_shell_quote(&script, command);
    put_u8(&script, 0);
    signal(SIGPIPE, SIG_DFL);
    FILE *input = popen((const char *)script.p, "we");
    signal(SIGPIPE, SIG_IGN);
    buf_free(&script);
    if (!input) return fail(EXIT_FAILED, "cannot start the NOTIFY command: %s", err_text(-errno));
    alert_print(input, state, problems);
    fflush(input); /* The command need not read its input. */
    int status = pclose(input);
    if (status == 0) return EXIT_OK;
    return fail(EXIT_FAILED, "the NOTIFY command failed with status %d; the next check runs it again",
                WIFEXITED(status) ? WEXITSTATUS(status) : SIGNAL_STATUS + WTERMSIG(status));
}

static int save_state(const char *path, const json_t *state)
{
    char *text = json_dumps(state, JSON_INDENT(2));
    int err = file_replace(path, slice_str(text), STATE_MODE);
    free(text);
    return err ? fail(EXIT_FAILED, "cannot write %s: %s; run as root, or use --state", path, err_text(err)) : EXIT_OK;
}

/* A fault that ends while the command keeps failing is still reported afterwards. */
static int notify_change(const struct notify_args *a, const char *command, json_t *state,
                         const struct problems *problems)
{
    json_t *before = json_deep_copy(state);
    bool due = alert_update(state, problems, time(NULL));
    int unsaved = json_equal(before, state) ? EXIT_OK : save_state(a->state, state);
    json_decref(before);
    if (!due && !a->test) return unsaved;
    if (run_command(command, state, problems) || unsaved) return EXIT_FAILED;
    alert_delivered(state, problems);
    return save_state(a->state, state);
}

static int notify(const struct notify_args *a, const struct node_conf *conf)
{
    const char *command = node_conf_get(conf, CONF_NOTIFY);
    if (conf->fault) notice("%s: %s", a->config, conf->fault);
    if (!command[0]) return fail(EXIT_USAGE, "NOTIFY is not set in %s; see quorumfs-node.conf(5)", a->config);
    struct problems problems = check_health(a, conf);
    char *saved = file_read_text(a->state);
    json_t *state = alert_load(saved);
    int code = notify_change(a, command, state, &problems);
    json_decref(state);
    free(saved);
    problems_free(&problems);
    return code;
}

int cmd_notify(int argc, char **argv)
{
    struct notify_args a = {.config = DEFAULT_CONFIG, .state = DEFAULT_STATE, .timeout_ms = DEFAULT_TIMEOUT_MS};
    int code = options_parse(&command_line, argc, argv, &a, NULL);
    if (code) return code;
    char *text = file_read_text(a.config);
    if (!text) return fail(EXIT_FAILED, "cannot read %s: %s", a.config, err_text(-errno));
    struct node_conf conf = node_conf_parse(slice_str(text));
    code = notify(&a, &conf);
    node_conf_free(&conf);
    free(text);
    return code;
}
