/* leave.c - `quorumfs leave`: undoes `init` or `join`, and keeps the data. */
#include <inttypes.h>
#include <unistd.h>

#include "admin/client/host/kept_pages.h"
#include "admin/service/tie.h"
#include "admin/setup/host.h"
#include "admin/setup/identities.h"
#include "admin/client/files.h"
#include "admin/client/identities/revocation.h"
#include "admin/setup/membership.h"
#include "admin/client/address.h"
#include "admin/client/identities/enroll.h"
#include "base/format.h"
#include "util/text.h"
#include "admin/setup/setup.h"
#include "admin/setup/clone.h"
#include "admin/setup/unmount.h"
#include "io/disk/store.h"
#include "mount/mount.h"

/* Only the certificate says whether the machine is confined to a volume. */
static bool find_grant(const struct machine *m, struct token_grant *out)
{
    struct identity own = {0};
    struct buf why = {0};
    bool known = m->role >= ROLE_ADMIN || io_identity_check(machine_identity(m->dir, m->role).text, &own, &why) == 0;
    buf_free(&why);
    *out = token_grant_of(m->role, own.volume);
    return known;
}

static void put_mount_options(struct buf *out, const struct machine *m)
{
    if (m->mount[0]) text_shell_option(out, "--mount", m->mount);
    if (m->mount_options[0]) text_shell_option(out, "--mount-options", m->mount_options);
    if (m->writeback) buf_printf(out, MACHINE_WRITEBACK);
}

static void put_node_options(struct buf *out, const struct machine *m)
{
    if (!address_is_missing(m->node.addr)) text_shell_option(out, "--address", m->node.addr);
    if (m->http[0] && !address_is_missing(m->http)) text_shell_option(out, "--http", m->http);
    if (m->data_given) text_shell_option(out, "--data", m->data);
    for (unsigned i = 0; i < m->stores.n; i++) text_shell_option(out, "--store", m->stores.path[i]);
}

/* The addresses and disks in the settings of a copy are those of its original. */
static void print_steps_to_rejoin(const struct machine *m, const struct token_grant *grant)
{
    struct buf join = {0};
    buf_printf(&join, "quorumfs join%s%s%s", machine_option(m).text, m->witness ? " --witness" : "",
               m->no_mount ? " --no-mount" : "");
    if (!m->no_mount) put_mount_options(&join, m);
    if (m->node.id && !m->is_copy) put_node_options(&join, m);
    printf("To join again with the same role, run the first command on a member%s, and the second one here:\n"
           "    %s\n    %s\n",
           m->system ? "" : " (with its --dir)", token_command_for(grant).text, (const char *)join.p);
    buf_free(&join);
}

static bool may_be_member(const struct machine *m)
{
    return m->node.id && m->stage >= STAGE_ENROLLED && !(m->founder && m->stage == STAGE_ENROLLED);
}

/* If only the admin's certificate is revoked, the node still votes, and the cluster may need it. */
static bool is_revoked(const struct machine *m)
{
    if (!may_be_member(m) || !host_is_refused(m, ROLE_ADMIN)) return false;
    bool revoked = host_is_refused(m, ROLE_NODE);
    return host_select_identity(m) == EXIT_OK && revoked;
}

/* The node is asked at the address that the cluster has, because the original may have moved since it was copied. */
static int check_copy(struct machine *m, bool force)
{
    char addr[ADDR_MAX];
    int code = membership_address(m, addr);
    if (code && !force) return code;
    enum clone_verdict verdict = clone_examine(m, addr);
    m->is_copy = verdict != CLONE_ORIGINAL;
    if (verdict != CLONE_UNSURE || force) return EXIT_OK;
    return fail(EXIT_FAILED,
                "this machine does not run node %" PRIu64
                " at its address %s, so it may be a clone, and nothing was changed. "
                "If it is the original, run `quorumfs address` first. With --force it leaves, and node %" PRIu64
                " stays a member",
                m->node.id, addr, m->node.id);
}

static void explain_copy(const struct machine *m)
{
    if (m->node.id)
        printf("%s is treated as a copy of node %" PRIu64
               ", which stays a member. If the original no longer exists, run "
               "`quorumfs member remove %" PRIu64 " --revoke` on a member\n",
               machine_subject(m), m->node.id, m->node.id);
    else
        printf("%s is a copy of another machine, whose identities stay valid\n", machine_subject(m));
}

struct unmounting {
    const struct machine *m;
    bool force, attempted, was_mounted;
    int code;
};

static int unmount_once(struct unmounting *u)
{
    if (u->attempted) return u->code;
    u->attempted = true;
    u->was_mounted = !u->m->no_mount && mount_is_at(host_mount_point(u->m).text);
    if (u->m->stage >= STAGE_MEMBER)
        u->code = u->force ? host_of(u->m)->unmount(u->m, true) : unmount_all_if_unused(u->m);
    return u->code;
}

