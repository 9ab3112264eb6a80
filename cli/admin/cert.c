/* cert.c - `quorumfs cert`: creates a CA, and issues, renews and revokes identities. */
#include <dirent.h>
#include <stdlib.h>
#include <unistd.h>

#include "cluster/identity.h"
#include "cli/options.h"
#include "cluster/enroll.h"
#include "cluster/renewal.h"
#include "io/authority.h"

#define CA_DAYS    3650
#define DAYS_MAX   36500
#define TIMEOUT_MS 10000

static const char usage[] =
    "usage: quorumfs cert init --ca DIR [--days N]\n"
    "       quorumfs cert issue --ca DIR --name NAME --role ROLE --out FILE [--volume PATH] [--days N]\n"
    "       quorumfs cert show FILE\n"
    "       quorumfs cert renew [-C CLUSTER] [--if-due] [FILE]\n"
    "       quorumfs cert revoke [-C CLUSTER] (FILE | --serial HEX | [--ca DIR] --name NAME)\n"
    "       quorumfs cert list [-C CLUSTER]\n"
    "\n"
    "  init     create a certificate authority (CA) in DIR\n"
    "  issue    write a new identity: one file with a key, its certificate and the CA certificate\n"
    "  show     print the name, role, serial number and expiry of a certificate\n"
    "  renew    replace the key and certificate of an identity, with the help of a node that holds the CA\n"
    "  revoke   make all nodes reject a certificate and its renewals, or all that were issued to NAME\n"
    "  list     print the certificates that the cluster has revoked\n";

struct args {
    struct io_cert_request request;
    const char *file, *volume, *cluster;
    char serial[IDENTITY_SERIAL_MAX + 1];
    uint64_t timeout_ms, days;
    bool if_due;
    struct buf why;
};

/* ---- files ---- */

static int run_init(struct args *a)
{
    const char *dir = a->request.ca;
    if (io_ca_init(dir, a->request.lifetime ? a->request.lifetime : CA_DAYS * IO_DAY_S, &a->why))
        return fail(EXIT_FAILED, "%s", (char *)a->why.p);
    printf("created a CA in %s; keep %s/ca.key secret\n", dir, dir);
    return EXIT_OK;
}

static int print_identity(const char *path, const struct identity *id)
{
    char date[IO_DATE_MAX];
    printf("%s: name %s, role %s%s%s, serial %s, expires %s\n", path, id->name, identity_role_name(id->role),
           id->volume[0] ? ", volume /" : "", id->volume, id->serial, io_date(id->expires, date));
    return EXIT_OK;
}

static int run_issue(struct args *a)
{
    struct identity id, subject = {.role = a->request.role};
    int code = a->volume ? cli_identity_confine("cert", &subject, a->volume) : EXIT_OK;
    if (code) return code;
    a->request.volume = subject.volume;
    if (!a->request.lifetime) a->request.lifetime = IO_CERT_LIFETIME_S;
    if (io_ca_issue(&a->request, &id, &a->why)) return fail(EXIT_FAILED, "%s", (char *)a->why.p);
    return print_identity(a->request.out, &id);
}

static int read_cert(struct args *a, const char *path, struct identity *id)
{
    return io_cert_read(path, id, &a->why) ? fail(EXIT_FAILED, "cannot read %s: %s", path, (char *)a->why.p) : EXIT_OK;
}

static int run_show(struct args *a)
{
    struct identity id;
    if (!a->file) return usage_error("cert", "show needs a FILE");
    int code = read_cert(a, a->file, &id);
    return code ? code : print_identity(a->file, &id);
}

static int run_renew(struct args *a) { return renewal_run(a->file, a->cluster, a->if_due, a->timeout_ms); }

/* ---- revocation ---- */

static int find_issued(struct args *a, struct buf *found)
{
    char path[PATH_MAX + NAME_MAX];
    snprintf(path, sizeof path, "%s/" IO_CA_ISSUED, a->request.ca);
    DIR *dir = opendir(path);
    if (!dir && errno == ENOENT && access(a->request.ca, F_OK) == 0) return EXIT_OK;
    if (!dir) return fail(EXIT_FAILED, "cannot read the issued certificates in %s: %s", path, err_text(-errno));
    int code = EXIT_OK;
    for (const struct dirent *entry; !code && (entry = readdir(dir));) {
        struct identity id;
        if (entry->d_name[0] == '.') continue;
        snprintf(path, sizeof path, "%s/" IO_CA_ISSUED "/%s", a->request.ca, entry->d_name);
        code = read_cert(a, path, &id);
        if (!code && strcmp(id.name, a->request.name) == 0) buf_append(found, &id, sizeof id);
    }
    closedir(dir);
    return code;
}

