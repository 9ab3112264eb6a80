/* draw.c - the random operations of the actors. */
#include "sim/mounts/world.h"

#include <fcntl.h>
#include <linux/posix_acl.h>
#include <linux/posix_acl_xattr.h>
#include <sys/stat.h>

#include "fs/keys/entry.h"
#include "kv/proto/entry_sessions.h"
#include "sim/codec.h"

#define SMALL_BYTES  400u
#define LARGE_BYTES  12000u
#define FAR_OFFSET   300000u
#define VOLUME_BYTES (1024 * (uint64_t)MIB) /* A nearly full volume would allow no write-back. */

static uint64_t below(struct actor *a, uint64_t n) { return prng_below(&a->world->rng, n); }
static bool chance(struct actor *a, uint32_t percent) { return prng_chance(&a->world->rng, percent); }

static const char names[] = "abcdefgh";

static struct slice some_name(struct actor *a) { return slice_of(&names[below(a, a->world->names)], 1); }

static uint64_t some_of(struct actor *a, const uint64_t *known)
{
    uint64_t ino = known[below(a, a->world->known)];
    const uint64_t outside = sim__border_outside(a->world->border);
    if (outside && known == a->dirs && chance(a, 15)) return outside;
    return ino && chance(a, 90) ? ino : a->top;
}

static struct slice some_data(struct actor *a)
{
    struct buf *data = &a->world->data;
    const bool mixes = sim_compresses(a->world->cluster->opt.seed);
    size_t n = 1 + below(a, chance(a, mixes ? 30 : 5) ? LARGE_BYTES : SMALL_BYTES);
    buf_clear(data);
    while (data->n < n) put_u64(data, prng_u64(&a->world->rng));
    if (mixes) sim_mix_data(data->p, n);
    return slice_of(data->p, n);
}

static uint64_t some_offset(struct actor *a) { return below(a, chance(a, 2) ? FAR_OFFSET : SMALL_BYTES); }

static struct slice some_key(struct actor *a)
{
    struct buf *keys = &a->world->key;
    size_t start = keys->n;
    put_bytes(keys, slice_str(TOP_NAME));
    for (uint64_t depth = 1 + below(a, 3); depth > 0; depth--) {
        put_u8(keys, '/');
        put_bytes(keys, some_name(a));
    }
    return slice_of(keys->p + start, keys->n - start);
}

static struct slice some_transaction(struct actor *a, struct slice value)
{
    struct kv_txn txn = {.nconds = 1, .nsteps = {2, 2}};
    txn.conds[0] = (struct kv_cond){.kind = KV_IF_PRESENT, .key = some_key(a)};
    for (unsigned branch = 0; branch < 2; branch++) {
        txn.steps[branch][branch] = (struct kv_step){.code = KV_DELETE, .key = some_key(a)};
        txn.steps[branch][!branch] = (struct kv_step){.code = KV_PUT, .key = some_key(a), .value = value};
    }
    buf_clear(&a->world->txn);
    check(kv_txn_encode(&txn, &a->world->txn) == 0);
    return buf_slice(&a->world->txn);
}

static struct kv_op key_op(struct actor *a)
{
    static const enum kv_code codes[] = {KV_GET, KV_GET, KV_LIST, KV_PUT, KV_APPEND, KV_DELETE, KV_CAS, KV_TXN};
    buf_clear(&a->world->key);
    buf_reserve(&a->world->key, KIB);
    struct kv_op op = {.code = codes[below(a, sizeof codes / sizeof *codes)]};
    op.name = some_key(a);
    if (op.code != KV_LIST) op.data = some_data(a);
    if (op.code == KV_LIST) op.name.n -= below(a, 3);
    if (op.code == KV_CAS) op.flags = chance(a, 50);
    if (op.code == KV_PUT && op.data.n % 4 == 3) op.code = KV_SET;
    if (op.code == KV_PUT && op.data.n % 2) op.code = KV_REPLACE;
    if (op.code == KV_TXN) op.data = some_transaction(a, op.data);
    return op;
}

/* Sessions with higher numbers are used more rarely, so that some expire. */
static struct kv_uuid some_session(struct actor *a)
{
    return (struct kv_uuid){{(uint8_t)(1 + below(a, 1 + below(a, 8)))}};
}

static struct kv_op session_op(struct actor *a)
{
    static const enum kv_sessions_action actions[] = {KV_SESSIONS_CREATE, KV_SESSIONS_CREATE, KV_SESSIONS_INFO,
                                                      KV_SESSIONS_LIST,   KV_SESSIONS_EXPIRE, KV_SESSIONS_EXPIRE};
    enum kv_sessions_action action = actions[below(a, sizeof actions / sizeof *actions)];
    struct kv_entry_session session = {.id = some_session(a), .ttl_ns = KV_ENTRY_TTL_MIN_NS};
    struct kv_op op;
    session.deletes = chance(a, 50);
    session.lock_delay_ns = below(a, 2) * NS_PER_S;
    if (session.id.bytes[0] <= 2 && chance(a, 40)) action = chance(a, 50) ? KV_SESSIONS_RENEW : KV_SESSIONS_DESTROY;
    check(kv_op_entry_session(slice_str(TOP_NAME), action, &session, &a->world->txn, &op) == 0);
    return op;
}

