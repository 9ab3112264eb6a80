/* ports.c - see ports.h. */
#include "mr/job/ports.h"

#include <stdlib.h>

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

int mr__ports_listen(struct net *net, struct mr_ports ports, void (*accept)(void *arg, struct conn *c), void *arg,
                     struct buf *why)
{
    ports = or_default(ports);
    unsigned count = ports.last - ports.first + 1U, start = (unsigned)(io_random() % count);
    int rc = -EADDRINUSE;
    for (unsigned i = 0; i < count && rc == -EADDRINUSE; i++) {
        unsigned port = ports.first + (start + i) % count;
        char *address = str_printf("*:%u", port);
        rc = net_listen(net, address, accept, arg);
        free(address);
        if (rc == 0) return (int)port;
    }
    buf_printf(why, "cannot listen on any port from %u to %u: %s%s", ports.first, ports.last, err_text(rc),
               rc == -EADDRINUSE ? "; --ports needs a free port for each worker of a host, and one for the coordinator"
                                 : "");
    return rc;
}

int mr__ports_store(const char *epoch_directory, struct mr_ports ports)
{
    char *text = mr__ports_text(ports);
    int rc = ports.first ? mr__write_file(epoch_directory, "ports", slice_str(text)) : 0;
    free(text);
    return rc;
}

struct mr_ports mr__ports_of_job(const char *job_directory)
{
    struct mr_ports ports = {0};
    char *path = str_printf("%s/now/ports", job_directory), *text = file_first_line(path);
    if (text) mr_ports_parse(text, &ports);
    free(path);
    free(text);
    return ports;
}
