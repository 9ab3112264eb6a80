/* cert.c - `quorumfs cert`: creates a CA, and issues, renews and revokes identities. */
#include "cli/admin/revoke.h"
#include "admin/client/identities/identity.h"
#include "cli/options.h"
#include "admin/client/identities/enroll.h"
#include "admin/client/host/machine.h"
#include "admin/client/identities/renewal.h"
#include "io/tls/authority.h"

#define CA_DAYS    3650
#define DAYS_MAX   36500
#define TIMEOUT_MS 10000

static const char usage[] =
    "usage: quorumfs cert init --ca DIR [--days N]\n"
    "       quorumfs cert issue --ca DIR --name NAME --role ROLE --out FILE [--volume PATH] [--days N]\n"
    "       quorumfs cert show FILE\n"
    "       quorumfs cert renew [-C CLUSTER] [--if-due] [FILE]\n"
    "       quorumfs cert revoke [-C CLUSTER] (FILE | --serial HEX | --machine ID | [--ca DIR] --name NAME)\n"
    "       quorumfs cert list [-C CLUSTER] [--machines]\n"
    "\n"
    "  init     create a certificate authority (CA) in DIR\n"
    "  issue    write a new identity: one file with a key, its certificate and the CA certificate\n"
    "  show     print the name, role, serial number and expiry of a certificate\n"
    "  renew    replace the key and certificate of an identity, with the help of a node that holds the CA\n"
    "  revoke   make all nodes reject a certificate and its renewals, or a whole machine\n"
    "  list     print the certificates that the cluster has revoked\n";

struct args {
    struct io_cert_request request;
    const char *file, *volume, *cluster, *machine;
    char serial[IDENTITY_SERIAL_MAX + 1];
    uint64_t timeout_ms, days;
    bool if_due, machines;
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

/* An identity that replaces one from `init` or `join` belongs to that machine, whatever its name is. */
static int find_owner(struct io_cert_request *request)
{
    const char *slash = strrchr(request->out, '/'), *file = slash ? slash + 1 : request->out;
    char dir[PATH_MAX + 3];
    struct machine m;
    snprintf(dir, sizeof dir, "%.*s..", (int)min_u64((uint64_t)(file - request->out), PATH_MAX), request->out);
    if (strcmp(file, strrchr(machine_identity("", request->role).text, '/') + 1) != 0 || !machine_exists(dir))
        return EXIT_OK;
    int code = machine_load(dir, &m);
    if (!code && m.stage >= STAGE_ENROLLED && m.stage != STAGE_LEFT) memcpy(request->machine, m.token, sizeof m.token);
    return code;
}

static int run_issue(struct args *a)
{
    struct identity id, subject = {.role = a->request.role};
    int code = a->volume ? cli_identity_confine("cert", &subject, a->volume) : EXIT_OK;
    if (!code) code = find_owner(&a->request);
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

static int run_revoke(struct args *a)
{
    struct revoke_target t = {.file = a->file,
                              .serial = a->serial[0] ? a->serial : NULL,
                              .machine = a->machine,
                              .name = a->request.name,
                              .ca = a->request.ca};
    struct cluster cluster;
    if (!!t.file + !!t.serial + !!t.machine + !!t.name != 1 || (t.ca && !t.name))
        return usage_error(
            "cert", "revoke needs one of FILE, --serial HEX, --machine ID, or --name NAME with an optional --ca DIR");
    if (t.machine && !enroll_id_prefix_valid(t.machine))
        return usage_error("cert", "--machine needs an id from `quorumfs cert list --machines`, not '%s'", t.machine);
    int code = cluster_parse("cert", a->cluster, &cluster);
    cluster.patient = true;
    return code ? code : revoke_run(&cluster, &t, a->timeout_ms);
}

static int run_list(struct args *a)
{
    struct cluster cluster;
    int code = cluster_parse("cert", a->cluster, &cluster);
    cluster.patient = true;
    if (code) return code;
    return (a->machines ? revoke_list_machines : revoke_list_certificates)(&cluster, a->timeout_ms);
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
    {"--name NAME", OPTION_TEXT, FIELD(request.name), "the name of the identity", .verbs = "issue revoke",
     .once = true},
    {"--role ROLE", OPTION_CALL, FIELD(request.role), "node, admin, read-write or read-only", .call = take_role,
     .verbs = "issue", .required = true},
    {"--volume PATH", OPTION_PATH, FIELD(volume), "confine the identity to this volume", .verbs = "issue"},
    {"--out FILE", OPTION_TEXT, FIELD(request.out), "where to write the identity", .verbs = "issue", .required = true},
    {"--days N", OPTION_NUMBER, FIELD(days), "the period of validity (default 3650 for a CA and 730 for an identity)",
     .min = 1, .max = DAYS_MAX, .verbs = "init issue"},
    {"--serial HEX", OPTION_CALL, FIELD(serial), "the serial number of the certificate to revoke", .call = take_serial,
     .verbs = "revoke"},
    {"--machine ID", OPTION_TEXT, FIELD(machine), "the machine to revoke, with all its identities and tokens",
     .verbs = "revoke", .once = true},
    {"--machines", OPTION_ON, FIELD(machines), "list the machines that have joined or connected, with their ids",
     .verbs = "list"},
    {"--if-due", OPTION_ON, FIELD(if_due), "renew only if two thirds of the certificate's life have passed",
     .verbs = "renew"},
    OPTION_CLUSTER_ROWS(FIELD(cluster), .verbs = "renew revoke list"),
    {"--identity FILE", OPTION_NOTE, .help = "the identity with which to connect; revoke needs the role admin",
     .verbs = "renew revoke list"},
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
