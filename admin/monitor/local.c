/* local.c - see local.h. */
#include "admin/monitor/local.h"

#include <stdlib.h>
#include <unistd.h>

#include "admin/client/address.h"
#include "admin/client/reports/diagnose.h"
#include "admin/client/identities/identity.h"
#include "admin/client/host/machine.h"
#include "admin/client/host/mount_probe.h"
#include "admin/monitor/health.h"
#include "base/format.h"
#include "util/pidfile.h"
#include "util/text.h"

enum { NODE_PROBE_MS = 50, COMMAND_PROBE_MS = 2000 };

struct local {
    const struct cluster_facts *facts;
    const struct cluster *cluster;
    struct machine machine;
    unsigned probe_ms;
    struct problems list;
};

/* Under systemd, a node may not read the settings, but it knows its id. */
static void find_machine(struct local *l, uint64_t node)
{
    struct machine *m = &l->machine;
    const char *dir = l->cluster->dir;
    if (dir[0] && access(machine_path(dir, "machine").text, R_OK) == 0 && machine_load(dir, m) == EXIT_OK) return;
    *m = (struct machine){.system = !dir[0] || strcmp(dir, MACHINE_SYSTEM_DIR) == 0, .node.id = dir[0] ? node : 0};
    snprintf(m->dir, sizeof m->dir, "%s", dir);
}

/* ---- reaching the cluster ---- */

static bool is_symptom(const struct problem *p, uint64_t node)
{
    return p->code == PROBLEM_NO_QUORUM || (p->code == PROBLEM_NODE_DOWN && (!node || p->node == node));
}

/* The newest problem explains why `node`, or any node if that is 0, does not answer. The usual remedies would have the
 * operator replace or recover healthy machines. */
static void explain_symptoms(struct problems *list, uint64_t node)
{
    enum problem_code cause = list->v[list->n - 1].code;
    for (size_t i = 0; i < list->n; i++)
        if (is_symptom(&list->v[i], node)) problems_refer(list, i, cause);
}

static void check_address(struct local *l)
{
    const struct cluster_facts *f = l->facts;
    const struct node_facts *own = NULL;
    for (const struct node_facts *n = f->nodes; l->machine.node.id && n < f->nodes + f->n; n++)
        if (n->member.id == l->machine.node.id && (!own || n->answered)) own = n;
    if (!own || own->answered) return;
    const char *addr = l->machine.stage == STAGE_DONE ? l->machine.node.addr : own->member.addr;
    if (!address_is_missing(addr)) return;
    PROBLEM_ADD(&l->list, ADDRESS_LOST, .node = own, .detail = addr, .advice = machine_option(&l->machine).text);
    explain_symptoms(&l->list, own->member.id);
}

/* A node is not a member yet while it joins. Under systemd it cannot read the stage, and has no entries until then. */
static void check_membership(struct local *l)
{
    const struct machine *m = &l->machine;
    bool has_joined = m->stage >= STAGE_MEMBER && m->stage < STAGE_LEAVING;
    if (!m->node.id || l->facts->leader < 0) return;
    for (const struct node_facts *n = l->facts->nodes; n < l->facts->nodes + l->facts->n; n++) {
        if (n->member.id != m->node.id) continue;
        if (n->is_member) return;
        has_joined |= m->stage == STAGE_NONE && status_nonzero(n->status.applied);
    }
    if (has_joined)
        PROBLEM_ADD(&l->list, NOT_A_MEMBER, .kind = "this machine", .advice = machine_option(m).text,
                    .detail = shown_number((struct status_number){true, m->node.id}).text);
}

static void check_access(struct local *l)
{
    if (!problems_find(&l->list, PROBLEM_NO_QUORUM, 0)) return;
    char *view = diagnose_describe_view(l->facts);
    bool is_revoked = diagnose_is_revoked(l->facts);
    if (is_revoked)
        PROBLEM_ADD(&l->list, IDENTITY_REVOKED, .kind = "this machine", .advice = machine_option(&l->machine).text);
    else if (view)
        PROBLEM_ADD(&l->list, MACHINE_CUT_OFF, .kind = "this machine", .detail = view);
    if (is_revoked || view) explain_symptoms(&l->list, 0);
    free(view);
}

/* ---- mounts ---- */

static bool is_same_cluster(const struct local *l, const struct cluster *source)
{
    struct cluster members = {0};
    if (source->dir[0] && l->cluster->dir[0]) return strcmp(source->dir, l->cluster->dir) == 0;
    for (; members.n < min_u64(l->facts->n, RAFT_PEERS_MAX); members.n++)
        members.members[members.n] = l->facts->nodes[members.n].member;
    return machine_shares_address(source, &members) || machine_shares_address(source, l->cluster);
}

static const char *fstab_command(void)
{
    return access("/run/systemd/system", F_OK) == 0 ? "systemctl start" : "mount";
}

