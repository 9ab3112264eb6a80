/* main.c - the one program: picks the subcommand. Started as mount.quorumfs (by mount(8) and fstab) it is `quorumfs
 * mount`. */
#include "base/format.h"
#include "base/version.h"
#include "cli/help_text.h"
#include "cli/mr/mr_pipes.h"
#include "cli/options.h"
#include "util/caller.h"
#include "util/interrupt.h"
#include "admin/client/identities/identity.h"

#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>

struct command {
    const char *name;
    int (*run)(int argc, char **argv); /* NULL in the heading of a group */
    const char *what;
};

static const struct command commands[] = {
    {.name = "Start a cluster"},
    {"init", cmd_init, "create a secured cluster, with its first node and mount on this machine"},
    {"join", cmd_join, "add this machine to that cluster, with a token"},
    {"token", cmd_token, "create a token for one more machine: token create"},
    {"leave", cmd_leave, "take this machine out of its cluster, and keep the data"},
    {"up", cmd_up, "start a local cluster and its mount: up --dir DIR [--nodes 3]"},
    {"down", cmd_down, "stop what `up` started: down --dir DIR"},
    {"cert", cmd_cert, "create, inspect, renew and revoke TLS identities"},
    {.name = "Use the data"},
    {"mount", cmd_mount, "mount a cluster at a directory"},
    {"kv", cmd_kv, "access keys: get, put, append, delete, cas, list, txn, watch, serve"},
    {"lock", cmd_lock, "run a command on one machine at a time: lock FILE -- COMMAND"},
    {"mr", cmd_mr, "run MapReduce jobs on files"},
    {"quota", cmd_quota, "set and show the limits of users and groups"},
    {"volume", cmd_volume, "create, change, list and delete directories with limits"},
    {"compression", cmd_compression, "compress file data: compression [on|off|rewrite PATH]"},
    {"provisioner", cmd_provisioner, "provide volumes to Kubernetes"},
    {.name = "Monitor"},
    {"status", cmd_status, "show members, log positions, mounts and disk space"},
    {"notify", cmd_notify, "run a configured command if the health has changed"},
    {"top", cmd_top, "show the busiest mounts, or the processes and files of one"},
    {"du", cmd_du, "show which directories and users take the space"},
    {"stats", cmd_stats, "show the operation rates, cache and leases of a mount"},
    {"locks", cmd_locks, "list the holders of file locks and their waiters"},
    {.name = "Protect the data"},
    {"snapshot", cmd_snapshot, "create, list, delete, schedule and compare snapshots"},
    {"undelete", cmd_undelete, "restore a file or tree from a snapshot"},
    {"backup", cmd_backup, "write a consistent snapshot to a tar archive, or verify one"},
    {"restore", cmd_restore, "load a backup into an empty cluster or directory"},
    {"standby", cmd_standby, "keep a copy at another site, and switch to it"},
    {"disk", cmd_disk, "list, add, replace or remove disks"},
    {"copies", cmd_copies, "show or set how many members keep each byte: copies [N]"},
    {"parity", cmd_parity, "keep old data in less space than copies: parity [on|off]"},
    {"scrub", cmd_scrub, "verify the data on every disk and repair damage"},
    {.name = "Change the members"},
    {"member", cmd_member, "add, promote, remove, replace, list members"},
    {"address", cmd_address, "change this machine's address: address HOST[:PORT]"},
    {"recover", cmd_recover, "rebuild a cluster after the permanent loss of a majority"},
    {.name = "Advanced"},
    {"verify", cmd_verify, "check that several mounts behave like one filesystem"},
    {"node", cmd_node, "run one member of a cluster"},
    {"service", cmd_service, "run services that move between machines, or suspend this machine"},
    {"transfer", cmd_transfer, "transfer leadership to another member: transfer [ID]"},
    {"volume-plugin", cmd_volume_plugin, "provide volumes to Docker, Swarm and Podman"},
    {"pod", cmd_pod, "run a part of the Helm chart"},
    {"sim", cmd_sim, "simulate clusters with injected faults"},
};

