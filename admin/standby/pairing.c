/* pairing.c - see pairing.h. */
#include "admin/standby/pairing.h"

#include <jansson.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "admin/client/identities/enroll.h"
#include "admin/client/files.h"
#include "admin/setup/identities.h"
#include "base/address.h"
#include "util/file.h"
#include "util/lz4_block.h"

#define PREPARED        "standby.new"
#define RETIRED         MACHINE_PAIRING ".old"
#define SETTINGS_FORMAT "{ss ss ss sI sI sb sb}"

/* ---- the settings ---- */

/* Returns false if the text had to be cut. */
static bool copy_text(char *out, size_t size, const char *text)
{
    size_t length = min_u64(strlen(text), size - 1);
    memcpy(out, text, length);
    out[length] = '\0';
    return !text[length];
}

static bool parse_settings(json_t *root, struct machine_path dir, struct pairing *out)
{
    const char *machine, *name, *via;
    json_int_t rate = 0, max_lag_s = 0;
    int skip_damaged = 0, pushes = 0;
    bool valid =
        root && json_unpack(root, SETTINGS_FORMAT, "machine", &machine, "name", &name, "via", &via, "rate", &rate,
                            "max_lag_seconds", &max_lag_s, "skip_damaged", &skip_damaged, "push", &pushes) == 0;
    *out = (struct pairing){
        .dir = dir,
        .pushes = pushes,
        .settings = {.rate = (uint64_t)rate, .max_lag_s = (uint64_t)max_lag_s, .skip_damaged = skip_damaged}};
    return valid && identity_id_parse(machine, out->settings.machine) && copy_text(out->via, sizeof out->via, via) &&
           copy_text(out->settings.name, sizeof out->settings.name, name);
}

static bool read_settings(struct machine_path dir, struct pairing *out)
{
    json_t *root = json_load_file(machine_path(dir.text, MACHINE_PAIRING_SETTINGS).text, 0, NULL);
    bool valid = parse_settings(root, dir, out);
    json_decref(root);
    return valid;
}

bool pairing_exists(const char *home) { return home[0] && access(machine_path(home, MACHINE_PAIRING).text, F_OK) == 0; }

int pairing_load(const char *home, struct pairing *out)
{
    if (!pairing_exists(home))
        return fail(EXIT_FAILED,
                    "this machine runs no standby service; use the machine on which `init --standby`, `standby follow` "
                    "or `standby push` was run, with its --dir if it has one");
    if (read_settings(machine_path(home, MACHINE_PAIRING), out)) return EXIT_OK;
    return fail(EXIT_FAILED, "cannot read the settings in %s; replace them with `quorumfs standby follow`",
                out->dir.text);
}

static void apply_options(struct pairing *pairing, const struct pairing_options *changes)
{
    if (changes->via) copy_text(pairing->via, sizeof pairing->via, changes->via);
    if (changes->rate != PAIRING_UNCHANGED) pairing->settings.rate = changes->rate;
    if (changes->max_lag_ms != PAIRING_UNCHANGED) pairing->settings.max_lag_s = changes->max_lag_ms / 1000;
    if (changes->skip_damaged != PAIRING_UNCHANGED) pairing->settings.skip_damaged = changes->skip_damaged;
}

static json_t *format_settings(const struct pairing *pairing)
{
    const struct standby_settings *settings = &pairing->settings;
    char machine[IDENTITY_ID_TEXT];
    return json_pack(SETTINGS_FORMAT, "machine", identity_id_format(settings->machine, machine), "name", settings->name,
                     "via", pairing->via, "rate", (json_int_t)settings->rate, "max_lag_seconds",
                     (json_int_t)settings->max_lag_s, "skip_damaged", settings->skip_damaged, "push", pairing->pushes);
}

