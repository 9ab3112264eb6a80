/* Replies in shared memory: their contents, the limits on memory, older clients, and clients that misbehave. */
#include "helper.h"

#include <fcntl.h>
#include <sys/mman.h>

#include "io/net/ring.h"

enum { TYPE = 70, REPLY = MIB, WAITING_MAX = 128, STEPS = 600 };

struct pair {
    int sockets[2];
    struct io__ring *node, *client;
    uint8_t notices[WAITING_MAX][IO_RING_NOTICE_BYTES];
    struct slice replies[WAITING_MAX];
    unsigned sent, taken;
};

static struct io_loop *loop;
static struct io__rings *rings;
static struct pair pairs[2];
static struct pair *const a = &pairs[0], *const b = &pairs[1];
static uint8_t source[2 * REPLY];
static struct prng rng;
static char byte;
static struct iovec one_byte = {&byte, 1};

static int set_up(void **state)
{
    loop = io_loop_new();
    rings = io__rings_new(io_clock(loop));
    prng_seed(&rng, 1);
    fill(source, sizeof source, 1);
    for (struct pair *p = a; p <= b; p++) {
        *p = (struct pair){0};
        assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM, 0, p->sockets), 0);
        p->node = io__ring_new(rings, p->sockets[0]);
        assert_int_equal(
            io__ring_sendmsg(p->node, p->sockets[0], &(struct msghdr){.msg_iov = &one_byte, .msg_iovlen = 1}), 1);
    }
    return 0;
}

static int tear_down(void **state)
{
    for (struct pair *p = a; p <= b; p++) {
        io__ring_free(p->node);
        io__ring_free(p->client);
        close(p->sockets[0]);
        close(p->sockets[1]);
    }
    assert_true(rings->bytes == 0 && rings->count == 0);
    free(rings);
    io_loop_free(loop);
    return 0;
}

static void accept_ring(struct pair *p)
{
    assert_int_equal(io__ring_readv(&p->client, p->sockets[1], &one_byte, 1), 1);
    assert_non_null(p->client);
}

static bool put(struct pair *p, size_t bytes)
{
    const struct slice reply = p->replies[p->sent % WAITING_MAX] = slice_of(source + prng_below(&rng, REPLY), bytes);
    const struct slice parts[] = {slice_sub(reply, 0, 1), slice_sub(reply, 1, bytes - 1)};
    const bool fits = io__ring_put(p->node, TYPE, parts, 2, p->notices[p->sent % WAITING_MAX]);
    p->sent += fits;
    return fits;
}

static int peek(const struct pair *p, struct frame *out)
{
    *out = (struct frame){.payload = slice_of(p->notices[p->taken % WAITING_MAX], IO_RING_NOTICE_BYTES)};
    return io__ring_get(p->client, out);
}

static void take(struct pair *p)
{
    struct frame frame;
    assert_int_equal(peek(p, &frame), 0);
    assert_true(frame.type == TYPE && slice_eq(frame.payload, p->replies[p->taken++ % WAITING_MAX]));
    io__ring_consume(p->client);
}

static void on_timer(struct timer *timer) { io_loop_stop(loop); }

static void pass_idle_time(void)
{
    struct timer timer = {.fire = on_timer};
    clock_arm(io_clock(loop), &timer, clock_now(io_clock(loop)) + 2 * rings->idle_ns);
    io_loop_run(loop);
}

static void replies_stay_intact_until_they_are_consumed(void **state)
{
    unsigned refused = 0;
    accept_ring(a);
    for (unsigned i = 0; i < STEPS; i++) {
        refused += !put(a, 1 + prng_below(&rng, i < STEPS / 2 ? REPLY : KIB));
        if (prng_chance(&rng, 50)) take(a);
    }
    assert_in_range(refused, STEPS / 4, STEPS / 2);
    io__ring_free(a->node);
    a->node = NULL;
    while (a->taken < a->sent) take(a);
}

static void memory_is_bounded_and_returns_when_idle(void **state)
{
    rings->idle_ns = NS_PER_MS;
    for (struct pair *p = a; p <= b; p++)
        for (accept_ring(p); put(p, REPLY);) continue;
    assert_int_equal(a->sent, IO_RING_BYTES / REPLY);
    assert_int_equal(a->sent + b->sent, IO_RINGS_BYTES / REPLY);
    while (a->taken < a->sent) take(a);
    pass_idle_time();
    assert_int_equal(rings->bytes, b->sent * REPLY);
    assert_true(put(b, REPLY) && put(a, REPLY));
    while (b->taken < b->sent) take(b);
    take(a);
}

