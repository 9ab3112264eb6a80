/* disk_change.c - see disk_change.h.
 *
 * Each step follows from the state that the node reports, so a repeated command continues an interrupted one. The
 * settings list a store before the node writes to it, and until the node has let go of it. */
#include "admin/setup/disk_change.h"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "admin/client/files.h"
#include "admin/client/preview.h"
#include "admin/client/store_request.h"
#include "admin/client/words.h"
#include "admin/monitor/disks.h"
#include "admin/setup/data.h"
#include "admin/setup/host.h"
#include "admin/setup/reuse.h"
#include "admin/setup/stores.h"
#include "raft/log/store_change.h"

#define ASK_MS         15000
#define POLL_MS        250
#define REPORT_POLLS   20u
#define SETTLE_POLLS   40u  /* for the node to notice a change */
#define REPORTED_POLLS 8u   /* for the leader to learn of it */
#define STALL_POLLS    480u /* without progress */
#define BY_HAND                                                                                                        \
    "For a node that was set up by hand, edit its --store options, make its user the owner of a new disk, and create " \
    "the file DIR/" LOG_STORE_NEW " to use that disk or DIR/" LOG_STORE_RETIRE " to empty one"

struct change {
    const struct disk_change *request;
    struct machine m;
    struct admin admin;
    struct node_facts own;
    char removed[PATH_MAX], added[PATH_MAX]; /* "" if there is none */
};

/* ---- the node's view ---- */

static int ask(struct change *c)
{
    char local[ADDR_MAX];
    host_local_address(&c->m, local);
    int err = facts_ask_node(c->admin.loop, local, ASK_MS, &c->own.status);
    if (err)
        return fail(EXIT_UNREACHABLE, "this machine's node does not reply: %s; start it, and repeat the command",
                    err_text(err));
    if (c->own.status.disks.n && c->own.status.disks.v->read_errors.known) return EXIT_OK;
    return fail(EXIT_FAILED, "this machine's node runs an earlier release; restart it, and repeat the command");
}

static int poll_node(struct change *c)
{
    pause_ms(POLL_MS);
    return ask(c);
}

static int tell(struct change *c, enum store_verb verb, const char *path)
{
    int code = store_request_send(c->m.data, verb, path);
    return code ? code : poll_node(c);
}

/* The result is valid until the node is asked again. */
static const struct status_disk *find(const struct change *c, const char *path)
{
    for (size_t i = 1; i < c->own.status.disks.n; i++)
        if (strcmp(c->own.status.disks.v[i].path, path) == 0) return &c->own.status.disks.v[i];
    return NULL;
}

static bool is(const struct status_disk *d, enum log_disk_state state)
{
    return d && strcmp(d->state, log_disk_state_name(state)) == 0;
}

static bool works(const struct status_disk *d) { return d && !d->faulty && !is(d, LOG_DISK_RETIRED); }

static bool is_complete(const struct change *c) { return status_is(c->own.status.file_data, "complete"); }

/* A node is complete once it has disclaimed the copies that it lost, so the forecast has to tell when they are back. */
static uint64_t lacking_bytes(struct change *c)
{
    uint64_t bytes = 0;
    admin_refresh(&c->admin);
    if (c->admin.f.leader >= 0) {
        const struct forecast now = preview_forecast(&c->admin.f, NULL);
        for (unsigned copies = 0; copies < now.copies; copies++) bytes += now.bytes_by_copies[copies];
    }
    return max_u64(bytes, status_or(c->own.status.missing_bytes, 0));
}

static bool lacks_nothing(struct change *c) { return is_complete(c) && !lacking_bytes(c) && c->admin.f.leader >= 0; }

static bool abandons_damage(const struct change *c, const struct status_disk *d)
{
    return c->request->force && d->note && strcmp(d->note, STORE_ONLY_DAMAGE) == 0;
}

struct progress {
    uint64_t bytes;
    unsigned polls, stalled;
};

static void report(struct progress *p, const char *path, uint64_t bytes, const char *what)
{
    p->stalled = bytes == p->bytes ? p->stalled + 1 : 0;
    p->bytes = bytes;
    if (bytes && p->polls++ % REPORT_POLLS == 0) fprintf(stderr, "%s: %s %s\n", path, sized(bytes).text, what);
}

static int save(struct change *c)
{
    int code = machine_save(&c->m, c->m.stage);
    return code ? code : host_of(&c->m)->save_stores(&c->m);
}

