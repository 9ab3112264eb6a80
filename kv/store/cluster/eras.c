/* eras.c - see eras.h. */
#include "kv/store/cluster/eras.h"

#include "kv/store/store.h"

#define ERA_NS    (600 * NS_PER_S)
#define OUTAGE_NS (250 * NS_PER_MS)

enum { CURRENT = 0, KEY_MAX = 1 + ORDERED_MAX, FIELDS_MAX = 5 };

static struct slice key_of(uint8_t key[KEY_MAX], uint64_t number)
{
    key[0] = ROW_ERA;
    return slice_of(key, number == CURRENT ? 1 : 1 + store_ordered(key + 1, number));
}

/* The fields of an absent row read as 0. */
static struct reader read_row(const struct kv__store *st, uint64_t number)
{
    uint8_t key[KEY_MAX];
    struct slice row;
    return reader_of(omap_get(st->map, key_of(key, number), &row) ? row : slice_str(""));
}

static uint64_t next_field(struct reader *in)
{
    uint64_t value = 0;
    get_bytes(in, load_ordered(slice_of(in->p, reader_left(in)), &value));
    return value;
}

static uint64_t id_of(const struct kv__era *era)
{
    return era->latest.era ? hash_mix(hash_mix(era->wall) ^ era->cluster_time) : 0;
}

static void write_row(struct kv__store *st, uint64_t number, const uint64_t *fields, size_t count)
{
    uint8_t key[KEY_MAX], row[FIELDS_MAX * ORDERED_MAX];
    size_t length = 0;
    for (size_t i = 0; i < count; i++) length += store_ordered(row + length, fields[i]);
    omap_put(st->map, key_of(key, number), slice_of(row, length));
}

struct kv__era kv__era_current(const struct kv__store *st)
{
    struct reader in = read_row(st, CURRENT);
    struct kv__era era;
    era.latest.era = next_field(&in);
    era.latest.index = next_field(&in);
    era.oldest = next_field(&in);
    era.wall = next_field(&in);
    era.cluster_time = next_field(&in);
    era.latest.id = id_of(&era);
    return era;
}

static void save_current(struct kv__store *st, const struct kv__era *era)
{
    const uint64_t fields[] = {era->latest.era, era->latest.index, era->oldest, era->wall, era->cluster_time};
    write_row(st, CURRENT, fields, FIELDS_MAX);
}

static void begin_next(struct kv__store *st, struct kv__era *era)
{
    uint8_t key[KEY_MAX];
    if (era->latest.era) write_row(st, era->latest.era, (const uint64_t[]){era->latest.id, era->latest.index}, 2);
    if (era->latest.era > KV_ERAS_MAX) omap_del(st->map, key_of(key, era->latest.era - KV_ERAS_MAX));
    era->wall = (uint64_t)st->wall;
    era->cluster_time = st->cluster;
    era->latest.era++;
    era->latest.id = id_of(era);
}

static bool has_ended(const struct kv__store *st, const struct kv__era *era)
{
    uint64_t by_wall = (uint64_t)st->wall - era->wall, by_cluster = st->cluster - era->cluster_time;
    return by_cluster >= ERA_NS || max_u64(by_wall, by_cluster) - min_u64(by_wall, by_cluster) >= OUTAGE_NS;
}

/* Each term begins with an entry that is no command. */
static bool may_have_new_leader(const struct kv__store *st, const struct kv__era *era, uint64_t index)
{
    return st->level >= LEVEL_0_7 && index > era->latest.index + 1;
}

void kv__eras_batch_begins(struct kv__store *st, uint64_t index)
{
    if (st->level < LEVEL_0_6) return;
    struct kv__era era = kv__era_current(st);
    if (!era.latest.era || has_ended(st, &era) || may_have_new_leader(st, &era, index)) begin_next(st, &era);
    era.latest.index = index;
    save_current(st, &era);
}

void kv__eras_forget(struct kv__store *st)
{
    struct kv__era era = kv__era_current(st);
    if (!era.latest.era) return;
    begin_next(st, &era);
    era.oldest = era.latest.era;
    save_current(st, &era);
}

static bool includes(const struct kv__store *st, struct kv_moment moment)
{
    struct kv__era current = kv__era_current(st);
    struct kv_moment last = current.latest;
    if (moment.era != last.era) {
        struct reader in = read_row(st, moment.era);
        last.id = next_field(&in);
        last.index = next_field(&in);
    }
    return moment.era >= current.oldest && moment.id == last.id && moment.index <= last.index;
}

int kv__eras_check(const struct kv__store *st, const struct kv_op *op)
{
    struct kv__session session;
    if (kv__session_load(st->map, op->ino2, &session) && session.high < op->len) return -ESTALE;
    return includes(st, (struct kv_moment){.era = op->ino, .id = op->off2, .index = op->off}) ? 0 : -ESTALE;
}
