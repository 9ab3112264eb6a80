/* meter.c - see meter.h. */
#include "io/net/meter.h"

#include <linux/tcp.h> /* The C library's struct tcp_info lacks the newer fields. */
#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>

#define SENT_BYTES_COLUMN 8u /* of /proc/net/dev, where the received bytes are column 0 */

struct conn_stats io__meter_socket(int fd)
{
    struct tcp_info info = {0};
    if (getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &(socklen_t){sizeof info})) return (struct conn_stats){0};
    return (struct conn_stats){
        .delivered_bytes = info.tcpi_bytes_acked,
        .busy_ns = (info.tcpi_busy_time - min_u64(info.tcpi_busy_time, info.tcpi_rwnd_limited)) * NS_PER_US,
        /* The peer reports a needless retransmission as a duplicate. */
        .lost_packets = info.tcpi_total_retrans - min_u64(info.tcpi_total_retrans, info.tcpi_dsack_dups),
        .packet_bytes = info.tcpi_snd_mss,
    };
}

struct net_traffic io__meter_interface(const char *name)
{
    struct net_traffic traffic = {0};
    char line[512];
    size_t length = strcspn(name, ":"); /* An alias has the form "eth0:1". */
    FILE *file = fopen("/proc/self/net/dev", "re");
    if (!file) return traffic;
    while (fgets(line, sizeof line, file)) {
        char *at = line + strspn(line, " ");
        if (strncmp(at, name, length) != 0 || at[length] != ':') continue;
        traffic.received = strtoull(at + length + 1, &at, 10);
        for (unsigned i = 0; i < SENT_BYTES_COLUMN; i++) traffic.sent = strtoull(at, &at, 10);
        break;
    }
    fclose(file);
    return traffic;
}
