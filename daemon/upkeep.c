/* upkeep.c - see upkeep.h. */
#include "daemon/upkeep.h"

#include <unistd.h>

#include "daemon/succession.h"
#include "admin/client/identities/renewal.h"
#include "io/tls/authority.h"

static bool is_known(const struct cluster *known, const struct raft_member *members, uint32_t n)
{
    for (uint32_t i = 0; i < n && n == known->n; i++)
        if (members[i].id != known->members[i].id || strcmp(members[i].addr, known->members[i].addr) != 0) return false;
    return n == known->n;
}

static void on_members(void *arg, const struct raft_member *members, uint32_t n)
{
    struct mount_upkeep *u = arg;
    const char *dir = u->cluster.dir;
    if (n == 0 || is_known(&u->cluster, members, n)) return;
    memcpy(u->cluster.members, members, n * sizeof *members);
    u->cluster.n = n;
    if (u->ledger) succession_note_members(u->ledger, &u->cluster);
    if (!dir[0] || !machine_exists(dir) || access(machine_path(dir, "cluster").text, W_OK) != 0) return;
    int err = machine_write_members(dir, members, n);
    if (err) trace_warn(u->trace, "cannot store the new members in %s/cluster: %s", dir, err_text(err));
}

static uint32_t list_members(void *arg, struct raft_member out[RAFT_PEERS_MAX])
{
    const struct mount_upkeep *u = arg;
    memcpy(out, u->cluster.members, sizeof u->cluster.members);
    return u->cluster.n;
}

/* The nodes know a certificate only from the handshake, so the mount connects again with a new one. */
static void reload(void *arg)
{
    struct mount_upkeep *u = arg;
    const struct identity *self = net_identity(io_net(u->loop));
    if (!self) return;
    struct identity before = *self;
    io_tls_reload(u->loop);
    self = net_identity(io_net(u->loop));
    if (self->expires != before.expires || strcmp(self->serial, before.serial) != 0) io_tls_redial(u->loop);
}

void mount_upkeep_start(struct mount_upkeep *u, struct io_loop *loop, struct kv_client *client,
                        const struct cluster *cluster, const struct trace *trace)
{
    *u = (struct mount_upkeep){.loop = loop, .client = client, .trace = trace, .cluster = *cluster};
    kv_client_on_members(client, on_members, u);
    u->identities = machine_path(cluster->dir, MACHINE_TLS);
    const char *dir = cluster->dir[0] && machine_exists(cluster->dir) ? u->identities.text : NULL;
    u->renewal = renewal_start(loop, &(struct renewal_config){dir, trace, list_members, reload, u});
}

/* `quorumfs address` writes the new addresses to the directory when none of the old ones may work. */
static void reload_members(struct mount_upkeep *u)
{
    struct cluster stored;
    if (!u->cluster.dir[0] || !machine_exists(u->cluster.dir) || cluster_load(u->cluster.dir, &stored) != 0) return;
    for (unsigned i = 0; i < stored.n; i++) kv_client_add_address(u->client, stored.members[i].addr);
}

void mount_upkeep_reload(struct mount_upkeep *u)
{
    reload_members(u);
    reload(u);
    renewal_check(u->renewal);
}

void mount_upkeep_stop(struct mount_upkeep *u)
{
    renewal_stop(u->renewal);
    u->renewal = NULL;
}