static struct kv_entry_step some_step(struct actor *a, struct slice value)
{
    struct kv_entry_step step = {.verb = (enum kv_verb)(1 + below(a, KV_VERB_DELETE_TREE)), .value = value};
    if (chance(a, 30)) step.verb = chance(a, 50) ? KV_VERB_SET : KV_VERB_LOCK;
    step.key = some_key(a);
    step.key = slice_sub(step.key, sizeof TOP_NAME, step.key.n - sizeof TOP_NAME);
    if (step.key.n > 1 && chance(a, 20)) step.key.n--;
    if (chance(a, 20)) step = (struct kv_entry_step){.verb = KV_VERB_GET_TREE, .key = {step.key.p, below(a, 2)}};
    step.flags = below(a, 2);
    step.session = some_session(a);
    return step;
}

static struct kv_op entry_op(struct actor *a)
{
    struct kv_entry_step steps[3];
    struct kv_op op;
    if (chance(a, 25)) return session_op(a);
    unsigned count = chance(a, 70) ? 1 : 1 + (unsigned)below(a, sizeof steps / sizeof *steps);
    struct slice value = chance(a, 30) ? slice_str("same") : some_data(a);
    buf_clear(&a->world->key);
    buf_reserve(&a->world->key, KIB);
    for (unsigned i = 0; i < count; i++) steps[i] = some_step(a, value);
    check(kv_op_entries(slice_str(TOP_NAME), steps, count, 0, &a->world->txn, &op) == 0);
    return op;
}

/* Lets a mount touch the files and the attribute that entries use. */
static struct kv_op aim_at_entries(struct actor *a, struct kv_op op)
{
    static const uint8_t labels[] = {1, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 1};
    if (a->world->top != TOP_ENTRIES) return op;
    if (op.code == KV_SETXATTR || op.code == KV_REMOVEXATTR) op.name = slice_str(FS_ENTRY_XATTR);
    if (op.code == KV_SETXATTR) op.data = slice_of(labels + below(a, 2), sizeof labels - 1);
    bool has_name = op.code == KV_LOOKUP || op.code == KV_CREATE || op.code == KV_UNLINK || op.code == KV_RENAME;
    if (has_name && chance(a, 10)) op.name = slice_str(chance(a, 70) ? FS_ENTRY_VALUE : FS_ENTRY_FOLDER);
    return op;
}

static struct kv_op name_op(struct actor *a, bool change)
{
    static const enum kv_code queries[] = {KV_LOOKUP, KV_LOOKUP, KV_LOOKUP, KV_LOOKUP, KV_READDIR, KV_GETATTR};
    static const enum kv_code changes[] = {KV_CREATE, KV_CREATE, KV_MKNOD, KV_UNLINK, KV_RMDIR, KV_RENAME, KV_LINK};
    struct kv_op op = {.len = MIB};
    op.code = change ? changes[below(a, sizeof changes / sizeof *changes)]
                     : queries[below(a, sizeof queries / sizeof *queries)];
    op.ino = some_of(a, op.code == KV_LINK ? a->files : a->dirs);
    if (op.code != KV_READDIR || (sim__is_tiny(a->world) && chance(a, 50))) op.name = some_name(a);
    if (op.code == KV_RENAME || op.code == KV_LINK) op.ino2 = some_of(a, a->dirs);
    if (op.code == KV_RENAME || op.code == KV_MKNOD) op.name2 = some_name(a);
    if (op.code == KV_RENAME && chance(a, 20)) op.flags = FS_RENAME_EXCHANGE;
    if (op.code == KV_CREATE) op.flags = chance(a, 50) ? KV_EXCLUSIVE : 0;
    if (op.code == KV_MKNOD) op.mode = chance(a, 80) ? S_IFDIR : S_IFLNK;
    if ((op.code == KV_LOOKUP || op.code == KV_GETATTR) && a->world->nevents % 4) op.flags = CACHE_WALK;
    return op;
}

static struct kv_op file_query(struct actor *a)
{
    static const enum kv_code codes[] = {KV_READ,    KV_READ,     KV_READ,      KV_GETATTR,
                                         KV_GETATTR, KV_GETXATTR, KV_LISTXATTR, KV_READLINK};
    struct kv_op op = {.code = codes[below(a, sizeof codes / sizeof *codes)]};
    op.ino = some_of(a, a->files);
    op.name = some_name(a);
    op.off = chance(a, 50) ? 0 : some_offset(a);
    op.len = below(a, LARGE_BYTES);
    return op;
}