/* ---- checks ---- */

static bool is_in_place(const struct change *c) { return strcmp(c->added, c->removed) == 0; }

/* Returns the space of a directory that may not exist yet. */
static uint64_t space_at(const char *path)
{
    struct statvfs fs;
    char part[PATH_MAX];
    for (size_t n = strlen(path); n; n--) {
        snprintf(part, sizeof part, "%.*s", (int)n, path);
        if ((!path[n] || path[n] == '/') && statvfs(part, &fs) == 0) return (uint64_t)fs.f_bavail * fs.f_frsize;
    }
    return 0;
}

static bool would_overflow(const struct change *c, const struct forecast_change *proposal)
{
    if (c->admin.f.leader < 0) return false;
    const struct forecast after = preview_forecast(&c->admin.f, proposal);
    return after.excess_bytes && after.displaced_bytes;
}

static bool is_only_faulty(const struct change *c, const struct status_disk *d)
{
    size_t faulty = 0;
    for (size_t i = 0; i < c->own.status.disks.n; i++) faulty += c->own.status.disks.v[i].faulty;
    return d && d->faulty && faulty == 1;
}

/* The node's capacity already excludes a disk that is faulty or retiring. */
static int check_space(struct change *c)
{
    const struct status_disk *old = find(c, c->removed);
    struct forecast_change proposal = {.disk = {.member = c->m.node.id, .ends_fault = is_only_faulty(c, old)}};
    bool empties = is(old, LOG_DISK_OK) && !is_in_place(c);
    if (empties) proposal.disk.removed_bytes = old->used + old->free;
    if (!works(find(c, c->added)))
        proposal.disk.added_bytes = space_at(c->added);
    else if (empties)
        pause_ms(REPORTED_POLLS * POLL_MS); /* An interrupted command may have added it a moment ago. */
    admin_refresh(&c->admin);
    bool must_fit = empties && old->used && !c->request->force;
    for (unsigned polls = 0; must_fit && polls < 2 * REPORTED_POLLS && would_overflow(c, &proposal); polls++) {
        pause_ms(POLL_MS); /* The leader may not know yet of a disk that was just added. */
        admin_refresh(&c->admin);
    }
    if (c->admin.f.leader < 0 && !c->request->dry_run) return EXIT_OK; /* The cluster may be waiting for this disk. */
    int code = c->admin.f.leader < 0 ? admin_find_leader(&c->admin) : EXIT_OK;
    if (code) return code;
    if (c->request->dry_run || !c->request->json) preview_print(&c->admin, &proposal);
    if (!must_fit || !would_overflow(c, &proposal)) return EXIT_OK;
    const struct forecast after = preview_forecast(&c->admin.f, &proposal);
    return fail(EXIT_FAILED,
                "without %s, %s of file data would not fit. Nothing was changed; delete files, or name a larger disk "
                "with `quorumfs disk replace OLD NEW%s`",
                c->removed, sized(after.excess_bytes).text, machine_option(&c->m).text);
}

static int check_expendable(struct change *c)
{
    const struct forecast_change loss = {.disk = {.member = c->m.node.id, .loses_data = !lacks_nothing(c)}};
    if (c->request->force) return EXIT_OK;
    admin_refresh(&c->admin);
    if (c->admin.f.leader >= 0) {
        const struct forecast after = preview_forecast(&c->admin.f, &loss);
        if (!after.bytes_by_copies[0]) return EXIT_OK;
    }
    return fail(EXIT_FAILED,
                "%s may have the only copy of some data, and was not given up. Mount it or start the other members, "
                "and repeat the command. If that data is lost for good, add --force",
                c->removed);
}

static int check_added(struct change *c)
{
    struct machine others = c->m;
    const struct status_disk *d = find(c, c->added);
    if (c->m.witness) return fail(EXIT_FAILED, "this machine is a witness, which keeps no file data");
    if (works(d)) return EXIT_OK;
    if (is_in_place(c) && d && data_is_store(c->added))
        return fail(EXIT_FAILED,
                    "%s still holds a store. Mount an empty disk there and repeat the command, or name another "
                    "directory as NEW. To use this disk again, run `quorumfs disk add DIR%s`",
                    c->added, machine_option(&c->m).text);
    stores_drop(&others.stores, c->added);
    return stores_check_new("disk", &others, c->added);
}

/* ---- the steps ---- */

