/* listen.c - chooses the coordinator's address and publishes it (state.h). */

#include "mr/coordinator/state.h"
#include "mr/plan/state/address.h"
#include "mr/job/ports.h"
#include "mr/key.h"
#include "mr/loop.h"
#include "mr/util.h"

static bool launches_elsewhere(const struct run *r)
{
    if (!r->launch) return false;
    bool elsewhere = r->settings->launcher != NULL;
    for (size_t i = 0; i < r->settings->hosts_n; i++)
        elsewhere = elsewhere || !mr_names_this_machine(r->settings->hosts[i].names[0]);
    return elsewhere;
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

static void invite_workers(struct run *r, const char *listen)
{
    SCOPED_TEXT address = mr__address_public(listen);
    SCOPED_BUF word = {0};
    text_shell_quote(&word, address);
    mr__progress_note(&r->progress, "waiting for workers: quorumfs mr worker --coordinator %.*s", (int)word.n, word.p);
}

static void announce(struct coord *c, const char *listen)
{
    struct run *r = c->run;
    SCOPED_BUF line = {0};
    mr__address_line(&line, listen, r->o->listen != NULL, c->host);
    mr__scribe_file(c->scribe, r->place.own, "address", buf_slice(&line));
    if (mr__address_is_remote(listen) && !mr__uses_tls(listen) && mr__job_key_fd() < 0 &&
        !mr__launch_started(r->launch))
        mr__progress_note(&r->progress,
                          "warning: this job uses TCP without TLS, so anyone who can reach %s can join it and read or "
                          "change its data; use --identity FILE",
                          listen);
    if (r->o->workers < 0 && !r->launch) invite_workers(r, listen);
}

int mr__coord_listen(struct coord *c)
{
    struct run *r = c->run;
    bool any_port = !r->o->listen && launches_elsewhere(r);
    int rc = mr__ports_store(r->place.own, r->settings->ports);
    if (rc < 0) {
        buf_printf(&r->why, "cannot write to the job's directory %s: %s", r->place.path, err_text(rc));
        return rc;
    }
    if (mr__uses_tls(any_port ? "*" : r->o->listen)) prepare_tls(c);
    SCOPED_TEXT local = str_printf("unix:%s/coordinator", r->dir), listen = NULL;
    const char *address = any_port ? "*:0" : r->o->listen ? r->o->listen : local;
    mr__ports_listen(io_net(c->loop), address, r->settings->ports, mr__peers_accept, c, &listen, &r->why);
    if (!listen) return -EADDRNOTAVAIL;
    c->addr = mr__address_local(listen);
    announce(c, listen);
    return 0;
}
