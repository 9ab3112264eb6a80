/* clone.c - see clone.h. */
#include "admin/setup/clone.h"

#include <inttypes.h>
#include <stdlib.h>
#include <unistd.h>

#include "admin/client/address.h"
#include "admin/client/files.h"
#include "admin/setup/host.h"
#include "util/file.h"

#define SYSTEM_ID    "/etc/machine-id"
#define TRANSIENT_ID "/run/machine-id" /* systemd creates it if the machine gets a new id at each boot */
#define RECORDED_ID  "machine-id"

enum clone_verdict clone_judge(const struct clone_evidence *e)
{
    if (e->reply == CLONE_OTHER_NODE || (e->other_directory && e->reply != CLONE_NOBODY)) return CLONE_COPY_OF_RUNNING;
    if (e->other_directory) return CLONE_COPY;
    if (e->reply == CLONE_OWN_NODE) return CLONE_ORIGINAL;
    if (e->other_machine) return e->reply == CLONE_NOBODY ? CLONE_COPY : CLONE_COPY_OF_RUNNING;
    return e->address_missing || e->reply == CLONE_UNKNOWN_NODE ? CLONE_UNSURE : CLONE_ORIGINAL;
}

static bool runs_here(const struct machine *m) { return pidfile_holder(machine_path(m->data, "lock").text) != 0; }

/* The lock is checked twice, because the node may start or exit in between. */
static enum clone_reply ask(const struct machine *m, const char *addr)
{
    char local[ADDR_MAX];
    uint64_t theirs = 0, ours = 0;
    enum clone_reply reply = CLONE_UNKNOWN_NODE;
    bool ran = runs_here(m);
    struct io_loop *loop = io_loop_new();
    host_local_address(m, local);
    if (host_ask_node(loop, addr, m->node.id, &theirs) != 0)
        reply = CLONE_NOBODY;
    else if (!ran && !runs_here(m))
        reply = CLONE_OTHER_NODE;
    else if (host_ask_node(loop, local, m->node.id, &ours) == 0)
        reply = ours == theirs ? CLONE_OWN_NODE : CLONE_OTHER_NODE;
    io_loop_free(loop);
    return reply;
}

bool clone_is_other_machine(const char *dir)
{
    char *recorded = file_first_line(machine_path(dir, RECORDED_ID).text), *own = file_first_line(SYSTEM_ID);
    bool other = recorded && own && recorded[0] && own[0] && strcmp(recorded, own) != 0;
    free(recorded);
    free(own);
    return other;
}

/* A directory that was moved has left nothing at its first path. */
static bool is_other_directory(const struct machine *m)
{
    struct machine first;
    return m->first_dir[0] && access(machine_path(m->first_dir, "machine").text, R_OK) == 0 &&
           machine_load(m->first_dir, &first) == EXIT_OK && strcmp(first.dir, m->dir) != 0 &&
           first.stage < STAGE_LEAVING && memcmp(first.nonce, m->nonce, sizeof m->nonce) == 0;
}

enum clone_verdict clone_examine(const struct machine *m, const char *addr)
{
    struct clone_evidence e = {.reply = m->node.id ? ask(m, addr) : CLONE_NOBODY,
                               .other_directory = is_other_directory(m),
                               .other_machine = clone_is_other_machine(m->dir),
                               .address_missing = m->node.id && m->stage >= STAGE_MEMBER && address_is_missing(addr)};
    return clone_judge(&e);
}

int clone_refuse_running(const struct machine *m, const char *addr)
{
    if (clone_examine(m, addr) != CLONE_COPY_OF_RUNNING) return EXIT_OK;
    return fail(EXIT_FAILED,
                "%s is a copy of node %" PRIu64 ", which is running at %s, and nothing was changed. Run `quorumfs "
                "leave%s`, which does not affect the original, and join with a new token",
                machine_subject(m), m->node.id, addr, machine_option(m).text);
}

int clone_unbind(const struct machine *m) { return files_remove(machine_path(m->dir, RECORDED_ID).text); }

int clone_bind(const struct machine *m)
{
    char *own = access(TRANSIENT_ID, F_OK) == 0 ? NULL : file_read_text(SYSTEM_ID);
    int code =
        own && own[0] ? files_write(machine_path(m->dir, RECORDED_ID).text, slice_str(own), 0644) : clone_unbind(m);
    free(own);
    return code;
}