static int await_use(struct change *c)
{
    struct progress p = {0};
    int code = tell(c, STORE_REQUEST_USE, c->added);
    for (unsigned polls = 0; !code; code = poll_node(c)) {
        const struct status_disk *d = find(c, c->added);
        if (is(d, LOG_DISK_OK)) break;
        if (is(d, LOG_DISK_SCANNING) && d->used)
            report(&p, c->added, d->used, "of earlier data is being scanned");
        else if (++polls > (is(d, LOG_DISK_SCANNING) ? STALL_POLLS : SETTLE_POLLS))
            return fail(EXIT_FAILED, "the node does not use %s: %s", c->added,
                        d && d->note ? disks_note(&c->own, d).text : "see its log");
    }
    return code;
}

static int add(struct change *c)
{
    const char *path = c->added;
    const struct status_disk *d = find(c, path);
    bool listed = stores_find(&c->m.stores, path) >= 0;
    int code = files_make_directory(path, 0700);
    if (!code)
        code =
            d && !is(d, LOG_DISK_FOREIGN) ? host_of(&c->m)->give(&c->m, path) : reuse_store(&c->admin, &c->m, path, 0);
    if (!code) code = files_remove(machine_path(path, LOG_STORE_RETIRE).text);
    if (!code && is(d, LOG_DISK_FAILED) && (d->size || data_is_store(path)))
        code = files_write(machine_path(path, LOG_STORE_NEW).text, slice_str(""), 0644);
    if (!code && !listed) {
        memcpy(c->m.stores.path[c->m.stores.n++], path, strlen(path) + 1);
        code = save(c);
    }
    return code ? code : await_use(c);
}

/* Waits while data leaves the old disk. A failed disk is emptied too, as far as it can be read. */
static int empty(struct change *c)
{
    struct progress p = {0};
    int code = EXIT_OK;
    for (const struct status_disk *d; !code && (d = find(c, c->removed)) && (works(d) || d->used);) {
        report(&p, c->removed, d->used, "left to move");
        if (abandons_damage(c, d)) break;
        if (d->faulty && (p.stalled > SETTLE_POLLS || lacks_nothing(c))) break;
        if (p.stalled > (d->note ? SETTLE_POLLS : STALL_POLLS))
            return fail(EXIT_FAILED,
                        "%s is still on %s: %s. The node keeps trying. Repeat the command to finish, or keep the disk "
                        "with `quorumfs disk add DIR%s`",
                        sized(d->used).text, c->removed,
                        d->note ? disks_note(&c->own, d).text : "see `quorumfs status`", machine_option(&c->m).text);
        code = is(d, LOG_DISK_OK) ? tell(c, STORE_REQUEST_EMPTY, c->removed) : poll_node(c);
    }
    return code;
}

static int release(struct change *c)
{
    const struct status_disk *d = find(c, c->removed);
    int code = d && d->faulty ? check_expendable(c) : EXIT_OK;
    for (unsigned polls = 0; !code && (d = find(c, c->removed)); polls++) {
        if ((works(d) && !abandons_damage(c, d)) || polls > STALL_POLLS)
            return fail(EXIT_FAILED, "the node still uses %s; repeat the command", c->removed);
        code = tell(c, STORE_REQUEST_REMOVE, c->removed);
    }
    return code;
}

static int remove_old(struct change *c)
{
    int code = empty(c);
    if (!code) code = release(c);
    if (code || stores_find(&c->m.stores, c->removed) < 0) return code;
    stores_drop(&c->m.stores, c->removed);
    return save(c);
}

static int await_data(struct change *c)
{
    struct progress p = {0};
    int code = EXIT_OK;
    for (; !code; code = poll_node(c)) {
        report(&p, c->added, lacking_bytes(c), "left to fetch");
        if (!p.bytes && p.stalled >= REPORTED_POLLS && is_complete(c) && c->admin.f.leader >= 0) break;
        if (p.stalled > (c->request->force ? SETTLE_POLLS : STALL_POLLS))
            return fail(c->request->force ? EXIT_OK : EXIT_FAILED,
                        "%s is in use, but some data has not regained its copies; `quorumfs status` shows why",
                        c->added);
    }
    return code;
}

static void print_result(const struct change *c)
{
    if (c->request->json) {
        put_json(json_pack("{sI so}", "id", (json_int_t)c->m.node.id, "disks", disks_json(&c->own)),
                 JSON_INDENT(2) | JSON_PRESERVE_ORDER);
        return;
    }
    if (c->added[0]) printf("%s: in use\n", c->added);
    if (c->removed[0] && !is_in_place(c)) printf("%s: not in use; it can be unmounted\n", c->removed);
}