/* Only nodes that hold the CA admit machines, so a cluster of an earlier release has none to report. */
static int find_joined(const struct args *a, const struct cluster *cluster, struct buf *found)
{
    struct kv_enroll_request request = {.kind = KV_ENROLL_SERIALS};
    struct enroll_result result;
    struct identity id = {0};
    if (!identity_name_valid(a->request.name)) return EXIT_OK;
    snprintf(request.name, sizeof request.name, "%s", a->request.name);
    memcpy(id.name, request.name, sizeof id.name);
    struct io_loop *loop = io_loop_new();
    int err = enroll_ask(loop, cluster, &request, a->timeout_ms, &result);
    io_loop_free(loop);
    for (struct reader r = reader_of(result.reply.data); !err && reader_left(&r) && !r.bad;) {
        struct slice serial = get_slice16(&r);
        snprintf(id.serial, sizeof id.serial, "%.*s", (int)serial.n, (const char *)serial.p);
        buf_append(found, &id, sizeof id);
    }
    buf_free(&result.bytes);
    return !err || err == -ENOKEY ? EXIT_OK : enroll_failed("revoke by name", err, &result);
}

static int find_named(struct args *a, const struct cluster *cluster, struct buf *found)
{
    int code = a->request.ca ? find_issued(a, found) : EXIT_OK;
    if (!code) code = find_joined(a, cluster, found);
    if (code || found->n) return code;
    if (a->request.ca)
        return fail(EXIT_FAILED, "the CA in %s has issued no certificate to '%s'", a->request.ca, a->request.name);
    return fail(EXIT_FAILED, "no machine called '%s' has joined; for a name from `cert issue`, add --ca DIR",
                a->request.name);
}

/* Appends a struct identity for each certificate that the arguments select. */
static int find_targets(struct args *a, const struct cluster *cluster, struct buf *found)
{
    struct identity id = {.name = "-"};
    if (a->request.name) return find_named(a, cluster, found);
    memcpy(id.serial, a->serial, sizeof id.serial);
    int code = a->file ? read_cert(a, a->file, &id) : EXIT_OK;
    buf_append(found, &id, sizeof id);
    return code;
}

static int call_failed(int err)
{
    switch (err) {
    case -EACCES:
        return fail(EXIT_FAILED, "permission denied: revoking a certificate needs the role admin");
    case -EOPNOTSUPP:
        return fail(EXIT_FAILED,
                    "the cluster still uses the formats of 0.1.0; upgrade and start all of its nodes first");
    case -ETIMEDOUT:
        return fail(EXIT_UNREACHABLE, NO_ANSWER_TEXT "; it is safe to repeat the command");
    default:
        return fail(EXIT_FAILED, "%s", err_text(err));
    }
}

static int revoke_one(struct cli_client *client, const struct args *a, const struct identity *id)
{
    struct kv_op op = {.code = KV_CERT_REVOKE, .name = slice_str(id->serial), .name2 = slice_str(id->name)};
    int err = cli_call(client, &op, a->timeout_ms, NULL, NULL);
    if (err && err != -EALREADY) return call_failed(err);
    printf("%s %s %s\n", err ? "already revoked" : "revoked", id->serial, id->name);
    return EXIT_OK;
}

/* Revoking the origin of a certificate covers its earlier and later renewals. */
static int revoke_all(const struct args *a, const struct cluster *cluster, struct identity *targets, size_t n)
{
    struct cli_client client;
    struct identity self;
    int code = cli_identity(&self);
    if (code) return code;
    for (size_t i = 0; i < n; i++) {
        struct identity given = targets[i];
        serial_origin(given.origin.serial[0] ? given.origin.serial : given.serial, targets[i].serial);
        if (strcmp(targets[i].serial, self.origin.serial) == 0)
            return fail(EXIT_FAILED, "an identity cannot revoke itself; connect with another admin identity");
    }
    cli_client_open(&client, cluster, "cert revoke");
    for (size_t i = 0; i < n && !code; i++) code = revoke_one(&client, a, &targets[i]);
    cli_client_close(&client);
    return code;
}

static int run_revoke(struct args *a)
{
    struct buf targets = {0};
    struct cluster cluster;
    bool by_name = a->request.name != NULL;
    if ((a->file != NULL) + (a->serial[0] != '\0') + by_name != 1 || (a->request.ca && !by_name))
        return usage_error("cert", "revoke needs one of FILE, --serial HEX, or --name NAME with an optional --ca DIR");
    int code = cluster_parse("cert", a->cluster, &cluster);
    if (!code) code = find_targets(a, &cluster, &targets);
    if (!code) code = revoke_all(a, &cluster, (struct identity *)targets.p, targets.n / sizeof(struct identity));
    buf_free(&targets);
    return code;
}

