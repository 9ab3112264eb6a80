/* cluster_spec.c - see cluster_spec.h. */
#include "admin/client/cluster_spec.h"

#include <arpa/inet.h>
#include <netdb.h>
#include <unistd.h>

#include "admin/client/address.h"
#include "admin/client/host/machine.h"

bool cluster_spec_is_mount(const char *path, struct mount_entry *out)
{
    char rest[PATH_MAX];
    struct mount_entry mount;
    if (!path[0] || !mount_table_locate(path, &mount, rest) || rest[0]) return false;
    *out = mount;
    return true;
}

/* The listed address of a member of this machine's cluster has the right port, and selects the machine's identity. */
static void prefer_own_member(const struct addrinfo *resolved, char addr[ADDR_MAX])
{
    struct cluster own;
    struct address member;
    char ip[NI_MAXHOST];
    if (cluster_load(MACHINE_SYSTEM_DIR, &own)) return;
    for (; resolved; resolved = resolved->ai_next) {
        if (getnameinfo(resolved->ai_addr, resolved->ai_addrlen, ip, sizeof ip, NULL, 0, NI_NUMERICHOST)) continue;
        for (unsigned i = 0; i < own.n; i++)
            if (address_parse(own.members[i].addr, &member) && strcmp(member.host, ip) == 0)
                memcpy(addr, own.members[i].addr, ADDR_MAX);
    }
}

/* Returns false unless `host` is a known host without a port. An unknown one may well be a misspelled directory. */
static bool complete_host(const char *host, char addr[ADDR_MAX])
{
    struct in6_addr binary;
    struct address parts;
    struct addrinfo *resolved;
    bool is_number = !host[strspn(host, "0123456789.")], is_ipv6 = inet_pton(AF_INET6, host, &binary) == 1;
    if (is_number && inet_pton(AF_INET, host, &binary) != 1) return false;
    int length = snprintf(addr, ADDR_MAX, is_ipv6 ? "[%s]:%s" : "%s:%s", host, CLUSTER_DEFAULT_PORT);
    if (length >= (int)ADDR_MAX || address_is_local(addr) || address_fault(addr, false)) return false;
    if (!address_parse(addr, &parts) || getaddrinfo(parts.host, NULL, NULL, &resolved)) return false;
    prefer_own_member(resolved, addr);
    freeaddrinfo(resolved);
    return true;
}

/* Returns true if any item of the list was a host without a port. */
static bool complete_list(char *list, struct buf *out)
{
    bool completed = false;
    for (const char *item; (item = strsep(&list, ","));) {
        char addr[ADDR_MAX];
        bool is_host = complete_host(item, addr);
        buf_printf(out, "%s%s", is_host ? addr : item, list ? "," : "");
        completed |= is_host;
    }
    return completed;
}

/* A cluster's directory wins over a host of the same name. A mount is not searched, because it may have no quorum. */
static bool is_cluster_directory(const char *name)
{
    char rest[PATH_MAX];
    struct mount_entry mount;
    return !mount_table_locate(name, &mount, rest) && access(machine_path(name, "cluster").text, F_OK) == 0;
}

const char *cluster_spec_expand(const char *spec, char out[PATH_MAX])
{
    char members[PATH_MAX];
    struct mount_entry mount;
    struct buf full = {0};
    const char *suffix = address_path_suffix(spec);
    snprintf(members, sizeof members, "%.*s", (int)(suffix ? (size_t)(suffix - spec) : strlen(spec)), spec);
    bool expanded = cluster_spec_is_mount(members, &mount);
    if (expanded) {
        bool needs_colon = suffix && !address_path_suffix(mount.source);
        buf_printf(&full, "%s%s%s", mount.source, needs_colon ? ":" : "", suffix ? suffix + 1 : "");
    } else if (!strchr(members, '/') && !is_cluster_directory(members)) {
        expanded = complete_list(members, &full);
        buf_printf(&full, "%s", suffix ? suffix : "");
    }
    expanded = expanded && snprintf(out, PATH_MAX, "%s", (const char *)full.p) < PATH_MAX;
    buf_free(&full);
    return expanded ? out : spec;
}
