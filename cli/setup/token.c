/* token.c - `quorumfs token create`. */
#include "cluster/identity.h"
#include "cli/options.h"
#include "cluster/enroll.h"

struct token_args {
    const char *cluster, *volume;
    enum role role;
    uint64_t life_ms;
};

static const char *take_role(void *role, const char *value)
{
    return identity_role_parse(value, role) ? NULL : "node, admin, read-write or read-only";
}

#define FIELD(member) OPTION_FIELD(struct token_args, member)

static const struct option_row options[] = {
    {"--role ROLE", OPTION_CALL, FIELD(role),
     "node (default) stores the data. A machine with the role read-write or read-only only mounts, and admin can also "
     "administer the cluster.",
     .call = take_role},
    {"--volume PATH", OPTION_PATH, FIELD(volume), "confine the machine to this volume; the default role is read-write"},
    {"--ttl TIME", OPTION_TIME, FIELD(life_ms), "how long the token is valid (default 1h)", .min = 1000,
     .max = KV_TOKEN_LIFE_MAX_S * UINT64_C(1000)},
    OPTION_CLIENT(FIELD(cluster)),
    {0},
};

static const struct command_line command_line = {
    .name = "token",
    .usage = "usage: quorumfs token create [--role ROLE] [OPTIONS]\n"
             "\n"
             "Prints a token with which one more machine can run `quorumfs join`. It needs the role admin.\n",
    .options = options,
    .verbs = "create",
};

int cmd_token(int argc, char **argv)
{
    struct token_args a = {.life_ms = TOKEN_LIFE_MS};
    struct cluster cluster;
    int code = options_parse(&command_line, argc, argv, &a, NULL);
    struct identity subject = {.role = a.role ? a.role : a.volume ? ROLE_READ_WRITE : ROLE_NODE};
    if (!code && a.volume) code = cli_identity_confine("token", &subject, a.volume);
    if (!code) code = cluster_parse("token", a.cluster, &cluster);
    return code ? code : token_print_new(&cluster, subject.role, subject.volume, a.life_ms, "");
}
