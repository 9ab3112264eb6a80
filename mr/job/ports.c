/* ports.c - see ports.h. */
#include "mr/job/ports.h"

#include <stdlib.h>

#include "base/address.h"
#include "io/io.h"
#include "mr/util.h"

/* The kernel takes the ports of outgoing connections from a higher range. */
#define DEFAULT_FIRST 20000
#define DEFAULT_LAST  29999

static struct mr_ports or_default(struct mr_ports ports)
{
    return ports.first ? ports : (struct mr_ports){DEFAULT_FIRST, DEFAULT_LAST};
}

bool mr_ports_parse(const char *text, struct mr_ports *out)
{
    const char *dash = strchr(text, '-');
    int64_t first, last;
    if (!dash || !mr__number(slice_of(text, (size_t)(dash - text)), &first) || !mr__number(slice_str(dash + 1), &last))
        return false;
    if (first < 1 || first > last || last > UINT16_MAX) return false;
    *out = (struct mr_ports){(uint16_t)first, (uint16_t)last};
    return true;
}

char *mr__ports_text(struct mr_ports ports)
{
    ports = or_default(ports);
    return str_printf("%u-%u", ports.first, ports.last);
}

int mr__ports_listen(struct net *net, const char *address, struct mr_ports ports,
                     void (*accept)(void *arg, struct conn *c), void *arg, char **out, struct buf *why)
{
    struct slice host = address_host_part(address);
    if (address_is_local(address) || strcmp(address + host.n, ":0") != 0) {
        int rc = net_listen(net, address, accept, arg);
        if (rc < 0) buf_printf(why, "cannot listen on %s: %s", address, err_text(rc));
        *out = rc == 0 ? str_printf("%s", address) : NULL;
        return rc;
    }
    ports = or_default(ports);
    unsigned count = ports.last - ports.first + 1U, start = (unsigned)(io_random() % count);
    int rc = -EADDRINUSE;
    for (unsigned i = 0; i < count && rc == -EADDRINUSE; i++) {
        unsigned port = ports.first + (start + i) % count;
        *out = str_printf("%.*s:%u", (int)host.n, host.p, port);
        rc = net_listen(net, *out, accept, arg);
        if (rc == 0) return 0;
        free(*out);
        *out = NULL;
    }
    buf_printf(why, "cannot listen on any port from %u to %u: %s%s", ports.first, ports.last, err_text(rc),
               rc == -EADDRINUSE ? "; --ports needs a free port for each worker of a host, and one for the coordinator"
                                 : "");
    return rc;
}

int mr__ports_store(const char *epoch_directory, struct mr_ports ports)
{
    SCOPED_TEXT text = mr__ports_text(ports);
    return ports.first ? mr__write_file(epoch_directory, "ports", slice_str(text)) : 0;
}

struct mr_ports mr__ports_of_job(const char *job_directory)
{
    struct mr_ports ports = {0};
    SCOPED_TEXT path = str_printf("%s/now/ports", job_directory), text = file_first_line(path);
    if (text) mr_ports_parse(text, &ports);
    return ports;
}