static int unmount_for_change(void *unmounting, const struct change_action *action, const struct status *node)
{
    check(action->verb == CHANGE_UNMOUNT);
    return unmount_once(unmounting);
}

static int withdraw(struct machine *m, bool force, bool *revoke)
{
    bool revoked = is_revoked(m);
    int code = m->stage >= STAGE_ENROLLED ? check_copy(m, force || revoked) : EXIT_OK;
    if (code) return code;
    bool ask = may_be_member(m) && !m->is_copy && !revoked;
    struct unmounting u = {.m = m, .force = force};
    int refusal = ask ? membership_exit(m, force, &(struct change_machine){unmount_for_change, &u}) : EXIT_OK;
    if (refusal && !force) {
        if (u.was_mounted && !u.code) host_of(m)->mount(m);
        return refusal;
    }
    code = unmount_once(&u);
    if (code) return code;
    if (refusal) membership_list_last_copies(m);
    if (refusal)
        notice("warning: leaving anyway; node %" PRIu64
               " was not removed from the members. If the cluster lives on, run "
               "`quorumfs member remove %" PRIu64 " --revoke` on a member",
               m->node.id, m->node.id);
    *revoke = m->stage >= STAGE_ENROLLED && (!m->node.id || (ask && !refusal));
    if (revoked)
        printf("the cluster has already revoked this machine\n");
    else if (m->is_copy)
        explain_copy(m);
    return machine_save(m, STAGE_LEAVING);
}

/* The identities are missing if an earlier attempt has revoked and deleted them. */
static int revoke_identities(const struct machine *m, bool force)
{
    struct machine_path identity = machine_identity(m->dir, m->role == ROLE_NODE ? ROLE_ADMIN : m->role);
    if (m->is_copy || !m->owns_tls || access(identity.text, F_OK) != 0) return EXIT_OK;
    int code = revocation_leave(m);
    return code && !force ? fail(code, "repeat the command, or add --force to leave without the revocation") : EXIT_OK;
}

static int leave(struct machine *m, bool force)
{
    bool revoke = true;
    int code = m->stage < STAGE_LEAVING ? withdraw(m, force, &revoke) : EXIT_OK;
    if (!code && m->system && !m->is_copy) tie_remove_all(m->dir);
    if (!code && revoke) code = revoke_identities(m, force);
    if (!code) code = host_of(m)->remove(m);
    if (!code && m->node.id) io_hot_discard(m->data);
    if (!code && m->owns_tls) code = identities_remove(m);
    if (!code && m->owns_tls) code = files_remove(machine_path(m->dir, "cluster").text);
    if (!code) code = clone_unbind(m);
    m->has_left |= m->node.id != 0;
    return code ? code : machine_save(m, STAGE_LEFT);
}

static int preview(struct machine *m, bool force)
{
    bool is_member = m->stage < STAGE_LEAVING && may_be_member(m) && !is_revoked(m);
    int code = is_member ? check_copy(m, force) : EXIT_OK;
    if (code || (is_member && !m->is_copy)) return code ? code : membership_exit(m, force, NULL);
    printf("leaving removes no member, so the space and the failures survived stay the same\n");
    return EXIT_OK;
}

int setup_leave(const char *dir, bool force, bool dry_run)
{
    struct machine m;
    int lock = -1, code = host_open("leave", dir, &m, &lock);
    if (code) return code;
    if (m.stage == STAGE_NONE)
        return fail(EXIT_FAILED,
                    "%s was not set up by `quorumfs init` or `join`; to remove a node, use `quorumfs member remove`",
                    machine_subject(&m));
    struct token_grant grant;
    bool knows_grant = find_grant(&m, &grant);
    if (m.stage < STAGE_LEAVING) code = kept_pages_check_machine(m.dir, force);
    if (!code && dry_run)
        code = preview(&m, force);
    else if (!code && m.stage != STAGE_LEFT)
        code = leave(&m, force);
    if (!code && dry_run && !force && m.stage >= STAGE_MEMBER && m.stage < STAGE_LEAVING) code = unmount_check_all(&m);
    close(lock);
    if (dry_run) return code;
    if (!code) printf("left the cluster%s%s\n", m.node.id ? "; the data stays in " : "", m.node.id ? m.data : "");
    for (unsigned i = 0; !code && i < m.stores.n; i++) printf("the store %s is kept too\n", m.stores.path[i]);
    if (!code && m.system && !m.no_mount)
        printf("the mount point is kept; if it refuses to be deleted or reused, run `chattr -i %s`\n",
               text_word(m.mount).text);
    if (!code && knows_grant) print_steps_to_rejoin(&m, &grant);
    return code;
}
