/* mr_hosts.c - see mr_hosts.h. */
#include "cli/mr/mr_hosts.h"

#include <libgen.h>
#include <stdlib.h>

#include "base/address.h"
#include "base/scoped.h"
#include "cli/cli.h"
#include "cli/mr/ssh_names.h"
#include "admin/client/member_name.h"

#define HOSTS_MAX  1000U
#define NAME_BYTES SSH_NAME_BYTES "@"

static char *copy_of(struct slice text)
{
    char *copy = xcalloc(1, text.n + 1);
    memcpy(copy, text.p, text.n);
    return copy;
}

/* Parses HOST[:N] and the comma after it. Returns what follows, or NULL if the text is invalid. */
static const char *take_host(const char *text, struct slice *name, uint32_t *slots)
{
    *name = slice_of(text, strspn(text, NAME_BYTES));
    *slots = 0;
    if (name->n == 0 || *text == '-') return NULL;
    text += name->n;
    if (*text == ':') {
        size_t digits = strspn(++text, "0123456789");
        unsigned long number = digits ? strtoul(text, NULL, 10) : 0;
        if (number == 0 || number > MR_SLOTS_MAX) return NULL;
        *slots = (uint32_t)number;
        text += digits;
    }
    if (*text == ',' && text[1]) return text + 1;
    return *text ? NULL : text;
}

const char *mr_hosts_check(const char *list)
{
    struct slice name;
    uint32_t slots;
    unsigned count = 0;
    while ((list = take_host(list, &name, &slots)) && ++count <= HOSTS_MAX)
        if (!*list) return NULL;
    return "up to 1000 hosts, such as a,user@b:4,c, each with at most 1000 workers";
}

static bool has_name(const struct mr_host *host, struct slice name)
{
    for (unsigned i = 0; i < MR_HOST_NAMES_MAX && host->names[i]; i++)
        if (slice_eq(slice_str(host->names[i]), name)) return true;
    return false;
}

static void host_free(struct mr_host *host)
{
    for (unsigned i = 0; i < MR_HOST_NAMES_MAX; i++) free(host->names[i]);
}

/* Takes `host`. One that is named again keeps one entry, so that `cluster,b:2` changes only the number for b. */
static void add_host(struct mr_settings *s, struct mr_host host)
{
    for (size_t i = 0; i < s->hosts_n; i++) {
        if (!has_name(&s->hosts[i], slice_str(host.names[0])) && !has_name(&host, slice_str(s->hosts[i].names[0])))
            continue;
        if (host.slots) s->hosts[i].slots = host.slots;
        host_free(&host);
        return;
    }
    s->hosts = xrealloc(s->hosts, (s->hosts_n + 1) * sizeof *s->hosts);
    s->hosts[s->hosts_n++] = host;
}

static void add_member(struct mr_settings *s, const char *address, const char *host_name, uint32_t slots)
{
    struct mr_host host = {.slots = slots};
    struct address tcp;
    bool remote = address_parse(address, &tcp) && tcp.host[0] && !address_is_loopback(address);
    ssh_names_find(remote ? tcp.host : "localhost", host_name, &host);
    add_host(s, host);
}

/* A mount may have been given only some of the members, so they are asked for the rest. */
static int add_members(struct mr_settings *s, const char *directory, uint32_t slots)
{
    struct cluster cluster;
    if (!cluster_of_path(directory, &cluster))
        return fail(EXIT_FAILED, "--hosts cluster needs an output on a quorumfs mount, or QUORUMFS_CLUSTER");
    struct cluster_facts *facts = xcalloc(1, sizeof *facts);
    struct io_loop *loop = io_loop_new();
    unsigned members = 0;
    facts_ask(loop, &cluster, facts);
    for (unsigned i = 0; i < facts->n; i++) {
        if (!facts->nodes[i].is_member) continue;
        char name[IDENTITY_NAME_MAX + 1];
        add_member(s, facts->nodes[i].member.addr, facts_host(facts, facts->nodes[i].member.id, name), slots);
        members++;
    }
    for (unsigned i = 0; members == 0 && i < cluster.n; i++) add_member(s, cluster.members[i].addr, NULL, slots);
    facts_free(facts);
    free(facts);
    io_loop_free(loop);
    return EXIT_OK;
}

int mr_hosts_prepare(const char *list, const char *job, struct mr_settings *settings)
{
    if (!list) return EXIT_OK;
    SCOPED_TEXT copy = copy_of(slice_str(job));
    const char *directory = dirname(copy);
    int code = EXIT_OK;
    while (code == EXIT_OK && *list) {
        struct slice name;
        uint32_t slots;
        list = take_host(list, &name, &slots);
        if (slice_eq(name, slice_str("cluster")))
            code = add_members(settings, directory, slots);
        else
            add_host(settings, (struct mr_host){.names = {copy_of(name)}, .slots = slots});
    }
    return code;
}

void mr_hosts_free(struct mr_settings *settings)
{
    for (size_t i = 0; i < settings->hosts_n; i++) host_free(&settings->hosts[i]);
    free(settings->hosts);
}