bool pairing_has_changed(const struct pairing *pairing)
{
    struct pairing stored;
    if (!read_settings(pairing->dir, &stored)) return true;
    json_t *before = format_settings(pairing), *now = format_settings(&stored);
    bool changed = !json_equal(before, now);
    json_decref(before);
    json_decref(now);
    return changed;
}

int pairing_save(struct pairing *pairing, const struct pairing_options *changes)
{
    apply_options(pairing, changes);
    json_t *root = format_settings(pairing);
    char *text = json_dumps(root, JSON_INDENT(2));
    int code = text ? files_write(machine_path(pairing->dir.text, MACHINE_PAIRING_SETTINGS).text, slice_str(text), 0600)
                    : fail(EXIT_USAGE, "the address of the other cluster is not valid UTF-8");
    free(text);
    json_decref(root);
    return code;
}

/* The service may still be writing into the directory, so that is renamed first. */
static int uninstall(const char *home)
{
    const struct machine_path retired = machine_path(home, RETIRED);
    int err = file_remove_tree(retired.text);
    if (!err && rename(machine_path(home, MACHINE_PAIRING).text, retired.text) && errno != ENOENT) err = -errno;
    return err ? err : file_remove_tree(retired.text);
}

int pairing_remove(const char *home)
{
    int err = uninstall(home);
    return err ? fail(EXIT_FAILED, "cannot remove %s: %s", machine_path(home, MACHINE_PAIRING).text, err_text(err))
               : EXIT_OK;
}

/* ---- the cluster's copy of the settings ---- */

bool pairing_is_current(const struct pairing *pairing, const struct kv_site_state *state, const struct buf *standbys)
{
    if (pairing->pushes)
        return state->role != KV_SITE_STANDBY && standby_of_machine(standbys, pairing->settings.machine);
    return state->role == KV_SITE_STANDBY && !standby_is_displaced(state, pairing->settings.machine);
}

/* The copy also has the addresses of the other cluster, because --via applies only to that one. */
static json_t *format_copy(const struct pairing *pairing)
{
    struct cluster other;
    json_t *root = format_settings(pairing), *addresses = json_object();
    if (cluster_load(pairing->dir.text, &other)) other.n = 0;
    for (unsigned i = 0; i < other.n; i++) json_object_set_new(addresses, other.members[i].addr, json_true());
    json_object_set_new(root, "addresses", addresses);
    return root;
}

/* Returns NULL if there is none. */
static json_t *fetch_copy(struct standby_site *own)
{
    struct buf reply = {0};
    if (!own || standby_ask(own, &(struct kv_op){.code = KV_STANDBY_GET}, NULL, &reply)) return NULL;
    struct reader in = reader_of(buf_slice(&reply));
    get_slice16(&in);
    json_t *root = json_loadb((const char *)in.p, reader_left(&in), 0, NULL);
    buf_free(&reply);
    return root;
}

int pairing_store(const struct pairing *pairing, struct standby_site *own)
{
    struct kv_site_status status;
    struct buf standbys = {0};
    int err = standby_site_status(own, &status, &standbys);
    bool current = !err && pairing_is_current(pairing, &status.state, &standbys);
    buf_free(&standbys);
    if (!current) return err;
    json_t *wanted = format_copy(pairing), *present = fetch_copy(own);
    char *text = json_equal(wanted, present) ? NULL : json_dumps(wanted, JSON_COMPACT);
    if (text) err = standby_ask(own, &(struct kv_op){.code = KV_STANDBY_SET, .data = slice_str(text)}, NULL, NULL);
    free(text);
    json_decref(wanted);
    json_decref(present);
    return err;
}

/* The service may not have stored the last `standby set` yet. */
static void inherit_settings(const char *home, struct standby_site *own, const struct cluster *other,
                             struct pairing *out)
{
    struct pairing earlier;
    bool is_installed = read_settings(machine_path(home, MACHINE_PAIRING), &earlier);
    if (is_installed && own) pairing_store(&earlier, own);
    json_t *root = fetch_copy(own);
    if (!root && is_installed) root = format_copy(&earlier);
    if (parse_settings(root, out->dir, &earlier)) {
        out->settings = earlier.settings;
        for (unsigned i = 0; i < other->n; i++)
            if (json_object_get(json_object_get(root, "addresses"), other->members[i].addr))
                memcpy(out->via, earlier.via, sizeof out->via);
    }
    json_decref(root);
}

