/* mr_hosts.c - see mr_hosts.h. */
#include "cli/mr/mr_hosts.h"

#include <libgen.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/cli.h"
#include "cluster/identity.h"
#include "cluster/mount_record.h"

#define HOSTS_MAX      1000U
#define NAME_BYTES     "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-@"
#define IDENTITY_FIELD "\nidentity "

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

/* A host that is named again keeps one entry, so that `cluster,b:2` changes only the number for b. */
static void add_host(struct mr_settings *s, struct slice name, uint32_t slots)
{
    size_t i = 0;
    while (i < s->hosts_n && !slice_eq(slice_str(s->hosts[i].name), name)) i++;
    if (i == s->hosts_n) {
        s->hosts = xrealloc(s->hosts, ++s->hosts_n * sizeof *s->hosts);
        s->hosts[i] = (struct mr_host){.name = copy_of(name)};
    }
    if (slots) s->hosts[i].slots = slots;
}

static struct slice machine_of(const char *address)
{
    const char *colon = strrchr(address, ':');
    if (address_is_local(address) || !colon || strncmp(address, "127.", strlen("127.")) == 0)
        return slice_str("localhost");
    size_t bracket = *address == '[';
    return slice_of(address + bracket, (size_t)(colon - address) - 2 * bracket);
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
        add_host(s, machine_of(facts->nodes[i].member.addr), slots);
        members++;
    }
    for (unsigned i = 0; members == 0 && i < cluster.n; i++) add_host(s, machine_of(cluster.members[i].addr), slots);
    facts_free(facts);
    free(facts);
    io_loop_free(loop);
    return EXIT_OK;
}

char *mr_identity_of_mount(const char *path)
{
    struct stat st;
    char *record = stat(path, &st) == 0 ? mount_record_read(MOUNT_RECORDS_SYSTEM, st.st_dev) : NULL;
    const char *field = record ? strstr(record, IDENTITY_FIELD) : NULL;
    const char *value = field ? field + strlen(IDENTITY_FIELD) : "";
    char *identity = *value == '/' ? copy_of(slice_of(value, strcspn(value, "\n"))) : NULL;
    free(record);
    return identity;
}

static int select_identity(const char *directory)
{
    char *identity = io_identity_path() ? NULL : mr_identity_of_mount(directory);
    int code = identity && access(identity, R_OK) == 0 ? cli_identity_select(identity) : EXIT_OK;
    free(identity);
    return code;
}

int mr_hosts_prepare(const char *list, const char *job, struct mr_settings *settings)
{
    if (!list && !settings->launcher) return EXIT_OK;
    char *copy = copy_of(slice_str(job));
    const char *directory = dirname(copy);
    int code = select_identity(directory);
    while (code == EXIT_OK && list && *list) {
        struct slice name;
        uint32_t slots;
        list = take_host(list, &name, &slots);
        if (slice_eq(name, slice_str("cluster")))
            code = add_members(settings, directory, slots);
        else
            add_host(settings, name, slots);
    }
    free(copy);
    return code;
}

void mr_hosts_free(struct mr_settings *settings)
{
    for (size_t i = 0; i < settings->hosts_n; i++) free(settings->hosts[i].name);
    free(settings->hosts);
}