static int carry_out(struct change *c)
{
    int code = EXIT_OK;
    if (is_in_place(c) && works(find(c, c->added)))
        fail(EXIT_OK, "note: the disk at %s works. To exchange it, give NEW, or run `quorumfs disk remove DIR%s` first",
             c->added, machine_option(&c->m).text);
    else if (is_in_place(c))
        code = release(c);
    if (!code && c->added[0]) code = add(c);
    if (!code && c->removed[0] && !is_in_place(c)) code = remove_old(c);
    if (!code && c->removed[0] && c->added[0]) code = await_data(c);
    if (!code) print_result(c);
    return code;
}

/* ---- the command ---- */

/* A path of the settings is taken as it is, because its disk may hang. */
static int resolve(const struct change *c, const char *given, char out[PATH_MAX])
{
    if (!given) return EXIT_OK;
    int at = stores_find(&c->m.stores, given);
    int code = at < 0 ? data_resolve("disk", given, out) : EXIT_OK;
    if (!code && at < 0) at = stores_find(&c->m.stores, out);
    if (at >= 0) memcpy(out, c->m.stores.path[at], LOG_STORE_PATH_MAX);
    return code;
}

static bool is_locked(const char *path)
{
    int dir = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    bool locked = dir >= 0 && flock(dir, LOCK_SH | LOCK_NB) != 0;
    if (dir >= 0) close(dir);
    return locked;
}

/* A removed disk keeps its marker, by which a repeated command differs from a mistyped one. */
static int check_removed(struct change *c)
{
    const struct status_disk *d = find(c, c->removed);
    if (d && d->faulty && c->request->dry_run) return check_expendable(c);
    if (d || stores_find(&c->m.stores, c->removed) >= 0) return EXIT_OK;
    bool repeated = c->added[0] ? find(c, c->added) && access(c->removed, F_OK) == 0 : data_is_store(c->removed);
    bool holds_own = data_is_within(c->m.data, c->removed);
    for (unsigned i = 0; i < c->m.stores.n; i++) holds_own |= data_is_within(c->m.stores.path[i], c->removed);
    if (repeated && !holds_own && !is_locked(c->removed)) return EXIT_OK;
    return fail(EXIT_FAILED, "%s is not a store of this machine; `quorumfs disk list%s` shows the stores", c->removed,
                machine_option(&c->m).text);
}

static int run(struct change *c)
{
    int code = resolve(c, c->request->removed, c->removed);
    if (!code) code = resolve(c, c->request->added, c->added);
    if (!code) code = ask(c);
    for (unsigned i = 0;
         !code && is_in_place(c) && i < SETTLE_POLLS && works(find(c, c->added)) && !data_is_store(c->added); i++)
        code = poll_node(c); /* The disk was exchanged a moment ago. */
    if (!code && c->removed[0]) code = check_removed(c);
    if (!code && c->added[0]) code = check_added(c);
    if (!code && c->added[0]) data_descend(c->added);
    if (!code) code = check_space(c);
    return code || c->request->dry_run ? code : carry_out(c);
}

static int check_machine(const struct machine *m)
{
    if (m->stage == STAGE_NONE)
        return fail(EXIT_FAILED, "%s was not set up by `init` or `join`; give the --dir that they were given. " BY_HAND,
                    machine_subject(m));
    if (m->node.id && m->stage >= STAGE_MEMBER && m->stage <= STAGE_DONE) return host_select_identity(m);
    return fail(EXIT_FAILED, "%s runs no member of a cluster; run the command on the machine that has the disk",
                machine_subject(m));
}

int disk_change_run(const struct disk_change *request)
{
    struct change c = {.request = request};
    struct cluster cluster;
    int lock = -1, code = host_open("disk", request->dir, &c.m, &lock);
    if (code) return code;
    code = check_machine(&c.m);
    if (!code) code = cluster_parse("disk", c.m.dir, &cluster);
    if (!code) {
        admin_open(&c.admin, &cluster, ADMIN_TIMEOUT_MS);
        c.admin.json = request->json;
        code = run(&c);
        admin_close(&c.admin);
    }
    status_free(&c.own.status);
    if (lock >= 0) close(lock);
    return code;
}
