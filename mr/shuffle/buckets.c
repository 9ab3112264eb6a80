/* buckets.c - see buckets.h. A bucket is a list of chunks, in which each record follows its u32 partition. */
#include "mr/shuffle/buckets.h"

#include <stdlib.h>

#include "mr/shuffle/arena.h"
#include "mr/job/sorted.h"
#include "mr/util.h"

#define BUCKETS      256U
#define SAMPLE_PAIRS 16384U
#define SAMPLE_BYTES (4UL * MIB) /* Larger pairs cost more to copy than to sort. */
#define CHUNK_BYTES  4096U
#define BATCH_PAIRS  32U
#define LINE_BYTES   64U
#define PART_BYTES   sizeof(uint32_t)
#define HEAD_BYTES   (3 * sizeof(uint32_t))

/* A partition and the first 12 bytes of a key, which compare as their pairs do unless they are equal. */
typedef unsigned __int128 rank;

struct chunk {
    struct chunk *next;
    uint8_t *end; /* of its records; the bucket has that of its last chunk */
    uint8_t records[];
};

struct bucket {
    uint8_t *at, *limit;
    struct chunk *first, *last;
    size_t pairs;
};

struct mr_buckets {
    struct arena arena;
    uint64_t pairs;
    bool divides, is_divided;
    size_t next; /* for mr__buckets_next() */
    struct sort_entry *entries;
    size_t entries_cap;
    size_t waiting_bytes;
    uint8_t waiting[CHUNK_BYTES]; /* records that have yet to go to their buckets */
    rank lowest[BUCKETS];         /* of each bucket */
    struct bucket all[BUCKETS];
};

struct mr_buckets *mr__buckets_new(bool divides)
{
    struct mr_buckets *b = xcalloc(1, sizeof *b);
    b->divides = divides;
    return b;
}

void mr__buckets_free(struct mr_buckets *b)
{
    mr__arena_clear(&b->arena);
    free(b->entries);
    free(b);
}

uint64_t mr__buckets_bytes(const struct mr_buckets *b)
{
    return b->arena.bytes - b->arena.left + b->pairs * sizeof *b->entries;
}

static inline rank rank_of(uint32_t part, struct slice key)
{
    uint64_t later = key.n > 8 ? key_prefix(slice_after(key, 8)) : 0;
    return (rank)part << 96 | (rank)key_prefix(key) << 32 | later >> 32;
}

static void add_chunk(struct mr_buckets *b, struct bucket *bucket, size_t needed)
{
    size_t size = (CHUNK_BYTES + needed - 1) / needed * needed;
    struct chunk *chunk = (struct chunk *)arena_take(&b->arena, sizeof *chunk + size);
    *chunk = (struct chunk){0};
    if (bucket->last)
        *bucket->last = (struct chunk){chunk, bucket->at};
    else
        bucket->first = chunk;
    bucket->last = chunk;
    bucket->at = chunk->records;
    bucket->limit = chunk->records + size;
}

static inline uint8_t *extend(struct mr_buckets *b, struct bucket *bucket, size_t bytes)
{
    if (!bucket->at || bytes > (size_t)(bucket->limit - bucket->at)) add_chunk(b, bucket, bytes);
    bucket->at += bytes;
    bucket->pairs++;
    __builtin_prefetch(bucket->at + LINE_BYTES, 1);
    return bucket->at - bytes;
}

static inline struct slice key_at(const uint8_t *record)
{
    return slice_of(record + HEAD_BYTES, load_u32(record + PART_BYTES));
}

static inline size_t bytes_at(const uint8_t *record)
{
    return HEAD_BYTES + key_at(record).n + load_u32(record + HEAD_BYTES - sizeof(uint32_t));
}

/* The searches have no branch, whose outcome would be random, and take each step together, so that none waits. */
static inline void find_buckets(const struct mr_buckets *b, const rank *ranks, size_t count, size_t *found)
{
    for (size_t step = BUCKETS / 2; step; step /= 2)
        for (size_t i = 0; i < count; i++) found[i] += step & -(size_t)(ranks[i] >= b->lowest[found[i] + step]);
}

