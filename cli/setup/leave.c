/* leave.c - `quorumfs leave`: undoes `init` or `join`, and keeps the data. */
#include <inttypes.h>
#include <unistd.h>

#include "cli/options.h"
#include "cli/setup/host.h"
#include "cli/setup/identities.h"
#include "cli/setup/files.h"
#include "cli/setup/membership.h"
#include "cli/setup/setup.h"
#include "cli/up.h"

struct leave_args {
    const char *dir;
    bool force;
};

#define FIELD(member) OPTION_FIELD(struct leave_args, member)

static const struct option_row options[] = {
    {"--dir DIR", OPTION_PATH, FIELD(dir), "the directory that was given to `init` or `join`"},
    {"--force", OPTION_ON, FIELD(force),
     "leave even if the mount is in use, the cluster cannot be reached, or this is its last node"},
    OPTION_IDENTITY,
    {0},
};

static const struct command_line command_line = {
    .name = "leave",
    .usage = "usage: quorumfs leave [--dir DIR] [--force]\n"
             "\n"
             "Unmounts the cluster, removes this machine's node from it, and deletes the machine's identities and\n"
             "settings. The node's data directory is kept. An interrupted command can be repeated.\n",
    .options = options,
};

/* The mount goes first, because a write-back mount may need this node to store its last changes. */
static int withdraw(struct machine *m, bool force)
{
    bool ask = m->node.id && m->stage >= STAGE_ENROLLED && !(m->founder && m->stage == STAGE_ENROLLED);
    int refusal = ask ? membership_check_exit(m, force) : EXIT_OK;
    if (refusal && !force) return refusal;
    int code = m->stage >= STAGE_MEMBER ? host_of(m)->unmount(m, force) : EXIT_OK;
    if (code) return code;
    if (ask && !refusal) refusal = membership_exit(m);
    if (refusal && !force) return refusal;
    if (refusal)
        fail(EXIT_OK, "warning: leaving anyway; node %" PRIu64 " was not removed from the members", m->node.id);
    return machine_save(m, STAGE_LEAVING);
}

static int leave(struct machine *m, bool force)
{
    int code = m->stage < STAGE_LEAVING ? withdraw(m, force) : EXIT_OK;
    if (!code) code = host_of(m)->remove(m);
    if (!code && m->owns_tls) code = identities_remove(m);
    if (!code && m->owns_tls) code = files_remove(machine_path(m->dir, "cluster").text);
    m->has_left = true;
    return code ? code : machine_save(m, STAGE_LEFT);
}

int cmd_leave(int argc, char **argv)
{
    struct leave_args a = {0};
    struct machine m;
    int code = options_parse(&command_line, argc, argv, &a, NULL);
    if (!code && !a.dir && machine_exists(MACHINE_SYSTEM_DIR)) code = system_check("leave");
    if (!code) code = machine_load(a.dir, &m);
    if (code) return code;
    if (m.stage == STAGE_NONE)
        return fail(EXIT_FAILED,
                    "%s was not set up by `quorumfs init` or `join`; to remove a node, use `quorumfs member remove`",
                    a.dir ? m.dir : "this machine");
    int lock = host_lock(&m);
    if (lock < 0) return EXIT_FAILED;
    if (m.stage != STAGE_LEFT) code = leave(&m, a.force);
    close(lock);
    if (!code) printf("left the cluster%s%s\n", m.node.id ? "; the data stays in " : "", m.node.id ? m.data : "");
    return code;
}
