/* members.c - see members.h. */
#include "daemon/pod/members.h"

#include <inttypes.h>
#include <stdlib.h>

#include "admin/client/cluster.h"
#include "base/format.h"
#include "daemon/pod/pod.h"

#define FOUNDERS_DEFAULT 3U
#define SUFFIX           POD_DOMAIN ":" POD_PORT
#define NODE_NAME_MAX    (ADDR_MAX - sizeof SUFFIX)

static const char *name_of(const json_t *node) { return object_text(node, "metadata name"); }

uint64_t members_id(const json_t *node)
{
    uint64_t id = 0;
    const bool may_be_member = object_has(node, "kind", "Node") && strlen(name_of(node)) <= NODE_NAME_MAX;
    return may_be_member && parse_u64(object_text(node, "metadata labels " POD_LABEL), &id) ? id : 0;
}

unsigned members_count(const json_t *objects)
{
    unsigned count = 0;
    for (size_t i = 0; i < json_array_size(objects); i++) count += members_id(json_array_get(objects, i)) != 0;
    return count;
}

/* Returns whether the Node has an address of this type. */
static bool list_hosts(const json_t *node, const char *type, struct buf *out)
{
    const json_t *addresses = object_get(node, "status addresses");
    const size_t before = out->n;
    for (size_t i = 0; i < json_array_size(addresses); i++) {
        const json_t *address = json_array_get(addresses, i);
        const char *ip = object_text(address, "address");
        if (object_has(address, "type", type) && ip[0] && !ip[strspn(ip, "0123456789abcdefABCDEF.:")])
            buf_printf(out, "%s %s" POD_DOMAIN "\n", ip, name_of(node));
    }
    return out->n > before;
}

void members_hosts(const json_t *objects, struct buf *out)
{
    buf_printf(out, "127.0.0.1 localhost\n");
    for (size_t i = 0; i < json_array_size(objects); i++) {
        const json_t *node = json_array_get(objects, i);
        if (members_id(node) && !list_hosts(node, "InternalIP", out)) list_hosts(node, "ExternalIP", out);
    }
}

void members_addresses_without(const json_t *objects, const json_t *except, struct buf *out)
{
    unsigned count = 0;
    for (size_t i = 0; i < json_array_size(objects) && count < RAFT_PEERS_MAX; i++) {
        const json_t *node = json_array_get(objects, i);
        if (node != except && members_id(node)) buf_printf(out, "%s%s" SUFFIX, count++ ? "," : "", name_of(node));
    }
}

void members_addresses(const json_t *objects, struct buf *out) { members_addresses_without(objects, NULL, out); }

/* ---- a new cluster ---- */

static const json_t *next_candidate(const json_t *objects, const char *after)
{
    const json_t *first = NULL;
    for (size_t i = 0; i < json_array_size(objects); i++) {
        const json_t *node = json_array_get(objects, i);
        const bool suits = object_has(node, "kind", "Node") && strcmp(object_readiness(node), "True") == 0 &&
                           object_has(node, "metadata labels kubernetes.io/os", "linux");
        if (suits && strcmp(name_of(node), after) > 0 && (!first || strcmp(name_of(node), name_of(first)) < 0))
            first = node;
    }
    return first;
}

static char *add_founder(const json_t *objects, const char *name, unsigned id, struct buf *founders)
{
    if (!object_find(objects, "Node", name))
        return str_printf("there is no Node '%s'; correct the chart's value members", name);
    if (strlen(name) > NODE_NAME_MAX)
        return str_printf("the name of the Node %s has more than %zu characters; choose other members", name,
                          NODE_NAME_MAX);
    if (id > RAFT_PEERS_MAX) return str_printf("a cluster has at most %u members; choose fewer", RAFT_PEERS_MAX);
    buf_printf(founders, "%s%u=%s" SUFFIX, id > 1 ? "," : "", id, name);
    return NULL;
}

char *members_choose(const json_t *objects, const char *wanted, struct buf *founders)
{
    char *problem = NULL, *list = str_printf("%s", wanted ? wanted : "");
    unsigned count = 0;
    for (char *rest = wanted ? list : NULL; rest && !problem;)
        problem = add_founder(objects, strsep(&rest, ","), ++count, founders);
    free(list);
    for (const json_t *node = NULL; !wanted && !problem && count < FOUNDERS_DEFAULT;) {
        node = next_candidate(objects, name_of(node));
        if (!node) break;
        problem = add_founder(objects, name_of(node), ++count, founders);
    }
    return count ? problem : str_printf("no Linux Node is ready; see `kubectl get nodes`");
}

/* ---- one member ---- */

static bool is_founder(const json_t *node, const char *founders)
{
    char *entry = str_printf(",%" PRIu64 "=%s" SUFFIX ",", members_id(node), name_of(node));
    char *list = str_printf(",%s,", founders);
    const bool found = strstr(list, entry) != NULL;
    free(entry);
    free(list);
    return found;
}

/* Emptied founders could form a second cluster, so they join as every other member does. A later member also proves
 * that the cluster has formed. */
char *members_settings(const json_t *objects, const char *node, const char *founders, bool has_data, struct buf *out,
                       struct buf *options)
{
    const json_t *self = object_find(objects, "Node", node);
    const uint64_t id = members_id(self);
    bool forms = founders;
    if (!id)
        return str_printf("the Node %s needs the label " POD_LABEL "=ID with a number above 0, and a name of at most "
                          "%zu characters",
                          node, NODE_NAME_MAX);
    for (size_t i = 0; i < json_array_size(objects); i++) {
        const json_t *other = json_array_get(objects, i);
        if (other != self && members_id(other) == id && !has_data)
            return str_printf("the Node %s also has the label " POD_LABEL "=%" PRIu64 "; give %s an unused number",
                              name_of(other), id, node);
        if (forms && members_id(other)) forms = is_founder(other, founders);
    }
    buf_printf(out, "ID=%" PRIu64 "\n", id);
    if (forms) {
        buf_printf(out, "CLUSTER=%s\n", founders);
        if (!has_data && !strchr(founders, ',')) buf_printf(options, "--new ");
        return NULL;
    }
    if (members_count(objects) == 1 && has_data) return NULL;
    if (members_count(objects) == 1)
        return str_printf("%s has no data, and no other Node has the label " POD_LABEL, node);
    buf_printf(out, "JOIN=");
    members_addresses_without(objects, self, out);
    buf_printf(out, "\n");
    return NULL;
}
