/* plugin.c - `quorumfs volume-plugin`. */
#include "admin/monitor/libmicrohttpd.h"
#include "cli/volume/directory.h"
#include "daemon/volume/plugin.h"

#define DEFAULT_SOCKET "/run/docker/plugins/quorumfs.sock"
#define DEFAULT_STATE  "/var/lib/quorumfs-volume-plugin"
#define TIMEOUT_MS     20000u

#define FIELD(member) OPTION_FIELD(struct plugin_config, member)

static const struct option_row options[] = {
    {"--socket PATH", OPTION_PATH, FIELD(socket), "where to listen (default " DEFAULT_SOCKET ")"},
    {"--state DIR", OPTION_PATH, FIELD(protocol.state),
     "where to note the volumes that this host has seen (default " DEFAULT_STATE ")"},
    OPTION_IDENTITY,
    {"--timeout TIME", OPTION_TIME, FIELD(protocol.driver.timeout_ms),
     "how long to wait for the cluster (default 20s)"},
    {0},
};

static const struct command_line command_line = {
    .name = "volume-plugin",
    .usage = "usage: quorumfs volume-plugin DIR [OPTIONS]\n"
             "\n"
             "Serves the volume plugin protocol of Docker, Swarm and Podman. Each volume is a directory in DIR,\n"
             "which is an absolute path inside a mount of the cluster.\n",
    .options = options,
    .operands = 1,
};

int cmd_volume_plugin(int argc, char **argv)
{
    struct plugin_config a = {.protocol = {.driver.timeout_ms = TIMEOUT_MS, .state = DEFAULT_STATE},
                              .socket = DEFAULT_SOCKET};
    struct parsed_line parsed;
    int code = options_parse(&command_line, argc, argv, &a, &parsed);
    if (code) return code;
    code = volume_directory_parse(command_line.name, &parsed, &a.protocol.driver);
    if (code) return code;
    const char *problem = microhttpd_load();
    return problem ? fail(EXIT_FAILED, "%s", problem) : plugin_serve(&a);
}
