/* clones.c - see clones.h. */
#include "raft/node/clones.h"

#include <stdio.h>

static bool note_sign(struct node_clones *c, uint64_t now)
{
    if (now >= c->sign_at + CLONE_WINDOW_NS) c->signs = 0;
    c->sign_at = now;
    return ++c->signs == CLONE_SIGNS;
}

bool node__clones_connected(struct node_clones *c, const char *origin, const char *announced, bool replaces,
                            uint64_t now)
{
    const char *port = strrchr(origin, ':');
    uint64_t host = hash64(0, origin, port ? (size_t)(port - origin) : strlen(origin));
    uint64_t address = hash64(host, announced, strlen(announced));
    bool is_sign = replaces && c->address && address != c->address;
    c->address = address;
    memcpy(c->origins[1], c->origins[0], CLONE_ORIGIN_MAX);
    snprintf(c->origins[0], CLONE_ORIGIN_MAX, "%s", origin);
    return is_sign && note_sign(c, now);
}

bool node__clones_introduced(struct node_clones *c, uint64_t process, uint64_t number, uint64_t now)
{
    unsigned at = 0;
    while (at < CLONE_PROCESSES - 1 && c->processes[at] != process) at++;
    bool is_sign = c->processes[at] == process && (at > 0 || number <= c->number);
    memmove(c->processes + 1, c->processes, at * sizeof *c->processes);
    c->processes[0] = process;
    c->number = number;
    c->address = 0;
    return is_sign && note_sign(c, now);
}

bool node__clones_refused(struct node_clones *c, const char *origin, uint64_t now)
{
    snprintf(c->origins[1], CLONE_ORIGIN_MAX, "%s", origin);
    return note_sign(c, now);
}

bool node__clones_exist(const struct node_clones *c, uint64_t now)
{
    return c->signs >= CLONE_SIGNS && now < c->sign_at + CLONE_WINDOW_NS;
}
