/* survivors.c - see survivors.h. */
#include "tests/sim/laws/survivors.h"

#include <stdlib.h>

#define PATIENCE_NS (120 * NS_PER_S)

static const struct laws_directory *directory_of(const struct survivor *s)
{
    const struct laws_survivors *run = s->all->loop;
    return &run->directories[s - s->all->v];
}

static struct sim_world *world_of(const struct survivor *s) { return ((struct laws_survivors *)s->all->loop)->world; }

static int find_meta(const char *dir) { return 0; }

static int open_disk(struct survivor *s, struct buf *why)
{
    const struct laws_directory *d = directory_of(s);
    if (!sim_alive(world_of(s), d->process)) sim_start(world_of(s), d->process);
    s->disk = sim_disk_door(d->disk);
    s->clock = sim_clock(world_of(s), d->process);
    s->config.segment_bytes = d->owner->cluster->opt.node.log.segment_bytes;
    s->config.tight_bytes = d->owner->cluster->opt.node.log.tight_bytes;
    s->config.trace = NULL;
    return 0;
}

static void open_store(void *survivor, const char *path)
{
    struct survivor *s = survivor;
    struct sim_stores *stores = directory_of(s)->stores;
    unsigned i = 0;
    while (strcmp(sim_store_path(i), path) != 0) i++;
    s->config.stores.dirs[s->config.stores.n++] = (struct log_store_dir){sim_store_path(i), &stores->places[i].door};
}

static void open_stores(struct survivor *s)
{
    s->config.stores.inspect = true;
    log_store_paths(s->disk, open_store, s);
}

static void close_survivor(struct survivor *s)
{
    const struct laws_directory *d = directory_of(s);
    sim_kill(world_of(s), d->process);
    sim_disk_kill(d->disk);
    sim_stores_end(d->stores, false);
    if (s->log) log_close(s->log);
}

static void take_step(void *arg)
{
    const struct laws_survivors *run = arg;
    if (!sim_step(run->world) || sim_now(run->world) > run->deadline) sim_fail(NULL, "`recover` hangs");
}

static void wake(void *arg) {}

struct laws_survivors *laws_survivors_begin(struct sim_world *world)
{
    static const struct survivor_host host = {find_meta, open_disk, open_stores, close_survivor, take_step, wake, NULL};
    struct laws_survivors *run = xcalloc(1, sizeof *run);
    run->command.yes = true;
    run->command.all.host = &host;
    run->command.all.loop = run;
    run->world = world;
    run->deadline = sim_now(world) + PATIENCE_NS;
    run->terminal = stdout;
    stdout = open_memstream(&run->output, &run->output_bytes);
    check(stdout);
    return run;
}

struct survivor *laws_survivors_add(struct laws_survivors *run, struct laws_directory directory)
{
    struct survivors *all = &run->command.all;
    run->directories[all->n] = directory;
    check(survivors_add(all, directory.owner->addr, false) == EXIT_OK);
    return &all->v[all->n - 1];
}

void laws_survivors_end(struct laws_survivors *run, bool shows_output)
{
    survivors_close(&run->command.all);
    fclose(stdout);
    stdout = run->terminal;
    for (char *rest = run->output, *line; shows_output && (line = strsep(&rest, "\n"));)
        if (line[0]) sim_say(NULL, "laws: > %s", line);
    free(run->output);
    free(run);
}
