/* handshake_queue.c - see handshake_queue.h. */
#include "io/tls/handshake_queue.h"

#include "io/tls/tls.h"

#define CROWD       16u                       /* handshakes that wait for their first step */
#define MEMBER_NAME "member.quorumfs.invalid" /* the server name in a node's first message */
#define NAME_WITHIN 512                       /* bytes of that message */

void io__handshake_announce(const struct io__conn *c)
{
    const struct io__identity *identity = c->net->tls.identity;
    if (identity && identity->self.role == ROLE_NODE) check(SSL_set_tlsext_host_name(c->tls->ssl, MEMBER_NAME));
}

static bool is_announced(const struct io__conn *c)
{
    char head[NAME_WITHIN];
    const ssize_t n = recv(c->fd, head, sizeof head, MSG_PEEK);
    return n > 0 && memmem(head, (size_t)n, MEMBER_NAME, strlen(MEMBER_NAME));
}

/* Idle connections do not count, because they cost no time. */
static bool is_crowded(const struct io__handshake_queue *q)
{
    unsigned waiting = 0;
    for (const struct list *link = q->fresh.next; link != &q->fresh; link = link->next)
        if (++waiting == CROWD) return true;
    return false;
}

bool io__handshake_run(struct io__net *n)
{
    struct io__handshake_queue *q = n->tls.handshakes;
    if (!q) return false;
    struct list *next = list_pop_front(list_empty(&q->urgent) ? &q->fresh : &q->urgent);
    if (!next) return false;
    struct io__conn *c = SSL_get_app_data(container_of(next, struct io__tls_conn, ready)->ssl);
    check(c->state == IO_CONN_HANDSHAKE);
    c->tls->is_crowded = is_crowded(q);
    q->step(c);
    return true;
}

bool io__handshake_crowded(struct conn *conn)
{
    const struct io__tls_conn *t = container_of(conn, struct io__conn, base)->tls;
    return t && t->is_crowded;
}

struct io__conn *io__handshake_admit(struct io__conn *c, void (*step)(struct io__conn *c))
{
    struct io__tls *tls = &c->net->tls;
    struct io__handshake_queue *q = tls->handshakes;
    if (!q) {
        q = tls->handshakes = xmalloc(sizeof *q);
        *q = (struct io__handshake_queue){.step = step};
        list_init(&q->all);
        list_init(&q->urgent);
        list_init(&q->fresh);
    }
    list_push_back(&q->all, &c->tls->link);
    list_init(&c->tls->ready);
    if (q->n++ < tls->handshakes_max) return NULL;
    return SSL_get_app_data(container_of(q->all.next, struct io__tls_conn, link)->ssl);
}

void io__handshake_ready(struct io__conn *c)
{
    struct io__handshake_queue *q = c->net->tls.handshakes;
    struct io__tls_conn *t = c->tls;
    const bool is_fresh = SSL_in_before(t->ssl);
    check(list_empty(&t->ready));
    if (is_fresh) t->is_member = is_announced(c);
    if (t->is_member)
        list_push_front(&q->urgent, &t->ready);
    else if (is_fresh)
        list_push_front(&q->fresh, &t->ready);
    else
        list_push_back(&q->urgent, &t->ready);
}

void io__handshake_remove(struct io__conn *c)
{
    struct io__handshake_queue *q = c->net->tls.handshakes;
    check(q->n > 0);
    list_remove(&c->tls->ready);
    q->n--;
}
