/* stores.c - see stores.h. */
#include "admin/setup/stores.h"

#include "io/disk/store.h"
#include "admin/monitor/disks.h"
#include "admin/setup/data.h"
#include "admin/setup/host.h"
#include "admin/setup/reuse.h"
#include "util/file.h"
#include "util/text.h"
#include "util/path.h"

#define ASK_MS 5000
#define INNER  "/data" /* see data_make_empty() */

int stores_find(const struct machine_stores *stores, const char *path)
{
    for (unsigned i = 0; i < stores->n; i++) {
        const char *rest = path_is_within(stores->path[i], path) ? stores->path[i] + strlen(path) : NULL;
        if (rest && (!rest[0] || strcmp(rest, INNER) == 0)) return (int)i;
    }
    return -1;
}

static int refuse_overlap(const char *path, const char *what, const char *other)
{
    if (!other[0] || (!path_is_within(path, other) && !path_is_within(other, path))) return EXIT_OK;
    return fail(EXIT_FAILED, "the store %s and %s %s must not contain each other", path, what, other);
}

/* A machine that joins without having left may have been reinstalled; see reuse.h. */
static bool keeps_contents(const struct machine *m)
{
    return m->stage >= STAGE_MEMBER || m->adopts || (!m->founder && !m->has_left);
}

static int refuse_unmounted(const struct machine *m, const char *path)
{
    struct buf dir = {0};
    bool kept = keeps_contents(m) && data_is_store(path);
    const char *doubt = kept ? NULL : io_store_doubt(path, m->data);
    if (!doubt) return EXIT_OK;
    text_shell_quote(&dir, path);
    fail(EXIT_FAILED,
         "the store %s was refused, because %s. Mount its disk, and repeat the command. To keep file data on this "
         "filesystem anyway, first run: mkdir -p %.*s && touch %.*s/" STORE_CONSENT,
         path, doubt, (int)dir.n, (const char *)dir.p, (int)dir.n, (const char *)dir.p);
    buf_free(&dir);
    return EXIT_FAILED;
}

/* A member's node decides itself whether a directory with data is one of its stores. */
int stores_check_new(const char *command, const struct machine *m, const char *path)
{
    if (strchr(path, ':')) return usage_error(command, "the store %s must not contain a colon", path);
    if (strlen(path) + strlen(INNER) >= sizeof *m->stores.path)
        return usage_error(command, "the path of a store can have at most %zu bytes",
                           sizeof *m->stores.path - sizeof INNER);
    if (m->stores.n == LOG_STORES_MAX) return usage_error(command, "a node can have at most %u stores", LOG_STORES_MAX);
    int code = refuse_overlap(path, "the data directory", m->data);
    if (!code) code = refuse_overlap(path, "the mount point", host_mount_point(m).text);
    for (unsigned i = 0; !code && i < m->stores.n; i++) code = refuse_overlap(path, "the store", m->stores.path[i]);
    if (!code) code = host_of(m)->check_data(path);
    if (!code) code = data_check_store(path, m->has_left || keeps_contents(m));
    return code ? code : refuse_unmounted(m, path);
}

int stores_choose(struct setup *s, struct machine *m)
{
    const struct setup_request *r = &s->request;
    char path[PATH_MAX];
    int code = EXIT_OK;
    if (r->store_count && m->witness)
        return usage_error(r->command, "--store does not apply to a witness, which keeps no file data");
    for (size_t i = 0; !code && i < r->store_count; i++) {
        code = data_resolve(r->command, r->stores[i], path);
        if (code || stores_find(&m->stores, path) >= 0) continue;
        code = stores_check_new(r->command, m, path);
        if (!code) code = settings_make_directory(s, path, 0700);
        if (!code) memcpy(m->stores.path[m->stores.n++], path, strlen(path) + 1);
    }
    return code;
}