static void an_older_client_gets_no_notice(void **state)
{
    assert_int_equal(read(a->sockets[1], &byte, 1), 1);
    assert_false(put(a, REPLY));
}

static void damage_is_detected(void **state)
{
    struct frame frame;
    accept_ring(a);
    assert_true(put(a, REPLY) && peek(a, &frame) == 0);
    *(uint8_t *)memchr(frame.payload.p, 0, REPLY) = 1;
    assert_int_equal(peek(a, &frame), QE_CORRUPT);
    store_u32(a->notices[0] + 1, IO_RING_BYTES - 1);
    assert_int_equal(peek(a, &frame), QE_FRAME);
}

static void a_client_affects_only_its_own_replies(void **state)
{
    _Alignas(struct cmsghdr) char control[CMSG_SPACE(sizeof(int))];
    struct msghdr message = {
        .msg_iov = &one_byte, .msg_iovlen = 1, .msg_control = control, .msg_controllen = sizeof control};
    int file;
    accept_ring(b);
    assert_true(put(b, REPLY));
    assert_int_equal(recvmsg(a->sockets[1], &message, 0), 1);
    memcpy(&file, control + CMSG_LEN(0), sizeof file);
    assert_true(ftruncate(file, 0) < 0 && errno == EPERM);
    assert_true(lseek(file, IO_RING_HEAD, SEEK_DATA) < 0 && errno == ENXIO);
    struct io__ring_head *head = mmap(NULL, IO_RING_HEAD, PROT_READ | PROT_WRITE, MAP_SHARED, file, 0);
    head->mapped = 1;
    for (unsigned i = 0; i < STEPS; i++) {
        head->consumed = a->sent + WAITING_MAX / 4 - (uint32_t)prng_below(&rng, WAITING_MAX);
        put(a, 1 + prng_below(&rng, REPLY));
        assert_true(rings->bytes <= IO_RING_BYTES + REPLY);
    }
    assert_in_range(a->sent, 1, STEPS - 1);
    take(b);
    munmap(head, IO_RING_HEAD);
    close(file);
}

/* Offers memory as a node would, and returns whether the client has mapped it. */
static bool is_mapped(int seals, off_t bytes)
{
    int file = memfd_create("offer", MFD_CLOEXEC | MFD_ALLOW_SEALING);
    assert_true(file >= 0 && ftruncate(file, bytes) == 0 && fcntl(file, F_ADD_SEALS, seals) == 0);
    union {
        struct cmsghdr header;
        char bytes[CMSG_SPACE(sizeof file)];
    } rights = {.bytes = {0}};
    rights.header =
        (struct cmsghdr){.cmsg_len = CMSG_LEN(sizeof file), .cmsg_level = SOL_SOCKET, .cmsg_type = SCM_RIGHTS};
    memcpy(CMSG_DATA(&rights.header), &file, sizeof file);
    const struct msghdr offer = {
        .msg_iov = &one_byte, .msg_iovlen = 1, .msg_control = &rights, .msg_controllen = sizeof rights};
    assert_int_equal(sendmsg(a->sockets[0], &offer, 0), 1);
    io__ring_free(a->client);
    a->client = NULL;
    accept_ring(a);
    uint32_t mapped;
    assert_int_equal(pread(file, &mapped, sizeof mapped, offsetof(struct io__ring_head, mapped)), sizeof mapped);
    close(file);
    return mapped != 0;
}

/* Memory that is too short, or can become so, would end the client with SIGBUS. */
static void only_sealed_memory_of_the_right_size_is_mapped(void **state)
{
    enum { SEALS = F_SEAL_SHRINK | F_SEAL_GROW | F_SEAL_SEAL, BYTES = IO_RING_HEAD + IO_RING_BYTES };
    accept_ring(a);
    assert_true(is_mapped(SEALS, BYTES));
    assert_false(is_mapped(0, BYTES));
    assert_false(is_mapped(SEALS & ~F_SEAL_SHRINK, BYTES));
    assert_false(is_mapped(SEALS & ~F_SEAL_GROW, BYTES));
    assert_false(is_mapped(SEALS & ~F_SEAL_SEAL, BYTES));
    assert_false(is_mapped(SEALS, IO_RING_HEAD));
}

int main(void)
{
#define T(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        T(replies_stay_intact_until_they_are_consumed),
        T(memory_is_bounded_and_returns_when_idle),
        T(an_older_client_gets_no_notice),
        T(only_sealed_memory_of_the_right_size_is_mapped),
        T(damage_is_detected),
        T(a_client_affects_only_its_own_replies),
    };
    alarm(WATCHDOG_S);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
