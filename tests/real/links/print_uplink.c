/* Prints the interface through which a connection to the given address leaves this machine. */
#include <netdb.h>
#include <stdio.h>

#include "base/base.h"
#include "io/net/uplink.h"

int main(int argc, char **argv)
{
    char name[IF_NAMESIZE];
    struct addrinfo *peer, hints = {.ai_socktype = SOCK_STREAM, .ai_flags = AI_NUMERICHOST};
    check(argc == 3 && getaddrinfo(argv[1], argv[2], &hints, &peer) == 0);
    int fd = socket(peer->ai_family, SOCK_STREAM, 0);
    check(fd >= 0 && connect(fd, peer->ai_addr, peer->ai_addrlen) == 0);
    freeaddrinfo(peer);
    puts(io__socket_uplink(fd, name) ? name : "none");
    return 0;
}
