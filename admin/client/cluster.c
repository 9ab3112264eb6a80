/* cluster.c - which cluster a command talks to, and one client or status call to it. */
#include "admin/client/cluster.h"
#include "admin/client/address.h"
#include "admin/client/cluster_spec.h"
#include "admin/client/identities/identity.h"
#include "admin/client/host/mount_table.h"
#include "admin/client/host/machine.h"
#include "util/lz4_block.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

static int add_member(struct cluster *c, uint64_t id, const char *addr)
{
    if (c->n == RAFT_PEERS_MAX || id == 0 || strlen(addr) >= ADDR_MAX || !strchr(addr, ':')) return -EINVAL;
    for (unsigned i = 0; i < c->n; i++)
        if (c->members[i].id == id) return -EINVAL;
    struct raft_member *m = &c->members[c->n++];
    m->id = id;
    memcpy(m->addr, addr, strlen(addr) + 1);
    return 0;
}

/* The file that `up` writes: a line "quorumfs cluster 1", then "ID ADDR" lines; a unix socket's path is relative to the
 * directory, so that the directory can be moved. */
int cluster_load(const char *dir, struct cluster *out)
{
    char path[4200], line[ADDR_MAX + 64];
    *out = (struct cluster){0};
    if (!realpath(dir, out->dir)) return -errno;
    snprintf(path, sizeof path, "%s/cluster", out->dir);
    FILE *f = access(path, F_OK) == 0 ? fopen(machine_path(out->dir, MACHINE_NODE_LIST).text, "re") : NULL;
    if (!f) f = fopen(path, "re");
    if (!f) return -errno;
    int err = -EINVAL;
    if (!fgets(line, sizeof line, f) || strcmp(line, "quorumfs cluster 1\n") != 0) goto out;
    while (fgets(line, sizeof line, f)) {
        uint64_t id;
        char *addr = strchr(line, ' '), full[4096 + sizeof line];
        if (!addr) goto out;
        *addr++ = 0;
        addr[strcspn(addr, "\n")] = 0;
        if (!parse_u64(line, &id)) goto out;
        const char *socket = address_unix_path(addr);
        if (socket && socket[0] != '/')
            snprintf(full, sizeof full, "unix:%s/%s", out->dir, socket);
        else
            snprintf(full, sizeof full, "%s", addr);
        if (add_member(out, id, full)) goto out;
    }
    err = out->n ? 0 : -EINVAL;
out:
    fclose(f);
    return err;
}

int cluster_list(const char *spec, struct cluster *out)
{
    char copy[RAFT_PEERS_MAX * (ADDR_MAX + 8)], *save = NULL;
    if (strlen(spec) >= sizeof copy) return -EINVAL;
    memcpy(copy, spec, strlen(spec) + 1);
    for (char *item = strtok_r(copy, ",", &save); item; item = strtok_r(NULL, ",", &save)) {
        char *eq = strchr(item, '=');
        uint64_t id = out->n + 1;
        out->guessed |= !eq;
        if (eq) {
            *eq = 0;
            if (!parse_u64(item, &id)) return -EINVAL;
            item = eq + 1;
        }
        if (add_member(out, id, item)) return -EINVAL;
    }
    return out->n ? 0 : -EINVAL;
}

/* Replaces `path` with the source of the innermost quorumfs mount that contains it, if there is one. */
static bool find_mount(char *path, size_t size)
{
    struct mount_entry mount;
    if (!mount_table_find(path, &mount)) return false;
    char *source = mount.source, *suffix = (char *)address_path_suffix(source);
    size_t longest = strlen(mount.point);
    if (suffix && (source[0] != '/' || access(source, F_OK) != 0)) *suffix = '\0';
    if (strchr(source, ':') || (source[0] == '/' && access(source, F_OK) == 0)) {
        snprintf(path, size, "%s", source);
        return true;
    }
    /* The directory was moved. The search continues above the mount point. */
    while (longest > 1 && path[longest - 1] != '/') longest--;
    path[longest > 1 ? longest - 1 : longest] = '\0';
    return false;
}

/* The nearest directory upwards from here that `up` made. Its mount lies below it, and is not asked: it may have no quorum. */
static bool find_around(char *dir, size_t size)
{
    if (!getcwd(dir, size)) return false;
    if (find_mount(dir, size)) return true;
    for (;;) {
        char path[4200];
        snprintf(path, sizeof path, "%s/cluster", dir);
        struct stat st;
        if (stat(path, &st) == 0 && S_ISREG(st.st_mode)) return true;
        char *slash = strrchr(dir, '/');
        if (!slash || slash == dir) return false;
        *slash = 0;
    }
}