static struct kv_op file_change(struct actor *a)
{
    static const enum kv_code common[] = {KV_WRITE, KV_WRITE, KV_WRITE, KV_SETATTR};
    static const enum kv_code rare[] = {KV_SETXATTR, KV_REMOVEXATTR, KV_COPY_RANGE, KV_FALLOCATE};
    const enum kv_code *codes = chance(a, 75) ? common : rare;
    struct kv_op op = {.code = codes[below(a, sizeof common / sizeof *common)]};
    op.ino = some_of(a, a->files);
    op.ino2 = some_of(a, a->files);
    op.name = some_name(a);
    op.off = some_offset(a);
    op.off2 = some_offset(a);
    op.len = some_offset(a);
    op.mode = (uint32_t)below(a, ACCESSPERMS);
    if (op.code == KV_WRITE || op.code == KV_SETXATTR) op.data = some_data(a);
    if (op.code == KV_WRITE) op.flags = chance(a, 40) ? KV_AT_END : 0;
    if (op.code == KV_SETATTR) op.flags = chance(a, 60) ? FS_SET_SIZE : FS_SET_MODE;
    if (op.code == KV_FALLOCATE) op.flags = FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE;
    return op;
}

/* Leases on the files of the swarm's workload make its pipelined changes wait for recalls. */
static struct kv_op foreign_op(struct actor *a)
{
    return (struct kv_op){
        .code = KV_READDIR, .ino = a->foreign && chance(a, 70) ? a->foreign : FS_ROOT_INO, .len = MIB};
}

/* Lists a directory, and then looks up each name or resumes the listing at it. */
static struct kv_op scan_op(struct actor *a)
{
    if (!a->scanned) {
        a->scanned = chance(a, 50) ? a->top : some_of(a, a->dirs);
        a->scan_step = 0;
        return (struct kv_op){.code = KV_READDIR, .ino = a->scanned, .len = MIB};
    }
    struct kv_op op = {.code = chance(a, 70) ? KV_LOOKUP : KV_READDIR, .ino = a->scanned, .len = MIB};
    op.name = slice_of(&names[a->scan_step++], 1);
    if (a->scan_step == a->world->names) a->scanned = 0;
    return op;
}

static struct slice some_acl(struct actor *a)
{
    static const uint16_t tags[] = {ACL_USER_OBJ, ACL_USER, ACL_GROUP_OBJ, ACL_MASK, ACL_OTHER};
    struct buf *acl = &a->world->data;
    buf_clear(acl);
    put_u32(acl, POSIX_ACL_XATTR_VERSION);
    for (size_t i = 0; i < sizeof tags / sizeof *tags; i++) {
        put_u16(acl, tags[i]);
        put_u16(acl, (uint16_t)below(a, S_IRWXO + 1));
        put_u32(acl, tags[i] == ACL_USER ? 1 : (uint32_t)ACL_UNDEFINED_ID);
    }
    return buf_slice(acl);
}

/* For the client without a cache, these are also the steps in which a rollback or an import restores a directory. */
static struct kv_op rights_change(struct actor *a)
{
    static const uint32_t fields[] = {FS_SET_MODE, FS_SET_UID, FS_SET_GID, FS_SET_MTIME};
    struct kv_op op = {.code = KV_SETATTR, .ino = some_of(a, a->dirs)};
    if (chance(a, 60)) {
        op.flags = fields[below(a, sizeof fields / sizeof *fields)];
        op.mode = op.uid = op.gid = (uint32_t)below(a, ACCESSPERMS);
        return op;
    }
    op.code = chance(a, 70) ? KV_SETXATTR : KV_REMOVEXATTR;
    op.name = slice_str(FS_XATTR_ACL_ACCESS);
    if (op.code == KV_SETXATTR) op.data = some_acl(a);
    return op;
}

/* The kernel sends these three requests for each directory on a path. */
static struct kv_op walk_op(struct actor *a)
{
    const uint64_t dir = some_of(a, a->dirs);
    if (chance(a, 40)) return (struct kv_op){.code = KV_GETATTR, .ino = dir, .flags = CACHE_WALK};
    if (chance(a, 30)) return (struct kv_op){.code = KV_GETXATTR, .ino = dir, .name = slice_str(FS_XATTR_ACL_ACCESS)};
    return (struct kv_op){.code = KV_LOOKUP, .ino = dir, .name = some_name(a), .flags = CACHE_WALK};
}

/* A rollback or an import removes or replaces the file that it has just examined. */
static struct kv_op displace_op(struct actor *a)
{
    struct kv_op op = a->next;
    a->next.ino = 0;
    op.ino2 = chance(a, 50) ? some_of(a, a->files) : 0;
    op.name2 = slice_str("temporary");
    return op;
}