/* Only a mount that the machine is configured to have changes the verdict. Each remedy keeps the mount's options. */
static void add_dead_mount(struct local *l, const struct mount_entry *mount)
{
    const struct machine *m = &l->machine;
    const struct machine_path usual = machine_path(m->dir, "mnt");
    struct buf command = {0};
    if (!m->system && !m->no_mount && strcmp(mount->point, m->mount[0] ? m->mount : usual.text) == 0) {
        PROBLEM_ADD(&l->list, MOUNT_DEAD, .kind = "mount", .name = mount->point, .advice = machine_option(m).text);
    } else if (mount_table_in_fstab(mount->point)) {
        PROBLEM_ADD(&l->list, MOUNT_DEAD, .kind = "mount", .name = mount->point, .remedy = REMEDY_MOUNT_FROM_FSTAB,
                    .advice = fstab_command());
    } else {
        text_shell_option(&command, mount->read_only ? "mount -o ro" : "mount", mount->source);
        PROBLEM_ADD(&l->list, MANUAL_MOUNT_DEAD, .kind = "mount", .name = mount->point,
                    .advice = (const char *)command.p);
    }
    buf_free(&command);
}

static void check_mount(void *local, const struct mount_entry *mount)
{
    struct local *l = local;
    struct cluster source;
    if (mount->bound[0] || !mount_probe_is_dead(mount, l->cluster->dir, l->probe_ms)) return;
    if (cluster_read(mount->source, &source) == 0 && is_same_cluster(l, &source)) add_dead_mount(l, mount);
}

static void check_missing_mount(void *local, const char *spec, const char *point)
{
    struct local *l = local;
    struct cluster source;
    if (cluster_read(spec, &source) == 0 && is_same_cluster(l, &source))
        PROBLEM_ADD(&l->list, MOUNT_MISSING, .kind = "mount", .name = point, .remedy = REMEDY_MOUNT_LISTED,
                    .advice = fstab_command());
}

/* A running process may have the mount in another namespace. A machine that is down is reported as such. */
static void check_own_mount(struct local *l)
{
    const struct machine *m = &l->machine;
    const struct machine_path usual = machine_path(m->dir, "mnt");
    const char *point = m->mount[0] ? m->mount : usual.text;
    struct mount_entry mount;
    if (m->system || m->no_mount || m->stage != STAGE_DONE || !health_has_quorum(l->facts)) return;
    if (m->node.id && problems_find(&l->list, PROBLEM_NODE_DOWN, m->node.id)) return;
    if (!mount_table_find(point, &mount) && !pidfile_holder(machine_path(m->dir, "mnt.pid").text))
        PROBLEM_ADD(&l->list, MOUNT_MISSING, .kind = "mount", .name = point, .advice = machine_option(m).text);
}

/* ---- all problems ---- */

static void put_cluster_option(struct buf *out, const struct local *l, bool is_node)
{
    const struct cluster *cluster = l->cluster;
    struct buf addrs = {0};
    if (!l->machine.system) text_shell_option(out, "-C", cluster->dir);
    if (cluster->dir[0] || is_node) return;
    for (unsigned i = 0; i < cluster->n; i++) buf_printf(&addrs, "%s%s", i ? "," : "", cluster->members[i].addr);
    if (addrs.n) text_shell_option(out, "-C", (const char *)addrs.p);
    if (cli_identity_is_named()) text_shell_option(out, "--identity", io_identity_path());
    buf_free(&addrs);
}

/* The directory of `up` has no settings, and runs all nodes. */
static void put_start_command(struct buf *out, const struct machine *m)
{
    if (!m->system && (m->node.id || !machine_exists(m->dir)))
        buf_printf(out, "`quorumfs up%s`", machine_option(m).text);
}

struct problems local_check(const struct cluster_facts *f, const struct cluster *cluster, uint64_t node)
{
    struct local l = {.facts = f, .cluster = cluster, .probe_ms = node ? NODE_PROBE_MS : COMMAND_PROBE_MS};
    struct buf option = {0}, start = {0};
    find_machine(&l, node);
    put_cluster_option(&option, &l, node != 0);
    put_start_command(&start, &l.machine);
    l.list =
        health_check_for(f, (struct problem_reader){(const char *)option.p, (const char *)start.p, l.machine.node.id});
    check_access(&l);
    check_address(&l);
    check_membership(&l);
    mount_table_each(check_mount, &l);
    check_own_mount(&l);
    bool sees_all_mounts = !node || !l.machine.system; /* The service hides /home and /tmp from its node. */
    if (sees_all_mounts) mount_table_each_missing(check_missing_mount, &l);
    l.list.reader = (struct problem_reader){0};
    buf_free(&option);
    buf_free(&start);
    return l.list;
}
