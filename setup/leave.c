/* leave.c - `quorumfs leave`: undoes `init` or `join`, and keeps the data. */
#include <inttypes.h>
#include <unistd.h>

#include "setup/host.h"
#include "setup/identities.h"
#include "cluster/files.h"
#include "setup/membership.h"
#include "setup/setup.h"
#include "setup/up.h"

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

int setup_leave(const char *dir, bool force)
{
    struct machine m;
    int code = !dir && machine_exists(MACHINE_SYSTEM_DIR) ? system_check("leave") : EXIT_OK;
    if (!code) code = machine_load(dir, &m);
    if (code) return code;
    if (m.stage == STAGE_NONE)
        return fail(EXIT_FAILED,
                    "%s was not set up by `quorumfs init` or `join`; to remove a node, use `quorumfs member remove`",
                    dir ? m.dir : "this machine");
    int lock = host_lock(&m);
    if (lock < 0) return EXIT_FAILED;
    if (m.stage != STAGE_LEFT) code = leave(&m, force);
    close(lock);
    if (!code) printf("left the cluster%s%s\n", m.node.id ? "; the data stays in " : "", m.node.id ? m.data : "");
    return code;
}
