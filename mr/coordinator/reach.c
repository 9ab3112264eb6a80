/* reach.c - finds the machines whose workers cannot be reached by those of another machine (state.h).
 *
 * Each worker is probed from another machine when it joins, and again when a reducer cannot fetch from it. If a probe
 * fails although the worker is alive, its machine leaves the job. The machine that reported it stays, so one always
 * remains, and the job finishes even if no two machines can connect.
 *
 * If a firewall blocks both directions, merely repeating that machine's map tasks elsewhere would never end. */

#include "base/scoped.h"
#include "mr/coordinator/state.h"
#include "mr/job/msg.h"
#include "mr/job/warning.h"

#define RECENT_NS (10 * NS_PER_S) /* longer than a probe */
#define BLOCKED   "other hosts cannot connect to this one; open the job's ports (--ports) in its firewall"

static bool is_active(const struct peer *p) { return p->joined && !p->dismissed; }

static bool is_overdue(const struct peer *p) { return now(p->c) > p->heard + 2 * p->c->run->job.beat_ns + NS_PER_S; }

void mr__reach_heard(struct peer *p)
{
    if (p->joined && is_overdue(p)) p->stalled = now(p->c);
    p->heard = now(p->c);
}

/* A frozen worker neither replies to a probe nor completes its own. */
static bool is_responsive(const struct peer *p)
{
    return is_active(p) && !is_overdue(p) && (!p->stalled || now(p->c) > p->stalled + RECENT_NS);
}

void mr__reach_probe(struct peer *from, struct peer *to)
{
    SCOPED_BUF b = {0};
    if (!is_active(from) || !is_active(to) || strcmp(from->host, to->host) == 0) return;
    to->probed = true;
    put_u32(&b, to->id);
    put_slice16(&b, slice_str(to->addr));
    mr__coord_send(from, MR_PROBE, &b);
}

static bool is_barred(const struct coord *c, const char *host)
{
    for (size_t at = 0; at < c->barred.n; at += strlen((const char *)c->barred.p + at) + 1)
        if (strcmp((const char *)c->barred.p + at, host) == 0) return true;
    return false;
}

void mr__reach_joined(struct peer *p)
{
    if (p->c->state != WORKING) return;
    if (is_barred(p->c, p->host)) mr__peer_dismiss(p, BLOCKED);
    list_for_each(it, &p->c->peers)
    {
        struct peer *other = container_of(it, struct peer, link);
        if (!p->probed) mr__reach_probe(other, p);
        if (!other->probed) mr__reach_probe(p, other);
    }
}

void mr__reach_blocked(struct peer *from, uint32_t target, const char *address, const char *error)
{
    struct coord *c = from->c;
    const struct peer *to = mr__coord_find_peer(c, target);
    if (c->state != WORKING || !to || strcmp(from->host, to->host) == 0) return;
    if (!is_responsive(from) || !is_responsive(to)) return;
    mr__warn(&c->run->plan.warnings,
             "host %s: %s cannot connect to its worker at %s: %s; the job continues without this host. Fix the job's "
             "ports with --ports, and open them in every host's firewall",
             to->name, from->name, address, error);
    mr__progress_warnings(&c->run->progress);
    buf_append(&c->barred, to->host, strlen(to->host) + 1);
    if (is_barred(c, c->host)) c->wanted = 0;
    list_for_each(it, &c->peers)
    {
        struct peer *p = container_of(it, struct peer, link);
        if (is_active(p) && is_barred(c, p->host)) mr__peer_dismiss(p, BLOCKED);
    }
}