/* An actor keeps no file open, and a freed one has no side. The volume's root therefore stands for those inside. */
static struct kv_op sync_op(struct actor *a)
{
    if (!a->world->border || chance(a, 40)) return (struct kv_op){0};
    const struct kv_op op = {.ino = some_of(a, a->files)};
    return sim__border_spares(a->world->border, &op) ? op : (struct kv_op){.ino = a->top};
}

struct kv_op sim__draw_op(struct actor *a)
{
    bool change = chance(a, a->change_percent);
    if (!a->top && a->world->top != TOP_DIRECTORY) {
        const struct fs_volume settings = {.limit.bytes = VOLUME_BYTES};
        /* Real mounts create no volumes, so the cache would keep the absence of one that its own session creates. */
        if (chance(a, 50) || !a->world->volume_exists)
            return kv_op_volume_create(FS_ROOT_INO, slice_str(TOP_NAME), &settings, 0, 0);
        return (struct kv_op){.code = KV_LOOKUP, .ino = FS_ROOT_INO, .name = slice_str(TOP_NAME)};
    }
    if (!a->top) {
        return (struct kv_op){.code = chance(a, 50) ? KV_MKNOD : KV_LOOKUP,
                              .ino = FS_ROOT_INO,
                              .name = slice_str(TOP_NAME),
                              .mode = S_IFDIR};
    }
    if (a->world->border && !sim__border_outside(a->world->border)) {
        return (struct kv_op){.code = chance(a, 50) ? KV_MKNOD : KV_LOOKUP,
                              .ino = FS_ROOT_INO,
                              .name = slice_str(OUTSIDE_NAME),
                              .mode = S_IFDIR};
    }
    if (a->next.ino && a->next.code == KV_DISPLACE) return displace_op(a);
    if (a->config.bytes == 0 && a->world->top == TOP_ENTRIES && chance(a, 85)) return entry_op(a);
    if (a->config.bytes == 0 && chance(a, 70)) return key_op(a);
    if (sim__is_walked(a->world) && chance(a, 85))
        return !change ? walk_op(a) : chance(a, 8) ? rights_change(a) : name_op(a, true);
    struct kv_op write = a->next;
    a->next.ino = 0;
    if (write.ino && change) {
        write.data = some_data(a);
        return write;
    }
    if ((sim__is_tiny(a->world) || sim__is_watcher(a)) && chance(a, a->scanned ? 80 : 6)) return scan_op(a);
    if (chance(a, 2)) return sync_op(a);
    if (chance(a, 4)) return foreign_op(a);
    if (chance(a, 50)) return aim_at_entries(a, name_op(a, change));
    return change ? aim_at_entries(a, file_change(a)) : file_query(a);
}

static void learn_foreign(struct actor *a, struct slice listing)
{
    struct reader in = reader_of(listing);
    struct slice name;
    struct fs_attr attr;
    for (uint64_t n = 1; kv_dirent_next(&in, &name, &attr); n++)
        if (below(a, n) == 0) a->foreign = attr.ino;
}

void sim__learn(struct actor *a, const struct kv_op *op, const struct kv_reply *reply)
{
    if (op->code == KV_VOLUME_CREATE && (reply->status == 0 || reply->status == -EEXIST))
        a->world->volume_exists = true;
    if (reply->status < 0) return;
    a->world->sums->displacements += op->code == KV_DISPLACE;
    bool finds_file = (op->code == KV_LOOKUP || op->code == KV_CREATE) && S_ISREG(reply->attr.mode);
    if (finds_file && !a->config.bytes && sim__is_walked(a->world))
        a->next = (struct kv_op){
            .code = KV_DISPLACE, .ino = op->ino, .name = op->name, .off = reply->attr.ino, .off2 = reply->attr.version};
    uint64_t skipped = op->data.n % 4 == 3 ? 5 : 0; /* leaves a tiny hole, or old data */
    if (op->code == KV_WRITE)
        a->next =
            (struct kv_op){.code = KV_WRITE, .ino = op->ino, .off = op->off + op->data.n + skipped, .flags = op->flags};
    if (op->code == KV_READDIR && (op->ino == FS_ROOT_INO || op->ino == a->foreign)) learn_foreign(a, reply->data);
    if (op->code != KV_LOOKUP && op->code != KV_CREATE && op->code != KV_MKNOD) return;
    if (op->ino == FS_ROOT_INO && slice_eq(op->name, slice_str(TOP_NAME))) a->top = reply->attr.ino;
    uint64_t *known = S_ISDIR(reply->attr.mode) ? a->dirs : a->files;
    known[below(a, a->world->known)] = reply->attr.ino;
}
