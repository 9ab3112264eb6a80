/* TLS connections: data under backpressure, the limits of the handshake, and peers that stop being acceptable. */
#include "helper.h"

#include <sys/un.h>

#include "io/tls/ca.h"
#include "io/tls/handshake_queue.h"

#define HOUR_S 3600

struct end {
    struct conn *conn;
    bool open, closed, pauses;
    unsigned frames;
    int err;
};

static struct io_loop *loop;
static struct end client, server;
static struct sockaddr_in address;
static char dir[64], addr[64];
static uint8_t pattern[2 * MIB];

/* The sizes fall on both sides of a TLS record and of the buffers in conn.c. */
static struct slice payload_of(unsigned frame)
{
    static const size_t sizes[] = {0, 1, 16363, 16364, 16365, 100, 65536, 7, 300001, 1048576, 32768};
    return slice_of(pattern + frame, sizes[frame % (sizeof sizes / sizeof *sizes)]);
}

static void on_open(struct conn *conn)
{
    ((struct end *)conn->arg)->open = true;
    io_loop_stop(loop);
}

static void on_frame(struct conn *conn, uint8_t type, struct slice payload)
{
    struct end *end = conn->arg;
    assert_true(slice_eq(payload, payload_of(end->frames++)));
    if (end->pauses) conn_pause(conn, true);
    io_loop_stop(loop);
}

static void on_closed(struct conn *conn, int err)
{
    struct end *end = conn->arg;
    end->closed = true;
    end->err = err;
    io_loop_stop(loop);
}

static const struct conn_cb callbacks = {.open = on_open, .frame = on_frame, .closed = on_closed};

static void on_accept(void *arg, struct conn *conn)
{
    server.conn = conn;
    conn->cb = &callbacks;
    conn->arg = &server;
    on_open(conn);
}

/* Both ends use this identity, because they share a loop. */
static void issue(const char *ca, enum role role, int64_t lifetime)
{
    struct buf why = {0};
    struct identity id;
    struct io_cert_request request = {.ca = ca, .name = "test", .out = "id.pem", .role = role, .lifetime = lifetime};
    unlink(request.out);
    assert_int_equal(io_ca_init(ca, HOUR_S, &why), 0);
    assert_int_equal(io_ca_issue(&request, &id, &why), 0);
}