/* Copies records to their buckets. */
static void scatter(struct mr_buckets *b, const uint8_t *at, const uint8_t *end)
{
    while (at < end) {
        rank ranks[BATCH_PAIRS];
        size_t found[BATCH_PAIRS] = {0}, count = 0;
        for (const uint8_t *next = at; next < end && count < BATCH_PAIRS; next += bytes_at(next))
            ranks[count++] = rank_of(load_u32(next), key_at(next));
        find_buckets(b, ranks, count, found);
        for (size_t i = 0, bytes; i < count; i++, at += bytes) {
            bytes = bytes_at(at);
            memcpy(extend(b, &b->all[found[i]], bytes), at, bytes);
        }
    }
}

static void settle(struct mr_buckets *b)
{
    scatter(b, b->waiting, b->waiting + b->waiting_bytes);
    b->waiting_bytes = 0;
}

/* Returns how many leading bytes all keys of a bucket share, if a shorter key is padded with zeros. */
static size_t shared_bytes(const struct mr_buckets *b, size_t index)
{
    if (!b->is_divided || index + 1 == BUCKETS) return 0;
    rank differing = b->lowest[index] ^ (b->lowest[index + 1] - 1);
    size_t same = sizeof differing;
    for (; differing; differing >>= 8) same--;
    return same > PART_BYTES ? same - PART_BYTES : 0;
}

static struct mr_bucket load(struct mr_buckets *b, size_t index)
{
    const struct bucket *bucket = &b->all[index];
    size_t shared = shared_bytes(b, index), count = 0;
    check(bucket->pairs <= UINT32_MAX);
    if (bucket->pairs > b->entries_cap) {
        free(b->entries);
        b->entries_cap = bucket->pairs;
        b->entries = xmalloc(b->entries_cap * sizeof *b->entries);
    }
    bucket->last->end = bucket->at;
    for (const struct chunk *chunk = bucket->first; chunk; chunk = chunk->next) {
        const struct chunk *ahead = chunk->next ? chunk->next : chunk;
        for (const uint8_t *at = chunk->records; at < chunk->end; count++) {
            struct sort_entry e = {.record = at + PART_BYTES, .part = load_u32(at), .seq = (uint32_t)count};
            struct slice key, value;
            __builtin_prefetch(ahead->records + (size_t)(at - chunk->records) % CHUNK_BYTES);
            sort_record(&e, &key, &value);
            e.prefix = key_prefix(slice_after(key, min_u64(shared, key.n)));
            b->entries[count] = e;
            at = value.p + value.n;
        }
    }
    check(count == bucket->pairs);
    return (struct mr_bucket){b->entries, count, shared};
}

/* Chooses the ranges, and moves the pairs of the first bucket to them. */
static void divide(struct mr_buckets *b)
{
    struct mr_bucket sample = load(b, 0);
    const struct chunk *chunk = b->all[0].first;
    struct arena old = b->arena;
    struct slice key, value;
    mr__sort(sample.entries, sample.count, 0);
    for (size_t i = 1; i < BUCKETS; i++) {
        const struct sort_entry *e = &sample.entries[i * sample.count / BUCKETS];
        sort_record(e, &key, &value);
        b->lowest[i] = rank_of(e->part, key);
    }
    b->arena = (struct arena){0};
    b->all[0] = (struct bucket){0};
    b->is_divided = true;
    for (; chunk; chunk = chunk->next) scatter(b, chunk->records, chunk->end);
    mr__arena_clear(&old);
}

static inline uint8_t *space_for(struct mr_buckets *b, uint32_t part, struct slice key, size_t bytes)
{
    size_t found = 0;
    if (!b->is_divided) return extend(b, b->all, bytes);
    if (bytes > sizeof b->waiting - b->waiting_bytes) settle(b);
    if (bytes <= sizeof b->waiting) return b->waiting + (b->waiting_bytes += bytes) - bytes;
    find_buckets(b, &(rank){rank_of(part, key)}, 1, &found);
    return extend(b, &b->all[found], bytes);
}

void mr__buckets_add(struct mr_buckets *b, uint32_t part, struct slice key, struct slice value)
{
    uint8_t *to = space_for(b, part, key, HEAD_BYTES + key.n + value.n);
    store_u32(to, part);
    record_store(to + PART_BYTES, key, value);
    if (++b->pairs == SAMPLE_PAIRS && b->divides && b->arena.bytes <= SAMPLE_BYTES) divide(b);
}

bool mr__buckets_next(struct mr_buckets *b, struct mr_bucket *out)
{
    settle(b);
    while (b->next < BUCKETS && !b->all[b->next].pairs) b->next++;
    if (b->next == BUCKETS) return false;
    *out = load(b, b->next++);
    return true;
}
