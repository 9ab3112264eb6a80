/* story.c - see story.h. */
#include "tests/sim/laws/story.h"

#include "raft/core/core_priv.h"
#include "raft/log/log_priv.h"
#include "raft/node/node_priv.h"

void story_fail(struct laws *w, const char *function, int line, const char *condition)
{
    laws_say_health(w);
    sim_fail(w->cluster, "%s, line %d: %s", function, line, condition);
}

void story_write(struct laws *w, uint64_t bytes)
{
    for (uint64_t end = w->written + bytes; w->written < end;) {
        int err = laws_write(w, FILE_BYTES);
        if (err) laws_try_without_faulty(w, FILE_BYTES);
        REQUIRE(w, err == 0);
    }
}

void story_delete(struct laws *w, unsigned number)
{
    const struct laws_text name = laws_name_of(number);
    REQUIRE(w, laws_call(w, (struct kv_op){.code = KV_DELETE, .name = slice_str(name.text)}) == 0);
}

static void set_copies(struct laws *w, struct kv_copies settings)
{
    REQUIRE(w, laws_call(w, kv_op_copies_set(&settings, KV_COPIES_SET_ALL)) == 0);
}

void story_set_copies(struct laws *w, uint32_t copies)
{
    set_copies(w, (struct kv_copies){.copies = copies, .min = 1, .out_after_s = 60});
}

void story_require_two_copies(struct laws *w, uint32_t out_after_s)
{
    set_copies(w, (struct kv_copies){.copies = 2, .min = 2, .out_after_s = out_after_s});
}

struct laws *story_begin(uint64_t seed, const char *layout, uint32_t copies, uint64_t bytes)
{
    struct laws *w = laws_new(seed, layout);
    laws_sleep(w, 3000);
    story_set_copies(w, copies);
    story_write(w, bytes);
    laws_sleep(w, LAWS_NOTICE_MS + 2000);
    return w;
}

void story_strike(struct laws *w, unsigned id, enum laws_fault_code fault)
{
    REQUIRE(w, laws_inject_lasting(w, &w->machines[id - 1], fault));
    laws_sleep(w, LAWS_NOTICE_MS + 4000);
}

void story_end(struct laws *w)
{
    laws_check_repair(w);
    laws_try_reads(w);
    laws_free(w);
}

void story_elect(struct laws *w, unsigned id)
{
    node_transfer(w->machines[sim_leader(w->cluster)].server->node, id);
    laws_sleep(w, 3000);
    REQUIRE(w, sim_leader(w->cluster) + 1 == (int)id);
}

void story_cut_link(struct laws *w, unsigned a, unsigned b)
{
    sim_cut(w->cluster->net, a - 1, b - 1, true);
    sim_cut(w->cluster->net, b - 1, a - 1, true);
}

void story_leave_free(struct laws *w, unsigned id, uint64_t bytes)
{
    struct sim_disk *disk = story_machine(w, id)->server->disk;
    uint64_t total, avail;
    REQUIRE(w, disk_space(sim_disk_door(disk), &total, &avail) == 0);
    sim_disk_occupy(disk, total - sim_disk_used(disk) - story_beyond_cushion(w, id, bytes));
}

void story_shrink(struct laws *w, unsigned id, uint64_t free_bytes)
{
    struct sim_disk *disk = story_machine(w, id)->server->disk;
    sim_disk_occupy(disk, 0);
    sim_disk_capacity(disk, sim_disk_used(disk) + story_beyond_cushion(w, id, free_bytes));
    story_machine(w, id)->small = w->may_be_full = true;
}

void story_remove_reserve(struct laws *w, unsigned id)
{
    struct sim_server *s = story_machine(w, id)->server;
    struct log *log = node_log(s->node);
    REQUIRE(w, sim_disk_delete(s->disk, CKPT_TMP) && !log->ckpt);
    sim_disk_delete(s->disk, CKPT_NEXT);
    log->reserve = (struct reserve){0};
    log->cfg.cushion_segments = 0;
}

void story_ignore_full_followers(struct laws *w, unsigned id)
{
    story_machine(w, id)->server->node->core->config.room_step = UINT64_MAX - 1;
}

uint64_t story_beyond_cushion(struct laws *w, unsigned id, uint64_t bytes)
{
    struct node *node = story_machine(w, id)->server->node;
    return bytes - min_u64(bytes, node ? raft__cushion_bytes(node_log(node)) : 0);
}

void story_corrupt(struct laws *w, struct laws_machine *m, const struct laws_file *f)
{
    struct laws_block b;
    REQUIRE(w, laws_locate(m, f, f->range.n / 2, &b) && !b.replayed);
    struct ranges before = sim_stored_ranges(m->server);
    REQUIRE(w, sim_disk_flip(b.disk, b.name, b.number * DISK_BLOCK + DISK_BLOCK / 2, 1));
    sim_record_fault(m->server, before);
    m->had_disk_fault = true;
    w->disturbed_at = laws_now(w);
    laws_census_after_fault(w, m);
}