static void listen_as(enum role role, int64_t lifetime)
{
    socklen_t size = sizeof address;
    int reservation = socket(AF_INET, SOCK_STREAM, 0), on = 1;
    address = (struct sockaddr_in){.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    assert_int_equal(setsockopt(reservation, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on), 0);
    assert_int_equal(bind(reservation, (struct sockaddr *)&address, size), 0);
    assert_int_equal(getsockname(reservation, (struct sockaddr *)&address, &size), 0);
    snprintf(addr, sizeof addr, "127.0.0.1:%u", ntohs(address.sin_port));
    assert_int_equal(net_listen(io_net(loop), addr, on_accept, NULL), QE_IDENTITY); /* no fallback to plaintext */
    issue("ca", role, lifetime);
    assert_int_equal(net_listen(io_net(loop), addr, on_accept, NULL), 0);
    close(reservation);
}

static bool connect_client(void)
{
    client = server = (struct end){0};
    client.conn = net_dial(io_net(loop), addr, &callbacks, &client);
    run_until(loop, client.closed || (client.open && server.open));
    return !client.closed;
}

static void stop_loop(void *arg) { io_loop_stop(loop); }

static int connect_raw(void)
{
    int fd = socket(AF_INET, SOCK_STREAM, 0);
    assert_int_equal(connect(fd, (struct sockaddr *)&address, sizeof address), 0);
    return fd;
}

static int listen_raw(char name[32])
{
    struct sockaddr_in at = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t size = sizeof at;
    int listener = socket(AF_INET, SOCK_STREAM, 0);
    assert_int_equal(bind(listener, (struct sockaddr *)&at, size), 0);
    assert_int_equal(listen(listener, 1), 0);
    assert_int_equal(getsockname(listener, (struct sockaddr *)&at, &size), 0);
    snprintf(name, 32, "127.0.0.1:%u", ntohs(at.sin_port));
    return listener;
}

static bool is_closed(int fd)
{
    char bytes[256];
    ssize_t n = recv(fd, bytes, sizeof bytes, MSG_DONTWAIT);
    return n == 0 || (n < 0 && errno != EAGAIN);
}

static void await_close(int fd)
{
    struct io_watch *watch = io_watch_readable(loop, fd, stop_loop, NULL);
    run_until(loop, is_closed(fd));
    io_watch_stop(watch);
    close(fd);
}

static int setup(void **state)
{
    make_dir(dir);
    assert_int_equal(chdir(dir), 0);
    client = server = (struct end){0};
    loop = io_loop_new();
    return 0;
}

static int setup_local(void **state)
{
    setup(state);
    io_tls_prefer_local(loop);
    return 0;
}

static int family_of(const struct end *end)
{
    int family;
    int fd = container_of(end->conn, struct io__conn, base)->fd;
    assert_int_equal(getsockopt(fd, SOL_SOCKET, SO_DOMAIN, &family, &(socklen_t){sizeof family}), 0);
    return family;
}

static int teardown(void **state)
{
    io_loop_free(loop);
    remove_tree(dir);
    return 0;
}

static void frames_survive_backpressure_and_pauses(void **state)
{
    listen_as(ROLE_NODE, HOUR_S);
    assert_true(connect_client());
    assert_string_equal(server.conn->identity.name, "test");
    assert_int_equal(family_of(&server), loop->net.tls.prefers_local ? AF_UNIX : AF_INET);
    unsigned sent = 0;
    for (unsigned mode = 0; mode < 4; mode++) {
        server.pauses = mode & 1;
        server.conn->guest = mode & 2;
        while (conn_queued(client.conn) < sizeof pattern) {
            struct slice all = payload_of(sent++);
            struct slice parts[] = {slice_sub(all, 0, all.n / 3), {0}, slice_sub(all, all.n / 3, all.n - all.n / 3)};
            assert_int_equal(conn_send(client.conn, 1, parts, 3), 0);
        }
        while (server.frames < sent && !server.closed) {
            conn_pause(server.conn, false);
            io_loop_run(loop);
        }
        assert_false(server.closed);
        assert_int_equal(conn_queued(client.conn), 0);
    }
}

static void a_damaged_record_closes_the_connection(void **state)
{
    static const uint8_t record[5 + 32] = {23, 3, 3, 0, 32};
    listen_as(ROLE_NODE, HOUR_S);
    assert_true(connect_client());
    assert_int_equal(write(container_of(client.conn, struct io__conn, base)->fd, record, sizeof record), sizeof record);
    run_until(loop, server.closed);
    assert_int_equal(server.err, QE_TLS);
    assert_int_equal(server.frames, 0);
}

static void handshakes_are_bounded_in_time(void **state)
{
    static const char *const beginnings[] = {"", "\x16\x03\x01\x01", "GET / HTTP/1.0\r\n\r\n", "QFS1"};
    listen_as(ROLE_NODE, HOUR_S);
    loop->net.tls.handshake_ns = 50 * NS_PER_MS;
    for (size_t i = 0; i < sizeof beginnings / sizeof *beginnings; i++) {
        int fd = connect_raw();
        assert_int_equal(write(fd, beginnings[i], strlen(beginnings[i])), strlen(beginnings[i]));
        await_close(fd);
    }
    assert_false(server.open);
    assert_int_equal(loop->net.tls.handshakes->n, 0);
}

static void idle_connections_make_room_for_clients(void **state)
{
    listen_as(ROLE_NODE, HOUR_S);
    loop->net.tls.handshake_ns = HOUR_S * NS_PER_S;
    loop->net.tls.handshakes_max = 2;
    int oldest = connect_raw(), newer = connect_raw();
    assert_true(connect_client());
    assert_int_equal(loop->net.tls.handshakes->n, 1);
    await_close(oldest);
    assert_false(is_closed(newer));
    close(newer);
}

enum { CROWD = 40 };

/* The first of the crowd is a member, and the last has given up. */
static struct {
    int fds[CROWD];
    unsigned answered_in[CROWD]; /* the iteration of the loop, or 0 */
    unsigned iteration, answered;
    bool has_burst;
} crowd;

static int send_first_message(const char *server_name)
{
    const int fd = connect_raw();
    SSL_CTX *context = SSL_CTX_new(TLS_client_method());
    SSL *ssl = SSL_new(context);
    assert_int_equal(fcntl(fd, F_SETFL, O_NONBLOCK), 0);
    assert_true(SSL_set_fd(ssl, fd) && SSL_set_tlsext_host_name(ssl, server_name));
    assert_int_equal(SSL_get_error(ssl, SSL_connect(ssl)), SSL_ERROR_WANT_READ);
    SSL_free(ssl);
    SSL_CTX_free(context);
    return fd;
}

static void count_answers(uv_check_t *check)
{
    const unsigned before = crowd.answered;
    crowd.iteration++;
    for (unsigned i = 0; i < CROWD; i++) {
        if (crowd.answered_in[i] || recv(crowd.fds[i], &(char){0}, 1, MSG_PEEK) != 1) continue;
        crowd.answered_in[i] = crowd.iteration;
        crowd.answered++;
    }
    crowd.has_burst |= crowd.answered - before > 1; /* An assertion would leave the loop in disorder. */
    io_loop_stop(loop);
}

static void a_crowd_takes_turns_behind_the_members(void **state)
{
    static uv_check_t check;
    listen_as(ROLE_NODE, HOUR_S);
    assert_true(connect_client());
    const SSL *member = container_of(server.conn, struct io__conn, base)->tls->ssl;
    const char *name = SSL_get_servername(member, TLSEXT_NAMETYPE_host_name);
    assert_non_null(name);
    for (unsigned i = 0; i < CROWD; i++) crowd.fds[i] = send_first_message(i == 0 ? name : NULL);
    assert_int_equal(shutdown(crowd.fds[CROWD - 1], SHUT_WR), 0);
    assert_true(uv_check_init(&loop->uv, &check) == 0 && uv_check_start(&check, count_answers) == 0);
    run_until(loop, crowd.answered >= CROWD - 1);
    uv_close((uv_handle_t *)&check, NULL);
    assert_false(crowd.has_burst);
    for (unsigned i = 1; i < CROWD - 1; i++) assert_true(crowd.answered_in[0] <= crowd.answered_in[i]);
    assert_int_equal(crowd.answered_in[CROWD - 1], 0);
    for (unsigned i = 0; i < CROWD; i++) close(crowd.fds[i]);
}

static void a_connection_knows_that_it_came_in_a_crowd(void **state)
{
    int others[CROWD];
    listen_as(ROLE_NODE, HOUR_S);
    for (unsigned i = 0; i < CROWD; i++) others[i] = send_first_message(NULL);
    assert_true(connect_client());
    assert_true(conn_crowded(server.conn));
    for (unsigned i = 0; i < CROWD; i++) close(others[i]);
}

static void idle_connections_are_no_crowd(void **state)
{
    int idle[CROWD];
    listen_as(ROLE_NODE, HOUR_S);
    for (unsigned i = 0; i < CROWD; i++) idle[i] = connect_raw();
    assert_true(connect_client());
    assert_false(conn_crowded(server.conn));
    for (unsigned i = 0; i < CROWD; i++) close(idle[i]);
}

/* The peer either resets the connection or closes it in order, in both cases without a reply to the first message. */
static void a_peer_that_dies_in_the_handshake_is_not_blamed_for_tls(void **state)
{
    listen_as(ROLE_NODE, HOUR_S);
    for (int reset = 0; reset < 2; reset++) {
        char name[32];
        int listener = listen_raw(name);
        client = (struct end){0};
        client.conn = net_dial(io_net(loop), name, &callbacks, &client);
        struct io_watch *watch = io_watch_readable(loop, listener, stop_loop, NULL);
        io_loop_run(loop);
        io_watch_stop(watch);
        int fd = accept(listener, NULL, NULL);
        watch = io_watch_readable(loop, fd, stop_loop, NULL);
        io_loop_run(loop);
        io_watch_stop(watch);
        assert_int_equal(reset ? close(fd) : shutdown(fd, SHUT_WR), 0);
        run_until(loop, client.closed);
        assert_int_equal(client.err, -ECONNRESET);
        if (!reset) close(fd);
        close(listener);
    }
}

static void a_server_must_be_a_node(void **state)
{
    listen_as(ROLE_ADMIN, HOUR_S);
    assert_false(connect_client());
    assert_int_equal(client.err, QE_PEER_ROLE);
    io_tls_writers_only(loop);
    assert_true(connect_client());
}

static void expiry_closes_the_connection(void **state)
{
    listen_as(ROLE_NODE, 4);
    assert_true(connect_client());
    run_until(loop, client.closed && server.closed);
    assert_true(client.err == QE_PEER_EXPIRED || server.err == QE_PEER_EXPIRED);
    assert_false(connect_client());
    assert_int_equal(client.err, QE_PEER_EXPIRED);
}

static void a_reload_closes_only_untrusted_connections(void **state)
{
    listen_as(ROLE_NODE, HOUR_S);
    assert_true(connect_client());
    assert_true(io_tls_reload(loop));
    assert_int_equal(conn_send(client.conn, 1, NULL, 0), 0);
    run_until(loop, server.frames);
    issue("other", ROLE_NODE, HOUR_S);
    assert_true(io_tls_reload(loop));
    assert_int_equal(conn_send(client.conn, 1, NULL, 0), -ENOTCONN);
    run_until(loop, client.closed && server.closed);
    assert_int_equal(server.err, QE_PEER_FOREIGN);
    assert_true(connect_client());
}

static void count_key_updates(int sent, int version, int type, const void *message, size_t n, SSL *ssl, void *count)
{
    *(unsigned *)count += sent && type == SSL3_RT_HANDSHAKE && *(const uint8_t *)message == SSL3_MT_KEY_UPDATE;
}

static void watch_key_updates(struct conn *conn, unsigned *count)
{
    SSL *ssl = container_of(conn, struct io__conn, base)->tls->ssl;
    SSL_set_msg_callback(ssl, count_key_updates);
    SSL_set_msg_callback_arg(ssl, count);
}

static void send_frames(struct end *from, const struct end *to, unsigned total)
{
    while (to->frames < total) {
        struct slice payload = payload_of(to->frames);
        unsigned before = to->frames;
        assert_int_equal(conn_send(from->conn, 1, &payload, 1), 0);
        run_until(loop, to->frames > before || to->closed);
        assert_false(to->closed);
    }
}

static void long_connections_update_their_keys(void **state)
{
    static unsigned by_client, by_server;
    listen_as(ROLE_NODE, HOUR_S);
    assert_true(connect_client());
    watch_key_updates(client.conn, &by_client);
    watch_key_updates(server.conn, &by_server);
    loop->net.tls.records_max = 10;
    send_frames(&client, &server, 11); /* more than 90 records */
    assert_in_range(by_client, 9, 12);
    send_frames(&server, &client, 1);
    assert_in_range(by_server, 1, by_client);
    send_frames(&server, &client, 11);
    send_frames(&client, &server, 22);
}

static struct token_grant accepted_grant;

static void on_token(void *arg, struct conn *conn, const struct token_grant *grant)
{
    accepted_grant = *grant;
    conn->cb = &callbacks;
    conn->arg = arg;
    on_open(conn);
}

static void stop_other_loop(struct timer *t) { io_loop_stop(t->arg); }

static void run_briefly(struct io_loop *l)
{
    struct timer stop = {.fire = stop_other_loop, .arg = l};
    clock_arm(io_clock(l), &stop, clock_now(io_clock(l)) + NS_PER_MS);
    io_loop_run(l);
    clock_disarm(io_clock(l), &stop);
}

/* Returns the error of the handshake. */
static int connect_with(const struct token *token)
{
    struct io_loop *joiner = io_loop_new();
    client = (struct end){0};
    io_tls_use_token(joiner, token);
    net_dial(io_net(joiner), addr, &callbacks, &client);
    while (!client.closed && !(client.open && accepted_grant.role)) {
        run_briefly(joiner);
        run_briefly(loop);
    }
    int err = client.err;
    io_loop_free(joiner);
    return err;
}

static void a_token_authenticates_both_sides(void **state)
{
    static struct end holder;
    struct buf why = {0};
    struct token token = {.grant = {.role = ROLE_READ_ONLY, .expires = 1}};
    listen_as(ROLE_NODE, HOUR_S);
    assert_int_equal(connect_with(&token), -ENOKEY);
    struct authority *authority = io_authority_open(loop, "ca", &why);
    authority->listen(authority, on_token, &holder);
    authority->mint(authority, &token);
    struct token stronger = token, longer = token;
    stronger.grant.role = ROLE_NODE;
    longer.grant.expires++;
    assert_int_equal(connect_with(&stronger), -EKEYREJECTED);
    assert_int_equal(connect_with(&longer), -EKEYREJECTED);
    assert_false(holder.open);
    assert_int_equal(connect_with(&token), 0);
    assert_int_equal(accepted_grant.role, ROLE_READ_ONLY);
    assert_false(server.open); /* The user of the port never sees such a connection. */
}

static bool is_serial(const void *revoked, const char *serial) { return strcmp(revoked, serial) == 0; }

static bool is_the_revoked_serial(void *revoked, const struct identity *peer)
{
    return identity_listed(peer, is_serial, revoked);
}

static void renew_identity(struct authority *authority)
{
    struct buf why = {0}, request = {0}, pem = {0};
    struct io_key *key = io_key_new(&request);
    assert_int_equal(authority->renew(authority, server.conn, slice_str("not a request"), &pem), -EINVAL);
    assert_int_equal(authority->renew(authority, server.conn, buf_slice(&request), &pem), 0);
    assert_int_equal(io_identity_install("id.pem", key, buf_slice(&pem), &why), 0);
    assert_true(io_tls_reload(loop));
    io_tls_redial(loop);
    run_until(loop, client.closed && server.closed);
    assert_true(connect_client());
    io_key_free(key);
    buf_free(&request);
    buf_free(&pem);
}

static void a_revocation_covers_all_renewals(void **state)
{
    static struct identity first;
    struct io_validity before, after;
    struct buf why = {0};
    listen_as(ROLE_NODE, HOUR_S / 2);
    assert_true(connect_client());
    first = server.conn->identity;
    assert_true(io_tls_validity(loop, &before));
    for (unsigned i = 0; i < 2; i++) renew_identity(io_authority_open(loop, "ca", &why));
    assert_true(io_tls_validity(loop, &after));
    assert_in_range(after.span, before.span - 1, before.span + 2);
    assert_true(after.starts < before.starts); /* in case the clock is ahead */
    assert_string_not_equal(server.conn->identity.serial, first.serial);
    net_revocations(io_net(loop), is_the_revoked_serial, first.serial);
    assert_int_equal(conn_send(client.conn, 1, NULL, 0), -ENOTCONN);
    run_until(loop, client.closed && server.closed);
    assert_false(connect_client());
    assert_int_equal(client.err, QE_PEER_REVOKED);
}

/* ---- the move to a unix socket ---- */

static struct io_loop *dial_from_other_loop(const char *to)
{
    struct io_loop *other = io_loop_new();
    io_tls_prefer_local(other);
    client = server = (struct end){0};
    client.conn = net_dial(io_net(other), to, &callbacks, &client);
    return other;
}

/* The strangers connect to the dialler's name before the node does, and send a wrong secret. */
static void connect_beside_strangers(unsigned count, int family)
{
    int strangers[32];
    struct sockaddr_un name;
    socklen_t size = sizeof name;
    struct io_loop *other = dial_from_other_loop(addr);
    const struct io__conn *dialler = container_of(client.conn, struct io__conn, base);
    while (!dialler->tls || dialler->tls->local_fd < 0) {
        run_briefly(loop);
        run_briefly(other);
        assert_false(client.closed);
    }
    assert_int_equal(getsockname(dialler->tls->local_fd, (struct sockaddr *)&name, &size), 0);
    for (unsigned i = 0; i < count; i++) {
        strangers[i] = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0);
        if (connect(strangers[i], (struct sockaddr *)&name, size))
            assert_int_equal(errno, EAGAIN);
        else if (i % 2 == 0)
            assert_int_equal(write(strangers[i], pattern, 32), 32);
    }
    while (!client.open || !server.open) {
        run_briefly(loop);
        run_briefly(other);
        assert_false(client.closed);
    }
    assert_int_equal(family_of(&client), family);
    assert_int_equal(family_of(&server), family);
    assert_int_equal(conn_send(client.conn, 1, NULL, 0), 0);
    run_briefly(other);
    run_until(loop, server.frames);
    for (unsigned i = 0; i < count; i++) {
        assert_true(is_closed(strangers[i]));
        close(strangers[i]);
    }
    io_loop_free(other);
    run_until(loop, server.closed);
}

