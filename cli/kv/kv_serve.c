/* kv_serve.c - `quorumfs kv serve`. */
#include "cli/kv.h"

#include <stdlib.h>
#include <unistd.h>

#include "admin/client/address.h"
#include "admin/client/identities/identity.h"
#include "admin/client/scope.h"
#include "admin/monitor/http_listen.h"
#include "admin/monitor/libmicrohttpd.h"
#include "base/format.h"
#include "daemon/gateway_process.h"
#include "daemon/gateway_setup.h"
#include "kv/gateway/gateway.h"
#include "util/boot_id.h"
#include "util/file.h"
#include "util/text.h"

#define DEFAULT_ADDRESS "127.0.0.1:8500"

/* Returns HOST:PORT or unix:/PATH, which the caller frees, or NULL. */
static char *parse_address(const char *given)
{
    const char *path = given[0] == '/' ? given : address_unix_path(given);
    if (!path) return address_parse(given, &(struct address){0}) ? str_printf("%s", given) : NULL;
    if (strncmp(path, "///", 3) == 0) path += 2; /* the form of CONSUL_HTTP_ADDR */
    char *absolute = path[0] ? file_absolute(path) : NULL, *addr = absolute ? str_printf("unix:%s", absolute) : NULL;
    free(absolute);
    return addr;
}

static int open_listener(const struct kv_args *a, const char *addr, int *listener)
{
    const char *why = microhttpd_load();
    if (why) return fail(EXIT_FAILED, "cannot serve HTTP: %s", why);
    *listener = http_listen(addr, !a->plaintext, &why);
    if (*listener == HTTP_NOT_LOOPBACK)
        return usage_error("kv",
                           "other machines can reach %s, and HTTP would show them the token and the keys; run a "
                           "gateway on each machine, or add --plaintext on a network that you trust",
                           addr);
    if (*listener < 0) return fail(EXIT_FAILED, "cannot listen on %s: %s; give --listen another address", addr, why);
    return EXIT_OK;
}

/* A confined identity may name its volume as "/", or by the path that everyone else uses. */
static int find_volume(struct scope *scope, const char *given, char path[PATH_MAX])
{
    char located[PATH_MAX];
    int code = scope_directory(scope, given, false, located);
    if (code) return code;
    if (cli_identity_volume()[0] && cluster_path_normalize(given, path) && strcmp(path, scope->root) == 0) return 0;
    if (!cluster_path_normalize(located, path))
        return usage_error("kv", "VOLUME must not contain '..' or a name of more than 255 bytes");
    if (!path[0])
        return usage_error("kv", "the root of the cluster cannot be served; name a volume, such as /services");
    return scope_refuse_snapshots(scope, path);
}

static int prepare_volume(const struct kv_args *a, struct scope *scope, const char *given, char path[PATH_MAX],
                          bool *is_public)
{
    struct volumes v = {.timeout_ms = a->timeout_ms};
    cli_client_open(&v.client, &scope->cluster, "kv");
    int code = scope_open(scope, &v.client, a->timeout_ms);
    if (!code) code = find_volume(scope, given, path);
    if (!code) code = gateway_prepare_volume(&v, path, scope->cluster.dir);
    *is_public = !code && gateway_warn_if_public(&v, path);
    cli_client_close(&v.client);
    return code;
}

static void add_variable(struct buf *out, const char *name, const char *value)
{
    buf_printf(out, "%s=", name);
    text_shell_quote(out, value);
    buf_printf(out, "\n");
}

/* Returns the lines that a shell can evaluate, which the caller frees. */
static char *announce(const char *addr, int listener, const char *token_file)
{
    struct buf lines = {0};
    char tcp[ADDR_MAX];
    char *url =
        http_listener_address(listener, tcp) ? str_printf("%s", tcp) : str_printf("unix://%s", address_unix_path(addr));
    add_variable(&lines, "CONSUL_HTTP_ADDR", url);
    add_variable(&lines, "CONSUL_HTTP_TOKEN_FILE", token_file);
    free(url);
    return (char *)lines.p;
}

/* Frees `id`, which may be NULL. */
/* A reboot ends the programs that hold sessions, and host names are not always unique. */
static uint64_t identify_machine(const struct kv_args *a)
{
    return a->node_name ? hash_id(0, boot_id()) : machine_key();
}

static int serve(const struct kv_args *a, struct scope *scope, const char *given, const char *addr, int listener)
{
    char path[PATH_MAX], host[HOST_NAME_MAX + 1] = "", *token = NULL;
    struct identity identity;
    bool is_public = false;
    int code = cli_identity(&identity);
    if (!code) code = prepare_volume(a, scope, given, path, &is_public);
    if (code) return code;
    char *token_file = a->token_file ? file_absolute(a->token_file) : gateway_token_path(scope->cluster.dir, path);
    code = gateway_load_token(token_file, &token);
    if (!code) {
        gethostname(host, sizeof host - 1);
        char *announcement = announce(addr, listener, token_file);
        const struct gateway_args args = {.cluster = scope->cluster,
                                          .path = path,
                                          .node = a->node_name ? a->node_name
                                                  : host[0]    ? host
                                                               : "localhost",
                                          .token = token,
                                          .machine = identify_machine(a),
                                          .read_only = identity.role == ROLE_READ_ONLY,
                                          .is_public = is_public,
                                          .announcement = announcement};
        code = gateway_process_run(&args, listener);
        free(announcement);
    }
    free(token);
    free(token_file);
    return code;
}

int kv_serve(const struct kv_args *a, int argc, char **argv)
{
    struct scope scope;
    if (argc != 1 || !argv[0][0]) return usage_error("kv", "serve needs one VOLUME, such as /services");
    if (a->node_name && (!a->node_name[0] || strlen(a->node_name) > KV_ENTRY_TEXT_MAX))
        return usage_error("kv", "--node-name needs a name of 1 to %u bytes", KV_ENTRY_TEXT_MAX);
    int listener = -1, code = scope_parse(&scope, "kv", a->spec, argv[0]);
    if (code) return code;
    if (!a->token_file && !scope.cluster.dir[0])
        return usage_error("kv", "this cluster has no directory here to keep the token in; add --token-file FILE");
    char *addr = parse_address(a->listen ? a->listen : DEFAULT_ADDRESS);
    if (!addr) return usage_error("kv", "--listen needs HOST:PORT or unix:PATH, not '%s'", a->listen);
    code = open_listener(a, addr, &listener);
    if (!code) code = serve(a, &scope, argv[0], addr, listener);
    if (listener >= 0 && address_is_local(addr)) unlink(address_unix_path(addr));
    free(addr);
    return code;
}