static void print_help(FILE *to)
{
    struct buf text = {0};
    buf_printf(&text, "quorumfs " QFS_VERSION ": a replicated filesystem for small clusters\n\n"
                      "usage: quorumfs COMMAND [OPTIONS]     (see quorumfs COMMAND --help)\n");
    for (const struct command *c = commands; c < commands + sizeof commands / sizeof *commands; c++) {
        buf_printf(&text, c->run ? "  %-13s " : "\n%s:\n", c->name);
        if (c->run) help_wrap(&text, slice_str(c->what), 16);
    }
    buf_printf(&text, "\nA command that connects to a cluster takes its TLS identity from --identity FILE\n"
                      "or " IO_IDENTITY_ENV ".\n\nTo get started:  quorumfs up --dir ~/qfs  &&  cd ~/qfs/mnt\n");
    fputs((const char *)text.p, to);
    buf_free(&text);
}

static int refuse_command(const char *word)
{
    struct buf names = {0};
    char hint[64];
    if (!strcmp(word, "umount") || !strcmp(word, "unmount"))
        return fail(EXIT_USAGE,
                    "unknown command '%s'; use umount(8): `umount MOUNTPOINT`, or as an ordinary user "
                    "`fusermount3 -u MOUNTPOINT`",
                    word);
    buf_printf(&names, "help --help --version ");
    for (const struct command *c = commands; c < commands + sizeof commands / sizeof *commands; c++)
        if (c->run) buf_printf(&names, "%s ", c->name);
    options_word_suggestion((const char *)names.p, "", slice_str(word), hint, sizeof hint);
    buf_free(&names);
    if (word[0] == '-' && !hint[0]) snprintf(hint, sizeof hint, "; put options after the command");
    return fail(EXIT_USAGE, "unknown command '%s'%s\nTry: quorumfs --help", word, hint);
}

static const struct command *find_command(const char *name)
{
    for (size_t i = 0; i < sizeof commands / sizeof *commands; i++)
        if (commands[i].run && !strcmp(name, commands[i].name)) return &commands[i];
    return NULL;
}

static int run_help(char **words)
{
    if (!words[0] || (!strcmp(words[0], "help") && !words[1])) {
        print_help(stdout);
        return EXIT_OK;
    }
    const struct command *command = find_command(words[0]);
    if (!command) return refuse_command(words[0]);
    char *argv[5] = {words[0]}, path[64], hint[64];
    int argc = 1;
    snprintf(path, sizeof path, "%s", words[0]);
    for (; words[argc]; argc++) {
        if (argc == 3 || words[argc][0] == '-' || !options_example(path, words[argc]))
            return usage_error(words[0], "unexpected argument '%s'%s", words[argc],
                               options_verb_suggestion(path, words[argc], hint, sizeof hint));
        argv[argc] = words[argc];
        snprintf(path + strlen(path), sizeof path - strlen(path), " %s", words[argc]);
    }
    argv[argc++] = "--help";
    return command->run(argc, argv);
}

/* Who started us may have closed them; no file of ours may get their numbers and be written to as if it were stderr. */
static void keep_standard_descriptors(void)
{
    int fd;
    while ((fd = open("/dev/null", O_RDWR)) >= 0 && fd <= 2) mr_pipes_note_closed(fd);
    if (fd > 2) close(fd);
}

int main(int argc, char **argv)
{
    keep_standard_descriptors();
    caller_state();
    signal(SIGPIPE, SIG_IGN);
    interrupt_init();
    const char *base = strrchr(argv[0], '/');
    base = base ? base + 1 : argv[0];
    if (strcmp(base, "mount.quorumfs") == 0 || strcmp(base, "mount.fuse.quorumfs") == 0)
        return cmd_mount_helper(argc, argv);
    int code = cli_identity_option(&argc, argv);
    if (code) return code;
    if (argc < 2) {
        print_help(stderr);
        return EXIT_USAGE;
    }
    if (!strcmp(argv[1], "--help") || !strcmp(argv[1], "-h") || !strcmp(argv[1], "help")) return run_help(argv + 2);
    if (!strcmp(argv[1], "--version")) {
        if (argc > 2) return fail(EXIT_USAGE, "unexpected argument '%s' after --version", argv[2]);
        printf("quorumfs " QFS_VERSION "\n");
        return EXIT_OK;
    }
    const struct command *command = find_command(argv[1]);
    if (command) {
        code = command->run(argc - 1, argv + 1);
        interrupt_finish();
        return code;
    }
    /* Without an installed helper, mount.fuse3 runs "quorumfs CLUSTER MOUNTPOINT -o OPTIONS". */
    if (argc == 5 && strpbrk(argv[1], ":/") && !strcmp(argv[3], "-o")) return cmd_mount_helper(argc, argv);
    return refuse_command(argv[1]);
}