static void strangers_do_not_get_the_local_socket(void **state)
{
    listen_as(ROLE_NODE, HOUR_S);
    connect_beside_strangers(3, AF_UNIX);
    connect_beside_strangers(32, AF_INET); /* They fill the listener's queue. */
}

static bool revokes_all(void *count, const struct identity *peer) { return ++*(unsigned *)count; }

static unsigned refusals;

static void await_refusal(const SSL *ssl, int where, int result)
{
    while (where & SSL_CB_HANDSHAKE_DONE && !refusals) run_briefly(loop);
    if (where & SSL_CB_HANDSHAKE_DONE) run_briefly(loop);
}

/* The node closes the connection before the dialler sends its first step. */
static void a_slow_dialler_learns_why_it_is_refused(void **state)
{
    listen_as(ROLE_NODE, HOUR_S);
    net_revocations(io_net(loop), revokes_all, &refusals);
    struct io_loop *other = dial_from_other_loop(addr);
    const struct io__conn *dialler = container_of(client.conn, struct io__conn, base);
    while (!dialler->tls) run_briefly(other);
    SSL_set_info_callback(dialler->tls->ssl, await_refusal);
    while (!client.closed) {
        run_briefly(loop);
        run_briefly(other);
    }
    assert_int_equal(client.err, QE_CERT_REVOKED);
    io_loop_free(other);
}

