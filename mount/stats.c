/* stats.c - see stats.h. quorumfs-json(7) describes the JSON fields. */
#include "mount/activity.h"
#include "mount/cache/modes.h"
#include "mount/state.h"
#include "util/json.h"

#include <jansson.h>
#include <linux/fuse.h>
#include <stdlib.h>

#define REPLY_PADDING 4096u

static const char *const operation_names[MOUNT_OPCODES] = {
    [FUSE_LOOKUP] = "lookup",       [FUSE_GETATTR] = "getattr",
    [FUSE_SETATTR] = "setattr",     [FUSE_READLINK] = "readlink",
    [FUSE_SYMLINK] = "symlink",     [FUSE_MKNOD] = "mknod",
    [FUSE_MKDIR] = "mkdir",         [FUSE_UNLINK] = "unlink",
    [FUSE_RMDIR] = "rmdir",         [FUSE_RENAME] = "rename",
    [FUSE_LINK] = "link",           [FUSE_OPEN] = "open",
    [FUSE_READ] = "read",           [FUSE_WRITE] = "write",
    [FUSE_STATFS] = "statfs",       [FUSE_FSYNC] = "fsync",
    [FUSE_SETXATTR] = "setxattr",   [FUSE_GETXATTR] = "getxattr",
    [FUSE_LISTXATTR] = "listxattr", [FUSE_REMOVEXATTR] = "removexattr",
    [FUSE_READDIR] = "readdir",     [FUSE_FSYNCDIR] = "fsyncdir",
    [FUSE_GETLK] = "getlk",         [FUSE_SETLK] = "setlk",
    [FUSE_SETLKW] = "setlkw",       [FUSE_CREATE] = "create",
    [FUSE_IOCTL] = "ioctl",         [FUSE_FALLOCATE] = "fallocate",
    [FUSE_LSEEK] = "lseek",         [FUSE_COPY_FILE_RANGE] = "copy_file_range",
};

void mount__stats_begin(struct request *r)
{
    const struct fuse_in_header *header = r->m->in.mem;
    uint32_t opcode = header->opcode == FUSE_RENAME2 ? FUSE_RENAME : header->opcode;
    if (opcode == FUSE_READDIRPLUS) opcode = FUSE_READDIR;
    if (opcode >= MOUNT_OPCODES || !operation_names[opcode]) return;
    r->timing = (struct request_timing){.operation = &r->m->stats.operations[opcode],
                                        .started = clock_now(r->m->clock),
                                        .node = header->nodeid,
                                        .thread = header->pid,
                                        .uid = header->uid};
    if (r->m->stats.activity) mount__activity_begin(r);
}

void mount__stats_end(const struct request *r)
{
    struct operation_stats *operation = r->timing.operation;
    if (!operation) return;
    uint64_t elapsed = clock_now(r->m->clock) - r->timing.started;
    operation->count++;
    operation->total_ns += elapsed;
    operation->max_ns = max_u64(operation->max_ns, elapsed);
    if (r->m->stats.activity) mount__activity_end(r, r->timing.started + elapsed);
}

static json_t *describe_last_refusal(const struct mount *m, const struct fuse_ctx *caller)
{
    uint64_t last = refusals_last(&m->stats.refusals, caller->uid, caller->pid);
    return last ? json_integer((json_int_t)((clock_now(m->clock) - last) / NS_PER_US)) : json_null();
}

static void set_ratio(json_t *object, const char *key, uint64_t amount, uint64_t per)
{
    json_object_set_new(object, key, json_real(per ? (double)amount / (double)per : 0));
}

static json_t *describe_operations(const struct mount_stats *stats, uint64_t uptime_ms)
{
    json_t *all = json_object();
    for (unsigned opcode = 0; opcode < MOUNT_OPCODES; opcode++) {
        const struct operation_stats *operation = &stats->operations[opcode];
        if (operation->count == 0) continue;
        json_t *one = json_object();
        json_set_number(one, "count", operation->count);
        set_ratio(one, "per_second", operation->count * (NS_PER_S / NS_PER_MS), uptime_ms);
        set_ratio(one, "mean_us", operation->total_ns, operation->count * NS_PER_US);
        json_set_number(one, "max_us", operation->max_ns / NS_PER_US);
        json_set_number(one, "total_us", operation->total_ns / NS_PER_US);
        json_object_set_new(all, operation_names[opcode], one);
    }
    return all;
}

/* The text can quote addresses, which need not be UTF-8. */
static json_t *describe_waiting(const struct mount *m)
{
    char text[KV_EXPLANATION_MAX];
    if (!kv_client_waiting(m->client, text)) return json_null();
    for (char *c = text; *c; c++)
        if (*c < ' ' || *c > '~') *c = '?';
    return json_string(text);
}

