/* warn.c - logs why connections fail. Peers retry continually and anybody can connect, so each combination of peer and
 * error is logged once a minute, and the number of combinations is bounded. */
#include "io/net/warn.h"
#include "io/io_priv.h"
#include "base/address.h"

#define REPEAT_NS (60 * NS_PER_S)

static bool (*is_expected_of_dial)(int err);

void io_expect_dial_errors(bool (*is_expected)(int err)) { is_expected_of_dial = is_expected; }

bool io__warn_due(struct io__net *n, struct slice subject, int err)
{
    uint64_t key = hash64((uint64_t)err, subject.p, subject.n), now = clock_now(io_clock(n->loop));
    struct io__warning *unused = NULL;
    for (struct io__warning *w = n->warnings; w < n->warnings + IO_WARNINGS_MAX; w++) {
        if (now >= w->until)
            unused = w;
        else if (w->key == key)
            return false;
    }
    if (unused) *unused = (struct io__warning){.key = key, .until = now + REPEAT_NS};
    return unused != NULL;
}

static bool worth_logging(const struct io__conn *c, int err)
{
    if (!err || err == QE_STOPPED) return false;
    if (c->state == IO_CONN_OPEN) return err == QE_FRAME || err == QE_TLS || identity_error(err);
    if (!c->addr) return err != -ECONNRESET; /* port probes connect and close */
    if (is_expected_of_dial && is_expected_of_dial(err)) return false;
    return !address_unix_path(c->addr) || err == -EACCES;
}

void io__warn_failed(const struct io__conn *c, int err)
{
    if (!worth_logging(c, err)) return;
    const char *peer = c->addr ? c->addr : c->base.peer, *name = conn_caller(&c->base)->name;
    struct slice host =
        c->addr ? slice_str(peer) : address_host_part(peer); /* a client's port changes with every attempt */
    /* Identities that share a host are reported separately. */
    uint64_t who = hash64(hash64(0, name, strlen(name)), host.p, host.n);
    if (!io__warn_due(c->net, slice_of(&who, sizeof who), err)) return;
    trace_warn(c->net->loop->trace, "net: %s %s%s%s: %s", c->addr ? "cannot connect to" : "closed the connection from",
               name, name[0] ? " at " : "", peer, err_text(err));
}