/* Prints the revocations that follow `last`, and advances it. Returns their number or an error. */
static int list_page(struct cli_client *client, const struct args *a, char last[IDENTITY_SERIAL_MAX + 1])
{
    struct buf page = {0};
    int result =
        cli_call(client, &(struct kv_op){.code = KV_CERT_LIST, .name = slice_str(last)}, a->timeout_ms, NULL, &page);
    for (struct reader r = reader_of(buf_slice(&page)); result >= 0 && reader_left(&r);) {
        struct slice serial = get_slice16(&r), name = get_slice16(&r);
        result = r.bad ? QE_FRAME : result + 1;
        if (r.bad) break;
        snprintf(last, IDENTITY_SERIAL_MAX + 1, "%.*s", (int)serial.n, (const char *)serial.p);
        printf("revoked %s %.*s\n", last, (int)name.n, (const char *)name.p);
    }
    buf_free(&page);
    return result;
}

static int run_list(struct args *a)
{
    struct cluster cluster;
    struct cli_client client;
    char last[IDENTITY_SERIAL_MAX + 1] = "";
    int result = cluster_parse("cert", a->cluster, &cluster);
    if (result) return result;
    cli_client_open(&client, &cluster, "cert list");
    do result = list_page(&client, a, last);
    while (result > 0);
    cli_client_close(&client);
    return result ? call_failed(result) : EXIT_OK;
}

/* ---- the command line ---- */

static const char *take_role(void *role, const char *value)
{
    return identity_role_parse(value, role) ? NULL : "node, admin, read-write or read-only";
}

static const char *take_serial(void *serial, const char *value)
{
    static char needed[64];
    snprintf(needed, sizeof needed, "1 to %d hexadecimal digits", IDENTITY_SERIAL_MAX);
    return identity_serial_parse(value, serial) ? NULL : needed;
}

#define FIELD(member) OPTION_FIELD(struct args, member)

static const struct option_row options[] = {
    {"--ca DIR", OPTION_TEXT, FIELD(request.ca), "the directory of the CA", .verbs = "init issue revoke"},
    {"--name NAME", OPTION_TEXT, FIELD(request.name), "the name of the identity", .verbs = "issue revoke"},
    {"--role ROLE", OPTION_CALL, FIELD(request.role), "node, admin, read-write or read-only", .call = take_role,
     .verbs = "issue", .required = true},
    {"--volume PATH", OPTION_PATH, FIELD(volume), "confine the identity to this volume", .verbs = "issue"},
    {"--out FILE", OPTION_TEXT, FIELD(request.out), "where to write the identity", .verbs = "issue", .required = true},
    {"--days N", OPTION_NUMBER, FIELD(days), "the period of validity (default 3650 for a CA and 730 for an identity)",
     .min = 1, .max = DAYS_MAX, .verbs = "init issue"},
    {"--serial HEX", OPTION_CALL, FIELD(serial), "the serial number of the certificate to revoke", .call = take_serial,
     .verbs = "revoke"},
    {"--if-due", OPTION_ON, FIELD(if_due), "renew only if two thirds of the certificate's life have passed",
     .verbs = "renew"},
    OPTION_CLUSTER_ROWS(FIELD(cluster), .verbs = "renew revoke list"),
    {"--identity FILE", OPTION_NOTE, .help = "the identity with which to connect; revoke needs the role admin"},
    {"--timeout TIME", OPTION_TIME, FIELD(timeout_ms), "how long to wait for the cluster (default 10s)",
     .verbs = "renew revoke list"},
    {0},
};

static const struct command_line command_line = {
    .name = "cert", .usage = usage, .options = options, .verbs = "init issue show renew revoke list", .operands = 1};

/* In the order of command_line.verbs. */
static const struct verb {
    int (*run)(struct args *a);
    bool takes_file, needs_ca, needs_name;
} verbs[] = {
    {run_init, .needs_ca = true},     {run_issue, .needs_ca = true, .needs_name = true},
    {run_show, .takes_file = true},   {run_renew, .takes_file = true},
    {run_revoke, .takes_file = true}, {.run = run_list},
};

int cmd_cert(int argc, char **argv)
{
    struct args a = {.timeout_ms = TIMEOUT_MS};
    struct parsed_line parsed;
    int code = options_parse(&command_line, argc, argv, &a, &parsed);
    if (code) return code;
    const struct verb *verb = &verbs[parsed.verb];
    a.file = parsed.count ? parsed.operands[0] : NULL;
    a.request.lifetime = (int64_t)a.days * IO_DAY_S;
    if (a.file && !verb->takes_file) return usage_error("cert", "unexpected argument '%s'", a.file);
    if (verb->needs_ca && !a.request.ca) return usage_error("cert", "--ca is required");
    if (verb->needs_name && !a.request.name) return usage_error("cert", "--name is required");
    code = verb->run(&a);
    buf_free(&a.why);
    return fflush(stdout) ? fail(EXIT_FAILED, "cannot write the output: %s", err_text(-errno)) : code;
}
