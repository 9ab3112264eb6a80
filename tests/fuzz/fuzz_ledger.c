/* fuzz_ledger.c - a successor reads a ledger that a crashed process may have damaged, or the state of an upgrade.
 *
 * The first byte is even for a crash and odd for an upgrade. Then follow the number of slots in one byte, the
 * numbers of the last change and commit, the request in dispatch, the slots and the saved state. */
#include "io/io.h"
#include "mount/kernel/caching.h"
#include "mount/kernel/mappings.h"
#include "mount/locks.h"
#include "mount/ops/ops.h"
#include "tests/fuzz/fuzz.h"

static struct io_loop *loop;

static void free_loop(void) { io_loop_free(loop); }

/* A successor that has lost its locks sleeps for seconds, which would take most of a run. */
void skip_outwait(const struct mount *m) __asm__("__wrap_mount__lock_lease_outwait");
void skip_outwait(const struct mount *m) {}

static void start(struct mount *m, int ledger_fd)
{
    if (!loop) {
        loop = io_loop_new();
        atexit(free_loop);
    }
    *m = (struct mount){.clock = io_clock(loop), .dead = true};
    m->client = kv_client_new(io_net(loop), m->clock, &(struct kv_client_config){0});
    mount__ledger_open(&m->ledger, ledger_fd);
    mount__requests_init(m);
    mount__root_init(m, &(struct mount_options){0});
    mount__nodes_init(&m->nodes, 0);
    mount__owed_init(m);
    mount__caching_init(m, &(struct mount_options){0});
    m->cache = cache_new(m->clock, m->client, &m->cache_config);
    m->kept = kept_new(m->cache);
    mount__locks_start(m);
}

static void stop(struct mount *m)
{
    kept_stop(m->kept);
    mount__locks_free(m);
    mount__mappings_free(m);
    mount__owed_free(m);
    mount__dirs_free(m);
    mount__handles_free(m);
    kept_free(m->kept);
    cache_free(m->cache);
    omap_free(m->synced);
    mount__nodes_free(&m->nodes);
    mount__ledger_close(&m->ledger);
    kv_client_free(m->client);
}

static void fill(void *to, struct reader *in, size_t size)
{
    struct slice bytes = get_bytes(in, min_u64(size, reader_left(in)));
    if (bytes.n) memcpy(to, bytes.p, bytes.n);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct reader in = reader_of(slice_of(data, size));
    struct mount m;
    struct ledger old;
    const bool upgraded = get_u8(&in) % 2;
    int fd = mount_ledger_create();
    mount__ledger_open(&old, fd);
    size_t slots = get_u8(&in) % old.count;
    old.head->client = (struct kv_published){.session = 1, .next_seq = 1};
    old.head->changed = fuzz_number(&in);
    old.head->committed = fuzz_number(&in);
    fill(old.head->request, &in, sizeof old.head->request);
    fill(old.slots, &in, slots * sizeof *old.slots);
    mount__ledger_close(&old);
    start(&m, fd);
    if (upgraded) {
        mount__state_load(&m, &in);
        mount__held_renew(&m);
    } else {
        mount__take_over(&m);
    }
    stop(&m);
    close(fd);
    return 0;
}

/* The seeds come from a mount with a slot of each kind. */
void fuzz_seeds(void (*emit)(struct slice seed))
{
    enum { SLOTS = 20 };
    struct mount m;
    struct buf seed = {0};
    start(&m, 0);
    uint64_t file = mount__slot_new(&m.ledger, (struct slot){.kind = SLOT_FILE, .target = 5, .change = 2}, NULL);
    const struct kv_held_lock held = {5, file, {.owner = 7, .last = 9, .type = KV_LOCK_SHARED}};
    kv_locks_restore(m.locks.client, &held, mount__held_track(&m, &held));
    mount__node_get(&m, 5)->lookups = 1;
    for (unsigned kind = SLOT_DIRECTORY; kind <= SLOT_CHANGED; kind++)
        mount__slot_new(&m.ledger, (struct slot){.kind = (uint8_t)kind, .target = 6, .change = 2}, NULL);
    mount__slot_new(&m.ledger, (struct slot){.kind = SLOT_MAPPING, .target = 5}, NULL);
    mount__slot_new(&m.ledger, (struct slot){.kind = SLOT_OPENER, .target = file}, NULL);
    mount__slot_new(&m.ledger, (struct slot){.kind = SLOT_PID_FILE, .target = 5}, NULL);
    mount__slot_new(&m.ledger, (struct slot){.kind = SLOT_SYNCED, .target = 5}, NULL);
    mount__slot_new(&m.ledger, (struct slot){.kind = SLOT_WORKER, .target = file}, NULL);
    mount__slot_new(&m.ledger, (struct slot){.kind = SLOT_PID_DRAFT, .target = 6}, NULL);
    for (uint8_t upgraded = 0; upgraded <= 1; upgraded++) {
        for (unsigned committed = 1; committed <= 2; committed++) {
            put_u8(&seed, SLOTS);
            put_fuzz_number(&seed, 2);
            put_fuzz_number(&seed, committed);
            buf_append(&seed, m.ledger.head->request, sizeof m.ledger.head->request);
            buf_append(&seed, m.ledger.slots, SLOTS * sizeof *m.ledger.slots);
            mount__state_save(&m, &seed);
            fuzz_emit_buf(emit, upgraded, &seed);
        }
    }
    buf_free(&seed);
    stop(&m);
}