static json_t *describe(const struct mount *m, const struct fuse_ctx *caller)
{
    struct cache_stats cache = cache_stats(m->cache);
    struct kv_read_stats reads = kv_client_read_stats(m->client);
    uint64_t uptime_ms = (clock_now(m->clock) - m->stats.started) / NS_PER_MS;
    json_t *root = json_pack("{s:b}", "writeback", m->cache_config.writeback);
    const bool is_synchronous = m->ledger.head->follows_volumes == MOUNT_REMOUNTED_SYNC;
    json_set_number(root, "writeback_volumes", is_synchronous ? 0 : cache_writeback_volumes(m->cache));
    const char *snapshot = m->root.route.snapshot;
    if (snapshot) json_object_set_new(root, "snapshot", json_string(snapshot));
    if (snapshot) json_set_number(root, "snapshot_tag", m->root.ino >> FS_TAG_SHIFT);
    if (mount__reads_use_pages(m))
        json_object_set_new(root, "page_cache_reason", json_string(m->pagecache ? "option" : "kernel"));
    json_set_number(root, "uptime_ms", uptime_ms);
    json_set_number(root, "restarts", m->ledger.head->restarts);
    json_set_number(root, "upgrades", m->ledger.head->upgrades);
    json_set_number(root, "requests", m->stats.requests);
    json_set_number(root, "waiting_requests", m->nactive - 1);
    json_object_set_new(root, "waiting_reason", describe_waiting(m));
    json_set_number(root, "cache_hits", cache.hits);
    json_set_number(root, "cache_misses", cache.misses);
    set_ratio(root, "cache_hit_rate", cache.hits, cache.hits + cache.misses);
    json_set_number(root, "cache_bytes", cache.bytes);
    json_set_number(root, "cache_limit_bytes", cache.limit_bytes);
    json_set_number(root, "read_local_bytes", reads.local_bytes);
    json_set_number(root, "read_follower_bytes", reads.follower_bytes);
    json_set_number(root, "read_leader_bytes", reads.leader_bytes);
    json_set_number(root, "read_fallbacks", reads.fallbacks);
    json_set_number(root, "write_local_bytes", kv_client_stage_stats(m->client).staged_bytes);
    json_set_number(root, "write_fallbacks", kv_client_stage_stats(m->client).fallbacks);
    json_set_number(root, "leases", cache.leases);
    json_set_number(root, "exclusive_leases", cache.exclusive_leases);
    json_set_number(root, "lent_names", m->names.lent);
    json_set_number(root, "name_waits", m->names.holds);
    json_set_number(root, "timer_waits", m->stats.timer_waits + cache.pauses);
    json_set_number(root, "attribute_checks", m->stats.checks);
    json_set_number(root, "failed_attribute_checks", m->stats.failed_checks);
    json_set_number(root, "recalls", cache.recalls);
    json_set_number(root, "conflicts", cache.conflicts);
    json_set_number(root, "local_changes", cache.local_changes);
    json_set_number(root, "synchronous_changes", cache.synchronous_changes);
    json_set_number(root, "uncommitted_bytes", cache.uncommitted_bytes);
    json_set_number(root, "refused_writes", m->stats.refusals.count);
    json_object_set_new(root, "last_refused_write_us", describe_last_refusal(m, caller));
    json_set_number(root, "kept_bytes", kept_bytes(m->kept, 0));
    json_set_number(root, "losses", cache.losses);
    json_set_number(root, "late_changes", cache.late_changes);
    json_set_number(root, "rescued_changes", cache.rescued_changes);
    json_set_number(root, "rescued_files", cache.rescued_files);
    json_object_set_new(root, "inotify", json_boolean(m->replays_changes));
    json_set_number(root, "inotify_events", m->ledger.head->inotify.events);
    json_set_number(root, "inotify_weakened", m->ledger.head->inotify_weakened);
    json_set_number(root, "inotify_missed", m->ledger.head->inotify.missed);
    json_set_number(root, "inotify_gaps", m->ledger.head->inotify.gaps);
    json_object_set_new(root, "operations", describe_operations(&m->stats, uptime_ms));
    return root;
}

void mount__stats_reply(struct request *r)
{
    json_t *root = describe(r->m, fuse_req_ctx(r->req));
    char *text = json_dumps(root, JSON_COMPACT);
    check(text);
    r->timing.operation = NULL;
    /* A caller that asks for the size first needs room for a text that has grown in the meantime. */
    mount__reply_xattr(r, slice_of(text, strlen(text) + (r->size ? 0 : REPLY_PADDING)));
    free(text);
    json_decref(root);
}