const char *cluster_variable(void)
{
    const char *spec = getenv("QUORUMFS_CLUSTER");
    return spec && spec[0] ? spec : NULL;
}

static bool is_directory(const char *path)
{
    struct stat st;
    return stat(path, &st) == 0 && S_ISDIR(st.st_mode);
}

/* Copies the part of `spec` before any ":/PATH", and returns true if it is a directory rather than a list of addresses.
 * A list is not looked up as a path inside a mount, which may have no quorum. */
static bool split_spec(const char *spec, char members[PATH_MAX], const char **path)
{
    struct mount_entry mount;
    const char *suffix = address_path_suffix(spec);
    bool may_look = spec[0] == '/' || !getcwd(members, PATH_MAX) || !mount_table_find(members, &mount);
    if (suffix && may_look && is_directory(spec)) suffix = NULL;
    *path = suffix ? suffix + 1 : "";
    snprintf(members, PATH_MAX, "%.*s", (int)(suffix ? (size_t)(suffix - spec) : strlen(spec)), spec);
    return !strchr(members, ':') || ((may_look || members[0] == '.') && is_directory(members));
}

int cluster_read(const char *spec, struct cluster *out)
{
    char members[PATH_MAX];
    const char *path;
    *out = (struct cluster){0};
    int err = split_spec(spec, members, &path) ? cluster_load(members, out) : cluster_list(members, out);
    return err || cluster_path_normalize(path, out->path) ? err : -EINVAL;
}

bool cluster_of_path(const char *path, struct cluster *out)
{
    char source[PATH_MAX];
    const char *spec = cluster_variable();
    if (spec) spec = cluster_spec_expand(spec, source);
    if (!spec) spec = realpath(path ? path : ".", source) && find_mount(source, sizeof source) ? source : NULL;
    if (!spec) return false;
    int err = cluster_read(spec, out);
    if (err) fail(0, "warning: cannot use the cluster '%s': %s", spec, err_text(err));
    return err == 0;
}

static int check_identity(const char *command, const struct cluster *c)
{
    struct identity self;
    int code = strcmp(command, "node") == 0 ? 0 : machine_select_identity(c, strcmp(command, "mount") == 0);
    if (code) return code;
    for (unsigned i = 0; i < c->n; i++)
        if (!address_is_local(c->members[i].addr)) return cli_identity(&self);
    return cli_identity_unused();
}

static int parse_list(const char *command, const char *list, struct cluster *out)
{
    if (cluster_list(list, out))
        return usage_error(command, "'%s' is not a valid list of addresses (HOST:PORT or unix:/PATH, comma-separated)", list);
    for (unsigned i = 0; i < out->n; i++) {
        /* A node may be listed under the address on which it listens. */
        const char *fault = address_fault(out->members[i].addr, strcmp(command, "node") == 0);
        if (fault) return usage_error(command, "the address '%s' is not valid: %s", out->members[i].addr, fault);
    }
    return 0;
}

/* These commands record their cluster as it was typed, so they take no short form. */
static bool records_spec(const char *command) { return strcmp(command, "node") == 0 || strcmp(command, "mount") == 0; }

static int parse_directory(const char *command, const char *dir, struct cluster *out)
{
    const char *hint = records_spec(command) ? "the usual port is " CLUSTER_DEFAULT_PORT : "-C also takes a mount point or a known host";
    int err = cluster_load(dir, out);
    if (err == -ENOENT)
        return usage_error(command, "'%s' is not a directory made by `quorumfs up`, `init` or `join`, nor an address of the form "
                                    "HOST:PORT; %s", dir, hint);
    return err ? usage_error(command, "cannot read the cluster in '%s': %s", dir, err_text(err)) : 0;
}

int cluster_parse_with_path(const char *command, const char *spec, struct cluster *out)
{
    char around[4096], members[PATH_MAX];
    const char *path;
    *out = (struct cluster){0};
    if (!spec) spec = cluster_variable();
    if (spec && !records_spec(command)) spec = cluster_spec_expand(spec, around);
    if (!spec && find_around(around, sizeof around)) spec = around;
    if (!spec && access(MACHINE_SYSTEM_DIR "/cluster", F_OK) == 0) spec = MACHINE_SYSTEM_DIR;
    if (!spec) return usage_error(command, "no cluster was given; use -C HOST:PORT,... or -C DIR, or run the command inside a mount");
    int code = split_spec(spec, members, &path) ? parse_directory(command, members, out) : parse_list(command, members, out);
    if (code) return code;
    if (!cluster_path_normalize(path, out->path))
        return usage_error(command, "the directory '%s' must not contain '..' or a name of more than 255 bytes", path);
    return check_identity(command, out);
}