/* ---- connecting ---- */

static void fill_randomly(uint8_t *bytes, size_t size)
{
    for (size_t at = 0; at < size; at += sizeof(uint64_t)) store_u64(bytes + at, io_random());
}

static void use_gateway(const struct pairing *pairing, struct cluster *out)
{
    *out = (struct cluster){.n = 1};
    memcpy(out->members[0].addr, pairing->via, sizeof pairing->via);
}

int pairing_addresses(const struct pairing *pairing, struct cluster *out)
{
    use_gateway(pairing, out);
    int err = pairing->via[0] ? 0 : cluster_load(pairing->dir.text, out);
    return err ? fail(EXIT_FAILED, "cannot read %s/cluster: %s", pairing->dir.text, err_text(err)) : EXIT_OK;
}

int pairing_connect(const struct pairing *pairing, struct site *remote, struct site *local, struct standby_link *link)
{
    struct cluster cluster;
    int code = pairing_addresses(pairing, &cluster);
    if (code) return code;
    site_open(remote, pairing->pushes ? "the standby" : "the source", &cluster,
              machine_identity(pairing->dir.text, ROLE_READ_ONLY).text, pairing->via[0]);
    if (!local) return EXIT_OK;
    local->handle.title = pairing->pushes ? "the source" : "the standby";
    local->other = remote;
    remote->other = local;
    remote->deadline_s = local->deadline_s;
    *link = (struct standby_link){.source = pairing->pushes ? &local->handle : &remote->handle,
                                  .standby = pairing->pushes ? &remote->handle : &local->handle,
                                  .settings = pairing->settings,
                                  .pushes = pairing->pushes,
                                  .compress = lz4_block_compress};
    fill_randomly(link->random, sizeof link->random);
    return EXIT_OK;
}

bool pairing_withdraw(const struct pairing *pairing)
{
    struct kv_enroll_request request = {.kind = KV_ENROLL_REVOKE_MACHINE};
    struct enroll_result result;
    struct cluster other;
    struct site remote;
    if (pairing_addresses(pairing, &other) || pairing_connect(pairing, &remote, NULL, NULL)) return false;
    memcpy(request.id, pairing->settings.machine, sizeof request.id);
    int err = -ETIMEDOUT;
    /* The revocation may close the connection before the reply. The refusal of the next one then confirms it. */
    for (unsigned i = 0; i < 2 && err && err != QE_CERT_REVOKED; i++) {
        err = enroll_ask(remote.client.loop, &other, &request, ENROLL_TIMEOUT_MS, &result);
        buf_free(&result.bytes);
    }
    site_close(&remote);
    return !err || err == QE_CERT_REVOKED;
}

/* ---- a new pairing ---- */

static bool was_made_with(struct machine_path dir, const struct token *token, struct pairing *out)
{
    return read_settings(dir, out) && memcmp(out->settings.machine, token->grant.id, TOKEN_ID_BYTES) == 0;
}

static bool find_by_token(const char *home, const struct token *token, struct pairing *out)
{
    return was_made_with(machine_path(home, MACHINE_PAIRING), token, out) ||
           was_made_with(machine_path(home, PREPARED), token, out);
}

bool pairing_has_token(const char *home, const struct token *token)
{
    struct pairing pairing;
    return find_by_token(home, token, &pairing);
}

const char *pairing_token_command(const struct pairing_request *request)
{
    return request->pushes ? "quorumfs standby demote" : "quorumfs token create --standby";
}

