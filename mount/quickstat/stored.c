/* stored.c - keeps the last known replies on the local disk.
 *
 * All mounts of one directory of a cluster share the file for the root. Each mount has a second one for its bound
 * directories, which serves its successor after a crash.
 *
 * Each record has a u64 inode (0 for the root), a u8 enum root_query and a value with a u32 length. The value is the
 * encoded reply of a GETATTR, and the reply's data for other queries. The file ends with the hash64() of the
 * records, seeded with MAGIC. */
#include <inttypes.h>
#include <libgen.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/format.h"
#include "mount/quickstat/state.h"
#include "util/file.h"

#define MAGIC          UINT64_C(0x314e574f4e4b4651) /* "QFKNOWN1" */
#define FILE_BYTES_MAX ((size_t)64 * MIB)
#define DELAY_NS       (20 * NS_PER_MS) /* for the other replies of a round */
#define PAUSE_NS       NS_PER_S

enum { ROOT_FILE, BOUND_FILE, FILES };

/* While `busy` is set, the contents belong to a notifier thread. */
struct stored {
    struct buf paths[FILES], contents[FILES];
    struct timer timer;
    uint64_t not_before;
    bool loaded, busy, changed, has_saved, warned;
};

static const char *path_of(const struct stored *s, unsigned file) { return (const char *)s->paths[file].p; }

/* ---- the format ---- */

static void encode_dir(const struct known_dir *known, struct buf *out)
{
    struct buf encoded = {0};
    for (enum root_query i = 0; i < ROOT_QUERIES; i++) {
        if (!(known->has & QUERY_BIT(i))) continue;
        buf_clear(&encoded);
        if (i == ROOT_ATTR) kv_reply_encode(KV_GETATTR, &(struct kv_reply){.attr = known->attr}, &encoded);
        put_u64(out, known->dir);
        put_u8(out, (uint8_t)i);
        put_slice32(out, buf_slice(i == ROOT_ATTR ? &encoded : &known->data[i]));
    }
    buf_free(&encoded);
}

static void encode(struct mount *m)
{
    struct stored *s = m->quickstat->stored;
    for (unsigned i = 0; i < FILES; i++) buf_clear(&s->contents[i]);
    list_for_each(link, &m->quickstat->known)
    {
        const struct known_dir *known = container_of(link, struct known_dir, link);
        encode_dir(known, &s->contents[known->dir ? BOUND_FILE : ROOT_FILE]);
    }
    for (struct buf *b = s->contents; b < s->contents + FILES; b++)
        if (b->n) put_u64(b, hash64(MAGIC, b->p, b->n));
    s->changed = false;
}

/* A reply that has arrived since the mount started is newer. */
static void restore(struct known_dir *known, enum root_query query, struct slice value)
{
    struct kv_reply reply;
    if (known->has & QUERY_BIT(query)) return;
    if (query == ROOT_ATTR && (kv_reply_decode(KV_GETATTR, value, &reply) != 0 || !S_ISDIR(reply.attr.mode))) return;
    if (query == ROOT_ATTR)
        known->attr = reply.attr;
    else
        put_bytes(&known->data[query], value);
    known->has |= QUERY_BIT(query);
    known->stored |= QUERY_BIT(query);
}

/* A damaged file counts as absent. */
static void decode(struct mount *m, struct slice file)
{
    if (file.n <= sizeof(uint64_t)) return;
    struct slice records = slice_sub(file, 0, file.n - sizeof(uint64_t));
    if (load_u64(file.p + records.n) != hash64(MAGIC, records.p, records.n)) return;
    for (struct reader in = reader_of(records); reader_left(&in) && !in.bad;) {
        uint64_t dir = get_u64(&in);
        uint8_t query = get_u8(&in);
        struct slice value = get_slice32(&in);
        if (!in.bad && query < ROOT_QUERIES) restore(quickstat__get_known(m, dir), query, value);
    }
}

/* ---- the disk ---- */

static int read_files(const void *stored)
{
    struct stored *s = (struct stored *)stored;
    for (unsigned i = 0; i < FILES; i++)
        if (file_read(path_of(s, i), FILE_BYTES_MAX, &s->contents[i]) != 0) buf_clear(&s->contents[i]);
    return 0;
}

static int write_files(const void *stored)
{
    const struct stored *s = stored;
    char directory[PATH_MAX];
    snprintf(directory, sizeof directory, "%s", path_of(s, ROOT_FILE));
    int err = file_make_directories(dirname(directory), S_IRWXU, S_IRWXU);
    for (unsigned i = 0; i < FILES && !err; i++)
        if (s->contents[i].n) err = file_replace(path_of(s, i), buf_slice(&s->contents[i]), S_IRUSR | S_IWUSR);
    if (!s->contents[BOUND_FILE].n) unlink(path_of(s, BOUND_FILE));
    return err;
}

static void resume(struct mount *m)
{
    struct stored *s = m->quickstat->stored;
    s->busy = false;
    if (s->changed) clock_arm(m->clock, &s->timer, max_u64(s->not_before, clock_now(m->clock) + DELAY_NS));
}

static void on_read(struct mount *m, const struct notice *notice)
{
    for (unsigned i = 0; i < FILES; i++) decode(m, buf_slice(&m->quickstat->stored->contents[i]));
    resume(m);
}

static void on_written(struct mount *m, const struct notice *notice)
{
    struct stored *s = m->quickstat->stored;
    if (notice->status < 0 && !s->warned)
        trace_warn(m->trace, "mount: cannot write %s (%s), so df fails after a boot without the cluster",
                   path_of(s, ROOT_FILE), err_text(notice->status));
    s->warned = notice->status < 0;
    s->not_before = clock_now(m->clock) + PAUSE_NS;
    resume(m);
}

static void save(struct timer *timer)
{
    struct mount *m = timer->arg;
    struct stored *s = m->quickstat->stored;
    check(!s->busy);
    encode(m);
    s->busy = s->has_saved = true;
    mount__notify(m, &(struct notice){.run = write_files, .arg = s, .done = on_written});
}

void quickstat__load(struct mount *m)
{
    struct stored *s = m->quickstat->stored;
    if (!s || s->loaded) return;
    s->loaded = s->busy = true;
    mount__notify(m, &(struct notice){.run = read_files, .arg = s, .done = on_read});
}

void quickstat__save_soon(struct mount *m)
{
    struct stored *s = m->quickstat->stored;
    if (!s || !s->loaded || s->changed) return;
    s->changed = true;
    if (!s->busy) resume(m);
}

void quickstat__stored_init(struct mount *m, const char *file)
{
    if (!file) return;
    struct stored *s = m->quickstat->stored = xcalloc(1, sizeof *s);
    s->timer = (struct timer){.fire = save, .arg = m};
    buf_printf(&s->paths[ROOT_FILE], "%s", file);
    buf_printf(&s->paths[BOUND_FILE], "%s.%016" PRIx64, file, hash64(0, m->point, strlen(m->point)));
}

/* A write that was still queued for a thread has been discarded. */
void quickstat__stored_free(struct mount *m)
{
    struct stored *s = m->quickstat->stored;
    if (!s) return;
    clock_disarm(m->clock, &s->timer);
    if (s->changed || (s->busy && s->has_saved)) {
        encode(m);
        write_files(s);
    }
    for (unsigned i = 0; i < FILES; i++) {
        buf_free(&s->paths[i]);
        buf_free(&s->contents[i]);
    }
    free(s);
}