int cluster_parse(const char *command, const char *spec, struct cluster *out)
{
    int code = cluster_parse_with_path(command, spec, out);
    if (code || !spec || !out->path[0] || !address_path_suffix(spec)) return code;
    return usage_error(command, "this command acts on the whole cluster; omit ':%s' from the address", out->path);
}

/* ---- one client ---- */

void cli_client_open(struct cli_client *c, const struct cluster *cluster, const char *name)
{
    const char *addrs[RAFT_PEERS_MAX];
    for (unsigned i = 0; i < cluster->n; i++) addrs[i] = cluster->members[i].addr;
    *c = (struct cli_client){.loop = io_loop_new()};
    io_trace_fd(&c->trace, STDERR_FILENO, TRACE_ERROR);
    struct kv_client_config config = {
        .addrs = addrs, .naddrs = cluster->n, .name = name, .seed = io_random(), .trace = &c->trace};
    config.compress = lz4_block_compress;
    gethostname(config.host, sizeof config.host - 1);
    c->kv = kv_client_new(io_net(c->loop), io_clock(c->loop), &config);
}

static void closed(void *arg)
{
    struct cli_client *c = arg;
    c->finished = true;
    io_loop_stop(c->loop);
}

void cli_client_close(struct cli_client *c)
{
    c->finished = false;
    struct clock *clock = io_clock(c->loop);
    kv_client_close(c->kv, clock_now(clock) + (kv_client_rejected(c->kv) ? 0 : NS_PER_S), closed, c);
    while (!c->finished) io_loop_run(c->loop);
    kv_client_free(c->kv);
    io_loop_free(c->loop);
}

void cli_print_refusal(const struct cli_client *c)
{
    char text[KV_EXPLANATION_MAX];
    if (kv_client_explain(c->kv, text)[0]) fprintf(stderr, "quorumfs: %s\n", text);
}

static int explain_refusal(void *client, const struct kv_op *op, int status)
{
    const struct cli_client *c = client;
    if (status == -ETIMEDOUT && kv_client_rejected(c->kv)) return kv_client_rejected(c->kv);
    if (status == -EROFS)
        fail(EXIT_FAILED,
             "permission denied: this identity has the role read-only, or the cluster is a standby or demoted");
    bool only_asks = (op->code == KV_VOLUME_LIST && op->flags & KV_VOLUME_OWN) || op->code == KV_VSNAP_FIND ||
                     (op->code == KV_VSNAP_LIST && !op->ino);
    if (status == -EACCES && cli_identity_volume()[0] && !only_asks)
        fail(EXIT_FAILED, "this identity is confined to the volume /%s, which must exist", cli_identity_volume());
    if (status == -ETIMEDOUT && (!c->polling || kv_client_refusal(c->kv)[0])) cli_print_refusal(c);
    return status;
}

static int run_until_done(struct kv_request *request)
{
    while (!request->done) io_loop_run(((struct cli_client *)request->waiter.arg)->loop);
    return request->reply.status;
}

static void wake(void *client) { io_loop_stop(((struct cli_client *)client)->loop); }

struct kv_waiter cli_waiter(struct cli_client *c, uint64_t timeout_ms)
{
    return (struct kv_waiter){c->kv, timeout_ms, c, .wait = run_until_done, .wake = wake, .explain = explain_refusal};
}

int cli_call(struct cli_client *c, const struct kv_op *op, uint64_t timeout_ms, struct kv_reply *reply,
             struct buf *data)
{
    return kv_ask(cli_waiter(c, timeout_ms), op, reply, data);
}

bool status_value(struct slice text, const char *key, char *out, size_t size)
{
    size_t klen = strlen(key);
    const char *p = (const char *)text.p, *end = p + text.n;
    while (p < end) {
        const char *eol = memchr(p, '\n', (size_t)(end - p));
        if (!eol) eol = end;
        if ((size_t)(eol - p) > klen && memcmp(p, key, klen) == 0 && p[klen] == ' ') {
            size_t n = (size_t)(eol - p) - klen - 1;
            if (n >= size) n = size - 1;
            memcpy(out, p + klen + 1, n);
            out[n] = 0;
            return true;
        }
        p = eol + 1;
    }
    return false;
}
