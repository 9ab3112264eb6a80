/* listen.c - chooses the coordinator's address and publishes it (state.h). */
#include <stdlib.h>

#include "mr/coordinator/state.h"
#include "mr/job/address.h"
#include "mr/loop.h"
#include "mr/util.h"

#define PORT_FIRST 20000U
#define PORT_COUNT 10000U /* The kernel takes the ports of outgoing connections from a higher range. */
#define PORT_TRIES 64

static bool launches_elsewhere(const struct run *r)
{
    if (!r->launch) return false;
    bool elsewhere = r->settings->launcher != NULL;
    for (size_t i = 0; i < r->settings->hosts_n; i++)
        elsewhere = elsewhere || !mr__names_this_machine(r->settings->hosts[i].name);
    return elsewhere;
}

static char *choose_address(const struct run *r, bool any_port)
{
    if (any_port) return str_printf("*:%u", PORT_FIRST + (unsigned)(io_random() % PORT_COUNT));
    return r->o->listen ? str_printf("%s", r->o->listen) : str_printf("unix:%s/coordinator", r->dir);
}

static void signal_children(void *arg, int signum)
{
    struct coord *c = arg;
    list_for_each(it, &c->children) io_child_kill(container_of(it, struct child, link)->process, signum);
}

static void prepare_tls(struct coord *c)
{
    mr__loop_reloads(c->loop, signal_children, c);
    if (!mr__loop_follow(c->loop, c->run->place.path, true))
        mr__say("warning: the output is not on a quorumfs mount; set QUORUMFS_CLUSTER to reject revoked certificates");
}

static void announce(struct coord *c, const char *listen)
{
    struct run *r = c->run;
    struct buf line = {0};
    mr__address_line(&line, listen, r->o->listen != NULL, c->host);
    mr__scribe_file(c->scribe, r->place.own, "address", buf_slice(&line));
    buf_free(&line);
    if (mr__address_is_remote(listen) && !mr__uses_tls(listen) && !mr__launch_started(r->launch))
        mr__progress_note(&r->progress,
                          "warning: this job uses TCP without TLS, so anyone who can reach %s can join it and read or "
                          "change its data; use --identity FILE",
                          listen);
    if (r->o->workers < 0 && !r->launch)
        mr__progress_note(&r->progress, "waiting for workers: quorumfs mr worker --coordinator %s", listen);
}

int mr__coord_listen(struct coord *c)
{
    struct run *r = c->run;
    bool any_port = !r->o->listen && launches_elsewhere(r);
    char *listen = NULL;
    int rc = -EADDRINUSE;

    if (mr__uses_tls(any_port ? "*" : r->o->listen)) prepare_tls(c);
    for (int tries = any_port ? PORT_TRIES : 1; tries > 0 && rc == -EADDRINUSE; tries--) {
        free(listen);
        listen = choose_address(r, any_port);
        rc = net_listen(io_net(c->loop), listen, mr__peers_accept, c);
    }
    if (rc < 0) {
        buf_printf(&r->why, "cannot listen on %s: %s", listen, err_text(rc));
    } else {
        c->addr = mr__address_local(listen);
        announce(c, listen);
    }
    free(listen);
    return rc;
}
