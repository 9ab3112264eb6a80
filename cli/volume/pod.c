/* pod.c - `quorumfs pod`. */
#include "daemon/pod/pod.h"

#include <stdlib.h>

#include "admin/client/address.h"
#include "cli/volume/directory.h"
#include "daemon/pod/leftovers.h"

#define CACHE_BYTES (16 * MIB)

#define FIELD(member) OPTION_FIELD(struct pod_config, member)
#define SCHEDULE      .max = KV_SNAPSHOTS_PER_KIND, .verbs = "control"

/* The agent compares its paths with those in the kernel's table of mounts. */
static const char *take_directory(void *field, const char *value)
{
    *(const char **)field = value;
    const bool is_plain =
        value[0] == '/' && value[strlen(value) - 1] != '/' && !strstr(value, "//") && !strpbrk(value, " \t\n\"'\\$#");
    return is_plain ? NULL : "an absolute path without spaces, quotes or a final slash";
}

static const struct option_row options[] = {
    {"--node NAME", OPTION_PATH, FIELD(node), "the name of this Node", .verbs = "prepare agent", .required = true},
    {"--namespace NAME", OPTION_PATH, FIELD(namespace), "the namespace of the chart", .verbs = "setup prepare control",
     .required = true},
    {"--state DIR", OPTION_CALL, FIELD(state), "this pod's directory on the host", .call = take_directory,
     .verbs = "prepare agent", .required = true},
    {"--members LIST", OPTION_PATH, FIELD(members), "the Nodes of a new cluster (default: the first three by name)",
     .verbs = "setup"},
    {"--copies N", OPTION_PATH, FIELD(copies), "apply this setting of `quorumfs copies`", .verbs = "control"},
    {"--compression on|off", OPTION_PATH, FIELD(compression), "apply this setting", .verbs = "control"},
    {"--keep-deleted TIME", OPTION_CALL, FIELD(keep_deleted_ms),
     "delete the files of a deleted claim after this time (default never)", .call = volume_keep_time_parse,
     .verbs = "control"},
    {"--hourly N", OPTION_NUMBER, FIELD(hourly), "keep this many hourly snapshots", SCHEDULE},
    {"--daily N", OPTION_NUMBER, FIELD(daily), "keep this many daily ones", SCHEDULE},
    {"--weekly N", OPTION_NUMBER, FIELD(weekly), "keep this many weekly ones", SCHEDULE},
    {"--kubelet DIR", OPTION_CALL, FIELD(kubelet), "the kubelet's directory (default /var/lib/kubelet)",
     .call = take_directory, .verbs = "prepare agent"},
    {"--keep-for-pods N", OPTION_NUMBER, FIELD(pods_percent),
     "leave this percentage of its filesystem to further images and pods (default 0)", .max = 99, .verbs = "prepare"},
    {"--cache SIZE", OPTION_SIZE, FIELD(cache_bytes), "the cache memory of each mount (default 16M)", .verbs = "agent"},
    {"--force", OPTION_ON, FIELD(force), "also empty a /DIR that has no unfinished volume in or around it",
     .verbs = "purge"},
    {0},
};

static const struct command_line command_line = {
    .name = "pod",
    .usage = "usage: quorumfs pod setup --namespace NAME [--members LIST]\n"
             "       quorumfs pod prepare --namespace NAME --node NAME --state DIR [OPTIONS]\n"
             "       quorumfs pod ready\n"
             "       quorumfs pod control --namespace NAME [OPTIONS]\n"
             "       quorumfs pod agent --node NAME --state DIR [OPTIONS]\n"
             "       quorumfs pod purge VOLUME|all|/DIR [--force]\n"
             "\n"
             "The Helm chart runs these commands in its pods.\n"
             "\n"
             "  setup    create the CA of a new cluster, and label the Nodes of its members\n"
             "  prepare  write the identities and settings of this Node's member\n"
             "  ready    exit with 0 if that member votes and has its data\n"
             "  control  manage volumes, failovers and upgrades while that member leads\n"
             "  agent    mount volumes for the kubelet\n"
             "  purge    delete the files of deleted claims now, or all that a failed restore has left in /DIR\n",
    .options = options,
    .verbs = "setup prepare ready control agent purge",
    .operands = 1,
};

int cmd_pod(int argc, char **argv)
{
    static int (*const verbs[])(const struct pod_config *) = {pod_setup, pod_prepare, pod_ready, pod_control,
                                                              pod_agent};
    struct pod_config config = {.kubelet = "/var/lib/kubelet",
                                .cache_bytes = CACHE_BYTES,
                                .keep_deleted_ms = UINT64_MAX,
                                .hourly = POD_UNSET,
                                .daily = POD_UNSET,
                                .weekly = POD_UNSET};
    struct parsed_line parsed;
    const int code = options_parse(&command_line, argc, argv, &config, &parsed);
    if (code) return code;
    const bool purges = parsed.verb == sizeof verbs / sizeof *verbs;
    char directory[PATH_MAX];
    const char *operand = parsed.count ? parsed.operands[0] : "";
    const bool is_path = operand[0] == '/' && cluster_path_normalize(operand, directory);
    if (purges && !is_path && !driver_name_is_valid(operand))
        return usage_error("pod", "purge needs the name of a volume, such as pvc-UID, the word all, or a /DIR");
    if (config.force && !is_path) return usage_error("pod", "--force needs a /DIR");
    if (!purges && parsed.count) return usage_error("pod", "only purge takes a name");
    if (!getenv("KUBERNETES_SERVICE_HOST"))
        return usage_error("pod", "this command runs only in a pod of the Helm chart; see CONTAINERS.md");
    if (purges)
        return is_path ? leftovers_undo_restore(directory, config.force)
                       : pod_purge(strcmp(operand, "all") == 0 ? "" : operand);
    return verbs[parsed.verb](&config);
}