static void forward(int from, int to)
{
    char bytes[4096];
    ssize_t n = recv(from, bytes, sizeof bytes, MSG_DONTWAIT);
    if (n > 0) assert_int_equal(write(to, bytes, (size_t)n), n);
}

static void a_connection_through_a_proxy_stays_encrypted(void **state)
{
    char name[32];
    listen_as(ROLE_NODE, HOUR_S);
    int listener = listen_raw(name);
    struct io_loop *other = dial_from_other_loop(name);
    run_briefly(other);
    int near = accept(listener, NULL, NULL), far = connect_raw();
    while (!client.open || !server.open) {
        run_briefly(other);
        forward(near, far);
        run_briefly(loop);
        forward(far, near);
        assert_false(client.closed);
    }
    assert_int_equal(container_of(server.conn, struct io__conn, base)->tls->local_steps, 2);
    assert_int_equal(family_of(&client), AF_INET);
    assert_int_equal(family_of(&server), AF_INET);
    io_loop_free(other);
    close(near);
    close(far);
    close(listener);
}

int main(void)
{
#define TEST(name)  cmocka_unit_test_setup_teardown(name, setup, teardown)
#define LOCAL(name) ((struct CMUnitTest){"locally: " #name, name, setup_local, teardown, NULL})
    const struct CMUnitTest tests[] = {
        TEST(frames_survive_backpressure_and_pauses),
        TEST(a_damaged_record_closes_the_connection),
        TEST(handshakes_are_bounded_in_time),
        TEST(idle_connections_make_room_for_clients),
        TEST(a_crowd_takes_turns_behind_the_members),
        TEST(a_connection_knows_that_it_came_in_a_crowd),
        TEST(idle_connections_are_no_crowd),
        TEST(a_peer_that_dies_in_the_handshake_is_not_blamed_for_tls),
        TEST(a_server_must_be_a_node),
        TEST(expiry_closes_the_connection),
        TEST(a_reload_closes_only_untrusted_connections),
        TEST(long_connections_update_their_keys),
        TEST(a_token_authenticates_both_sides),
        TEST(a_revocation_covers_all_renewals),
        TEST(a_slow_dialler_learns_why_it_is_refused),
        TEST(strangers_do_not_get_the_local_socket),
        TEST(a_connection_through_a_proxy_stays_encrypted),
        LOCAL(frames_survive_backpressure_and_pauses),
        LOCAL(a_server_must_be_a_node),
        LOCAL(expiry_closes_the_connection),
        LOCAL(a_reload_closes_only_untrusted_connections),
        LOCAL(a_revocation_covers_all_renewals),
    };
    alarm(WATCHDOG_S);
    setenv(IO_IDENTITY_ENV, "id.pem", 1);
    fill(pattern, sizeof pattern, 1);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