/* The nonce of an earlier attempt stays, because the other cluster may have recorded it with the token. That of
 * the installed pairing proves to its source that this is the same standby. */
static int enroll(const char *home, const struct pairing *pairing, const struct pairing_request *request)
{
    struct machine m, installed;
    struct cluster members = request->members;
    if (pairing->via[0]) use_gateway(pairing, &members);
    int code = files_make_directory(pairing->dir.text, 0700);
    if (!code) code = files_remove(machine_path(pairing->dir.text, MACHINE_PAIRING_SETTINGS).text);
    if (!code) code = machine_load(pairing->dir.text, &m);
    if (code) return code;
    if (m.stage == STAGE_NONE) fill_randomly(m.nonce, sizeof m.nonce);
    if (m.stage == STAGE_NONE && pairing_exists(home) &&
        machine_load(machine_path(home, MACHINE_PAIRING).text, &installed) == EXIT_OK && installed.stage != STAGE_NONE)
        memcpy(m.nonce, installed.nonce, sizeof m.nonce);
    m.role = ROLE_READ_ONLY;
    code = machine_save(&m, STAGE_STARTED);
    return code ? code : identities_request(&m, &request->token, pairing_token_command(request), &members);
}

/* A standby has the name of its certificate, or else that of the host to which this machine pushes. */
static int choose_name(struct pairing *pairing, const struct pairing_request *request)
{
    struct identity own;
    struct address other;
    struct buf why = {0};
    int err = io_cert_read(machine_identity(pairing->dir.text, ROLE_READ_ONLY).text, &own, &why);
    int code = err ? fail(EXIT_FAILED, "cannot read the new identity: %s", (char *)why.p) : EXIT_OK;
    buf_free(&why);
    bool by_host = request->pushes && address_parse(request->members.members[0].addr, &other) && other.host[0];
    if (!code) copy_text(pairing->settings.name, sizeof pairing->settings.name, by_host ? other.host : own.name);
    return code;
}

int pairing_prepare(const char *home, struct standby_site *own, const struct pairing_request *request,
                    struct pairing *out)
{
    int code = EXIT_OK;
    if (!find_by_token(home, &request->token, out)) {
        *out = (struct pairing){.dir = machine_path(home, PREPARED), .settings.max_lag_s = KV_STANDBY_MAX_LAG_S};
        inherit_settings(home, own, &request->members, out);
        memcpy(out->settings.machine, request->token.grant.id, TOKEN_ID_BYTES);
        apply_options(out, &request->options);
        code = enroll(home, out, request);
    }
    out->pushes = request->pushes;
    if (!code) code = choose_name(out, request);
    return code ? code : pairing_save(out, &request->options);
}

/* The service runs as the node's user, who owns the machine's identities. */
int pairing_install(const char *home, const struct pairing *pairing)
{
    const char *dir = pairing->dir.text;
    const struct machine_path installed = machine_path(home, MACHINE_PAIRING);
    const struct machine_path files[] = {machine_identity(dir, ROLE_READ_ONLY),
                                         machine_path(dir, MACHINE_TLS),
                                         machine_path(dir, "machine"),
                                         machine_path(dir, "cluster"),
                                         machine_path(dir, MACHINE_PAIRING_SETTINGS),
                                         pairing->dir};
    struct stat owner;
    if (strcmp(dir, installed.text) == 0) return EXIT_OK;
    int err = stat(machine_path(home, MACHINE_TLS).text, &owner) ? -errno : 0;
    for (size_t i = 0; !err && owner.st_uid != geteuid() && i < sizeof files / sizeof *files; i++)
        if (lchown(files[i].text, owner.st_uid, owner.st_gid)) err = -errno;
    if (!err) err = uninstall(home);
    if (!err) err = rename(dir, installed.text) ? -errno : file_sync_parent(installed.text);
    return err ? fail(EXIT_FAILED, "cannot install %s: %s; repeat the command", installed.text, err_text(err))
               : EXIT_OK;
}
