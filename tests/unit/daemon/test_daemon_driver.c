/* The volumes of Docker are exclusive unless their options say otherwise. The driver runs on a simulated cluster. */
#include "tests/unit/kv/world.h"

#undef fail /* admin/client/cluster.h has a function of this name. */

#include "admin/client/scope.h"
#include "daemon/volume/driver.h"

static struct world *world;
static uint64_t clients;

/* NOLINTBEGIN(clang-diagnostic-reserved-identifier): the linker requires these names */
void __wrap_io_loop_run(struct io_loop *loop);
void __wrap_io_loop_stop(struct io_loop *loop);
struct clock *__wrap_io_clock(struct io_loop *loop);
void __wrap_cli_client_open(struct cli_client *c, const struct cluster *cluster, const char *name);
void __wrap_cli_client_close(struct cli_client *c);

void __wrap_io_loop_run(struct io_loop *loop) { assert_true(fake_step(&world->f)); }
void __wrap_io_loop_stop(struct io_loop *loop) {}
struct clock *__wrap_io_clock(struct io_loop *loop) { return &world->f.clock; }

/* The client learns the level from its first reply. */
void __wrap_cli_client_open(struct cli_client *c, const struct cluster *cluster, const char *name)
{
    *c = (struct cli_client){.kv = client(world, ++clients, false)};
    assert_int_equal(cli_call(c, &(struct kv_op){.code = KV_STATFS}, 0, NULL, NULL), 0);
}

void __wrap_cli_client_close(struct cli_client *c) { kv_client_free(c->kv); }
/* NOLINTEND(clang-diagnostic-reserved-identifier) */

enum sharing { REFUSED, SHARED, EXCLUSIVE };

/* `exclusive` is the value of that option, or NULL. Returns what the reply says. */
static enum sharing ask(enum driver_verb verb, const char *name, const char *exclusive)
{
    const struct driver driver = {.directory = "/docker", .timeout_ms = 10000, .cluster = "unix:/simulated"};
    enum driver_outcome outcome;
    json_t *request = json_pack("{ss s{ss*}}", "Name", name, "Opts", "exclusive", exclusive);
    json_t *reply = driver_call(&driver, verb, request, &outcome);
    const bool is_exclusive = json_object_get(reply, "Exclusive");
    json_decref(request);
    json_decref(reply);
    fake_run(&world->f, 50 * MS);
    return outcome != DRIVER_DONE ? REFUSED : is_exclusive ? EXCLUSIVE : SHARED;
}

static bool is_stored_as_exclusive(const char *key)
{
    const struct fs *fs = &world->servers[1]->store->fs;
    struct fs_volume volume;
    assert_true(fs_volume_get(fs, fs_volume_at(fs, slice_str(key)), &volume));
    return volume.exclusive;
}

static void a_new_volume_is_exclusive_unless_asked(void **state)
{
    world = world_new(1);
    assert_int_equal(ask(DRIVER_CREATE, "db", NULL), EXCLUSIVE);
    assert_int_equal(ask(DRIVER_CREATE, "media", "false"), SHARED);
    assert_true(is_stored_as_exclusive("docker/db"));
    assert_false(is_stored_as_exclusive("docker/media"));
    assert_int_equal(ask(DRIVER_GET, "db", NULL), EXCLUSIVE);
    assert_int_equal(ask(DRIVER_GET, "media", NULL), SHARED);

    /* Another host creates them again. */
    assert_int_equal(ask(DRIVER_CREATE, "media", NULL), SHARED);
    assert_int_equal(ask(DRIVER_CREATE, "media", "true"), REFUSED);
    assert_int_equal(ask(DRIVER_CREATE, "db", "false"), REFUSED);
    assert_true(is_stored_as_exclusive("docker/db"));
    assert_false(is_stored_as_exclusive("docker/media"));
    world_free(world);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_new_volume_is_exclusive_unless_asked),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