/* The operator's consent must not move aside with the earlier data. */
static int make_empty(char path[PATH_MAX])
{
    bool consent = io_store_has_consent(path);
    int code = data_make_empty(path);
    if (code || !consent || io_store_has_consent(path)) return code;
    int err = file_replace(machine_path(path, STORE_CONSENT).text, slice_str(""), 0644);
    return err ? fail(EXIT_FAILED, "cannot create %s/" STORE_CONSENT ": %s", path, err_text(err)) : EXIT_OK;
}

int stores_prepare(struct machine *m, const struct machine *before)
{
    int code = EXIT_OK;
    for (unsigned i = 0; !code && i < m->stores.n; i++) {
        char path[PATH_MAX];
        memcpy(path, m->stores.path[i], sizeof *m->stores.path);
        if (before && stores_find(&before->stores, path) >= 0) continue;
        if (keeps_contents(m))
            data_descend(path);
        else
            code = make_empty(path);
        if (!code && (m->stage >= STAGE_MEMBER || m->adopts || !data_is_store(path))) code = host_of(m)->give(m, path);
        memcpy(m->stores.path[i], path, sizeof *m->stores.path);
    }
    return code;
}

/* ---- removing a store ---- */

struct search {
    const char *path;
    bool in_use;
};

static void note_use(void *arg, const struct node_facts *n, const struct status_disk *disk)
{
    struct search *search = arg;
    if (strcmp(disk->path, search->path) == 0 && !status_disk_is(disk, LOG_DISK_RETIRED)) search->in_use = true;
}

static int check_retired(const struct machine *m, const char *path)
{
    char local[ADDR_MAX];
    struct search search = {.path = path};
    struct node_facts n = {0};
    struct io_loop *loop = io_loop_new();
    host_local_address(m, local);
    n.answered = facts_ask_node(loop, local, ASK_MS, &n.status) == 0;
    io_loop_free(loop);
    disks_each(&n, note_use, &search);
    status_free(&n.status);
    if (!n.answered) return fail(EXIT_FAILED, "only the node knows whether %s is empty; start it first", path);
    if (!search.in_use) return EXIT_OK;
    return fail(EXIT_FAILED,
                "the store %s is not retired, and nothing was changed. To move its data away first, run: quorumfs disk "
                "remove %s%s",
                path, path, machine_option(m).text);
}

void stores_drop(struct machine_stores *stores, const char *path)
{
    int at = stores_find(stores, path);
    if (at >= 0) memmove(stores->path + at, stores->path + at + 1, (--stores->n - (unsigned)at) * sizeof *stores->path);
}

/* A store that is not listed is ignored, so that the command can be repeated. */
static int remove_store(const struct setup_request *r, struct machine *m)
{
    struct machine_stores *stores = &m->stores;
    char path[PATH_MAX];
    int code = data_resolve(r->command, r->remove_store, path), at = code ? -1 : stores_find(stores, path);
    if (!code && at < 0) notice("warning: %s is not a store of this node", path);
    if (at < 0) return code;
    if (m->stage >= STAGE_MEMBER) code = check_retired(m, stores->path[at]);
    if (!code) stores_drop(stores, path);
    return code;
}

int stores_correct(struct setup *s)
{
    struct machine *m = &s->machine, changed = *m;
    int code = s->request.remove_store ? remove_store(&s->request, &changed) : EXIT_OK;
    unsigned kept = changed.stores.n;
    if (!code) code = stores_choose(s, &changed);
    if (code || (kept == m->stores.n && kept == changed.stores.n)) return code;
    code = stores_prepare(&changed, m);
    if (!code && m->stage >= STAGE_MEMBER && !m->founder) code = reuse_stores(&changed, kept, &s->request.token.grant);
    if (code) return code;
    if (m->stage >= STAGE_MEMBER) return host_reconfigure(m, &changed);
    *m = changed;
    s->restart = true;
    return machine_save(m, m->stage);
}
