/* status_parse.c - see kv/status.h. */
#include "kv/status.h"

#include <stdlib.h>

#include "kv/proto/quota.h"
#include "kv/proto/standby.h"

#define FIELD(field, shown) .name = #field, .offset = offsetof(struct status, field), .page = STATUS_##shown

const struct status_field status_fields[] = {
#define TEXT(field, shown)   {FIELD(field, shown), .is_text = true},
#define NUMBER(field, shown) {FIELD(field, shown)},
#define METRIC(field, shown, type, title, text)                                                                        \
    {FIELD(field, shown), .kind = STATUS_##type, .metric = (title), .help = (text)},
#include "kv/status_fields.def"
    {0},
};

const struct status_field *status_field_find(const char *name)
{
    for (const struct status_field *field = status_fields; field->name; field++)
        if (field->name[0] == name[0] && strcmp(field->name, name) == 0) return field;
    return NULL;
}

struct status_number status_field_number(const struct status *s, const struct status_field *field)
{
    check(!field->is_text);
    return *(const struct status_number *)((const char *)s + field->offset);
}

const char *status_field_text(const struct status *s, const struct status_field *field)
{
    check(field->is_text);
    return *(const char *const *)((const char *)s + field->offset);
}

uint64_t status_cluster_id(const struct status *s) { return s->cluster ? strtoull(s->cluster, NULL, 16) : 0; }

struct status_link status_link_to(const struct status *s, uint64_t peer)
{
    for (size_t i = 0; i < s->links.n; i++)
        if (s->links.v[i].peer == peer) return s->links.v[i];
    return (struct status_link){0};
}

/* ---- words ---- */

struct parser {
    struct status *out;
    char *rest;                /* of the current line */
    bool bad;                  /* the line is malformed */
    struct status_mount mount; /* the details that precede the name of a mount */
    bool disconnected;
};

static struct status_number number_of(const char *text)
{
    struct status_number n = {.known = *text != '\0'};
    for (; *text; text++)
        if (*text < '0' || *text > '9' || __builtin_mul_overflow(n.value, 10, &n.value) ||
            __builtin_add_overflow(n.value, *text - '0', &n.value))
            return (struct status_number){0};
    return n;
}

/* Terminates the text at the next separator, and advances *rest beyond it. */
static char *split(char **rest, char separator)
{
    char *start = *rest, *end = strchr(start, separator);
    *rest = end ? end + 1 : start + strlen(start);
    if (end) *end = '\0';
    return start;
}

static const char *word(struct parser *p)
{
    p->bad |= !*p->rest;
    return split(&p->rest, ' ');
}

static uint64_t number(struct parser *p)
{
    struct status_number n = number_of(word(p));
    p->bad |= !n.known;
    return n.value;
}

/* Decodes the rest of the line in place. */
static const char *hex_text(struct parser *p)
{
    struct buf bytes = {0};
    status_decode_hex(p->rest, &bytes);
    put_u8(&bytes, 0);
    memcpy(p->rest, bytes.p, bytes.n);
    buf_free(&bytes);
    return p->rest;
}

/* Takes the words of an enum in its order, without the value 0. */
#define DECODE(text, ...) decode(text, (const char *const[]){__VA_ARGS__, NULL})

static unsigned decode(const char *text, const char *const *words)
{
    for (unsigned i = 0; words[i]; i++)
        if (status_is(text, words[i])) return i + 1;
    return 0;
}

static struct status_decoded decode_fields(const struct status *s)
{
    return (struct status_decoded){.standing = DECODE(s->standing, "unformed", "fenced", "voter"),
                                   .file_data = DECODE(s->file_data, "checking", "refilling", "incomplete", "complete"),
                                   .scrub_state = DECODE(s->scrub_state, "idle", "waiting", "running"),
                                   .site = DECODE(s->site, "standby", "demoted"),
                                   .leads = status_is(s->role, "leader"),
                                   .disk_is_late = status_is(s->disk, "late"),
                                   .uses_tls = status_is(s->tls, "on")};
}

/* ---- numbered lines ---- */

/* The capacity of a list is the next power of two. */
static void *grown(void *rows, size_t count, size_t size)
{
    return count & (count - 1) ? rows : xrealloc(rows, (count ? 2 * count : 1) * size);
}

#define APPEND(list, row) ((list).v = grown((list).v, (list).n, sizeof *(list).v), (list).v[(list).n++] = (row))

static void take_member(struct parser *p, uint64_t id)
{
    struct status_member member = {.id = id, .seat = word(p)};
    member.decoded_seat = DECODE(member.seat, "voter", "learner", "joining", "leaving");
    member.fenced = status_is(word(p), "fenced");
    member.addr = p->rest;
    if (!p->bad && strlen(member.addr) < ADDR_MAX) APPEND(p->out->members, member);
}

static void take_peer(struct parser *p, uint64_t id)
{
    struct status_peer peer = {.id = id, .state = word(p)};
    peer.needs_checkpoint = status_is(peer.state, "snapshot");
    peer.match = number(p);
    peer.silent = !status_is(word(p), "recent");
    if (!p->bad) APPEND(p->out->peers, peer);
}

static void take_link(struct parser *p, uint64_t id)
{
    struct status_link link = {.peer = id, .state = word(p)};
    link.decoded_state = DECODE(link.state, "ok", "lossy", "slow", "down");
    link.rate = number(p);
    link.backlog_seconds = number(p);
    if (!p->bad) APPEND(p->out->links, link);
}

static void take_host(struct parser *p, uint64_t id)
{
    struct status_host host = {id, p->rest};
    APPEND(p->out->hosts, host);
}

static void take_zone(struct parser *p, uint64_t id)
{
    for (size_t i = 0; i < p->out->members.n; i++)
        if (p->out->members.v[i].id == id) p->out->members.v[i].zone = p->rest;
}

static void take_silence(struct parser *p, uint64_t id)
{
    struct status_silence silence = {.seconds = number(p), .is_silent = true};
    silence.is_exact = status_is(p->rest, "exactly");
    for (size_t i = 0; !p->bad && i < p->out->members.n; i++)
        if (p->out->members.v[i].id == id) p->out->members.v[i].silence = silence;
}

static int decode_disk_state(const char *text)
{
    for (enum log_disk_state state = LOG_DISK_OK; state <= LOG_DISK_FOREIGN; state++)
        if (strcmp(text, log_disk_state_name(state)) == 0) return (int)state;
    return -1;
}

/* A state of a later release counts as a fault. */
static void take_disk(struct parser *p, uint64_t id)
{
    struct status_disk disk = {.number = (unsigned)id, .state = word(p)};
    disk.decoded_state = decode_disk_state(disk.state);
    disk.faulty = disk.decoded_state < 0 || disk.decoded_state >= LOG_DISK_MISSING;
    disk.size = number(p);
    disk.free = number(p);
    disk.used = number(p);
    disk.path = disk.exact_path = p->rest;
    if (!p->bad) APPEND(p->out->disks, disk);
}

static void take_disk_path(struct parser *p, uint64_t id)
{
    if (p->out->disks.n) p->out->disks.v[p->out->disks.n - 1].exact_path = hex_text(p);
}

static void take_disk_note(struct parser *p, uint64_t id)
{
    for (size_t i = 0; i < p->out->disks.n; i++)
        if (p->out->disks.v[i].number == id) p->out->disks.v[i].note = p->rest;
}

/* The command of an unknown step stays as the node has written it. */
static void take_disk_advice(struct parser *p, uint64_t id)
{
    uint64_t step = number(p), cause_bytes = number(p), command_at = number(p);
    for (size_t i = 0; i < p->out->disks.n && !p->bad; i++) {
        struct status_disk *disk = &p->out->disks.v[i];
        if (disk->number != id || !disk->note || max_u64(cause_bytes, command_at) > strlen(disk->note)) continue;
        disk->advice = (struct disk_advice){.cause_bytes = (uint32_t)cause_bytes};
        if (step >= DISK_STEPS) continue;
        disk->advice.step = (enum disk_step)step;
        disk->advice.command_at = (uint32_t)command_at;
    }
}

static void take_disk_errors(struct parser *p, uint64_t id)
{
    uint64_t read = number(p), write = number(p), checksum = number(p);
    for (size_t i = 0; i < p->out->disks.n && !p->bad; i++) {
        struct status_disk *disk = &p->out->disks.v[i];
        if (disk->number != id) continue;
        disk->read_errors = (struct status_number){.known = true, .value = read};
        disk->write_errors = (struct status_number){.known = true, .value = write};
        disk->checksum_errors = (struct status_number){.known = true, .value = checksum};
    }
}

static void take_disk_errors_since(struct parser *p, uint64_t id)
{
    if (p->out->disks.n) p->out->disks.v[p->out->disks.n - 1].errors_since = number(p);
}

static void take_mount_expires(struct parser *p, uint64_t id) { p->mount.expires = (int64_t)(number(p) & INT64_MAX); }

static void take_mount_connected(struct parser *p, uint64_t id) { p->disconnected = status_is(p->rest, "0"); }

static void take_mount_kept(struct parser *p, uint64_t id)
{
    p->mount.kept_files = number(p);
    p->mount.kept_bytes = number(p);
    p->mount.kept_paths = p->rest;
}

static void take_mount_mode(struct parser *p, uint64_t id) { p->mount.mode = p->rest; }

static void take_mount(struct parser *p, uint64_t id)
{
    p->mount.name = p->rest;
    if (!p->disconnected) APPEND(p->out->connected_mounts, p->mount);
    p->mount = (struct status_mount){0};
    p->disconnected = false;
}

static void take_client(struct parser *p, uint64_t id)
{
    struct status_client client = {.id = id, .mount = status_is(word(p), "mount")};
    client.connections = number(p);
    for (unsigned i = 0; i < STATUS_CLIENT_COUNTERS; i++) client.counts[i] = number(p);
    client.version = word(p);
    client.host = word(p);
    client.identity = word(p);
    client.name = p->rest;
    if (!p->bad) APPEND(p->out->active_clients, client);
}

static void take_volume(struct parser *p, uint64_t id)
{
    struct status_volume row = {.volume.id = id};
    row.volume.used.bytes = number(p);
    row.volume.limit.bytes = number(p);
    row.volume.used.files = number(p);
    row.volume.limit.files = number(p);
    row.path = row.exact_path = p->rest;
    if (!p->bad) APPEND(p->out->volumes, row);
}

static void take_volume_path(struct parser *p, uint64_t id)
{
    if (p->out->volumes.n) p->out->volumes.v[p->out->volumes.n - 1].exact_path = hex_text(p);
}

static void take_volume_public(struct parser *p, uint64_t id)
{
    if (p->out->volumes.n) p->out->volumes.v[p->out->volumes.n - 1].has_public_keys = true;
}

static void take_volume_holder(struct parser *p, uint64_t id)
{
    const uint64_t holding = number(p);
    if (p->bad || !p->out->volumes.n || holding > STATUS_HOLDER_GONE) return;
    p->out->volumes.v[p->out->volumes.n - 1].holding = (enum status_holding)holding;
    p->out->volumes.v[p->out->volumes.n - 1].holder = hex_text(p);
}

static void take_volume_unfinished(struct parser *p, uint64_t id)
{
    if (!number(p) || !p->out->volumes.n) return;
    p->out->volumes.v[p->out->volumes.n - 1].volume.unfinished = true;
    p->out->volumes.v[p->out->volumes.n - 1].advice = hex_text(p);
}

static void take_volume_service(struct parser *p, uint64_t id)
{
    if (!number(p) || !p->out->volumes.n) return;
    const size_t bytes = strlen(p->rest) / 2;
    p->out->volumes.v[p->out->volumes.n - 1].service = slice_of(hex_text(p), bytes);
}

/* account.ID BYTES MAX_BYTES FILES MAX_FILES RETAINED MAX_RETAINED REFUSED */
static void take_account(struct parser *p, uint64_t id)
{
    struct kv_quota row = {.account.id = id};
    row.account.used.bytes = number(p);
    row.account.limit.bytes = number(p);
    row.account.used.files = number(p);
    row.account.limit.files = number(p);
    row.retained = number(p);
    row.account.limit.retained = number(p);
    row.refused = number(p);
    if (!p->bad) APPEND(p->out->accounts, row);
}

static void take_account_omitted(struct parser *p, uint64_t id) { p->out->accounts_omitted += number(p); }

static void take_standby(struct parser *p, uint64_t id)
{
    struct status_standby standby = {.lag_seconds = number(p)};
    standby.max_lag_seconds = number(p);
    standby.left = number(p);
    standby.skipped = number(p);
    standby.has_copy = number(p);
    standby.name = p->rest;
    if (!p->bad) APPEND(p->out->standbys, standby);
}

static void take_standby_error(struct parser *p, uint64_t id)
{
    if (!id || id > p->out->standbys.n) return;
    struct status_standby *standby = &p->out->standbys.v[id - 1];
    standby->error = p->rest;
    standby->cause = kv_standby_cause_of(standby->error);
    standby->unreached = kv_standby_fault_of(standby->error) == KV_FAULT_UNREACHED;
}

static void take_standby_damaged(struct parser *p, uint64_t id)
{
    if (id && id <= p->out->standbys.n) p->out->standbys.v[id - 1].damaged = number(p);
}

static void take_standby_link(struct parser *p, uint64_t id)
{
    if (!id || id > p->out->standbys.n) return;
    p->out->standbys.v[id - 1].dialer = number(p);
    p->out->standbys.v[id - 1].promoted = number(p);
}

static void take_standby_former(struct parser *p, uint64_t id)
{
    const struct status_standby standby = {.name = p->rest};
    APPEND(p->out->former_standbys, standby);
}

static void take_standby_omits(struct parser *p, uint64_t id)
{
    const bool by_option = number(p) == FS_VOLUME_NO_STANDBY;
    for (size_t i = 0; i < p->out->volumes.n; i++) {
        struct fs_volume *volume = &p->out->volumes.v[i].volume;
        if (volume->id == id) *(by_option ? &volume->no_standby : &volume->no_snapshots) = true;
    }
}

static void take_loss(struct parser *p, uint64_t id)
{
    struct status_loss loss = {.offset = number(p)};
    loss.length = number(p);
    loss.name = p->rest;
    if (!p->bad) APPEND(p->out->losses, loss);
}

static const struct {
    const char *prefix;
    void (*take)(struct parser *p, uint64_t id);
} numbered[] = {
    {"account", take_account},
    {"account_omitted", take_account_omitted},
    {"client", take_client},
    {"disk", take_disk},
    {"disk_advice", take_disk_advice},
    {"disk_errors", take_disk_errors},
    {"disk_errors_since", take_disk_errors_since},
    {"disk_note", take_disk_note},
    {"disk_path", take_disk_path},
    {"host", take_host},
    {"link", take_link},
    {"lost", take_loss},
    {"member", take_member},
    {"mount", take_mount},
    {"mount_connected", take_mount_connected},
    {"mount_expires", take_mount_expires},
    {"mount_kept", take_mount_kept},
    {"mount_mode", take_mount_mode},
    {"peer", take_peer},
    {"silence", take_silence},
    {"standby", take_standby},
    {"standby_damaged", take_standby_damaged},
    {"standby_error", take_standby_error},
    {"standby_former", take_standby_former},
    {"standby_link", take_standby_link},
    {"standby_omits", take_standby_omits},
    {"volume", take_volume},
    {"volume_holder", take_volume_holder},
    {"volume_service", take_volume_service},
    {"volume_service_details", take_volume_service},
    {"volume_unfinished", take_volume_unfinished},
    {"volume_path", take_volume_path},
    {"volume_public", take_volume_public},
    {"zone", take_zone},
};

static void take_numbered(struct parser *p, char *key)
{
    const char *prefix = split(&key, '.');
    struct status_number id = number_of(key);
    for (size_t i = 0; id.known && i < sizeof numbered / sizeof *numbered; i++)
        if (strcmp(prefix, numbered[i].prefix) == 0) numbered[i].take(p, id.value);
}

/* ---- the whole text ---- */

static void take_field(struct status *s, const struct status_field *field, const char *value)
{
    void *member = (char *)s + field->offset;
    if (field->is_text && !status_field_text(s, field)) *(const char **)member = value;
    if (!field->is_text && !status_field_number(s, field).known) *(struct status_number *)member = number_of(value);
}

void status_decode_hex(const char *digits, struct buf *out)
{
    for (; digits[0] && digits[1]; digits += 2)
        put_u8(out, (uint8_t)strtoull((char[]){digits[0], digits[1], 0}, NULL, 16));
}

static struct kv_copies_status *decode_copies(const char *digits)
{
    struct kv_copies_status *copies = xcalloc(1, sizeof *copies);
    struct buf bytes = {0};
    status_decode_hex(digits, &bytes);
    bool valid = bytes.n && kv_copies_status_decode(buf_slice(&bytes), copies) == 0;
    buf_free(&bytes);
    if (valid) return copies;
    free(copies);
    return NULL;
}

/* `strings` has two copies of the text: one that is cut into keys and values, and one that is cut into words. */
void status_parse(struct slice text, struct status *out)
{
    struct parser p = {.out = out};
    size_t size = text.n + 1;
    status_free(out);
    if (!text.n) return;
    out->strings = memcpy(xcalloc(2, size), text.p, text.n);
    for (char *rest = out->strings; *rest;) {
        char *value = split(&rest, '\n');
        if (!strchr(value, ' ')) continue;
        char *key = split(&value, ' ');
        APPEND(out->lines, ((struct status_line){key, value}));
        const struct status_field *field = status_field_find(key);
        if (field) {
            take_field(out, field, value);
            continue;
        }
        p.rest = value + size;
        p.bad = false;
        take_numbered(&p, memcpy(key + size, key, (size_t)(rest - key)));
    }
    out->decoded = decode_fields(out);
    if (out->copies_status) out->copies = decode_copies(out->copies_status);
}

void status_free(struct status *s)
{
    free(s->copies);
    free(s->members.v);
    free(s->peers.v);
    free(s->links.v);
    free(s->hosts.v);
    free(s->disks.v);
    free(s->connected_mounts.v);
    free(s->active_clients.v);
    free(s->volumes.v);
    free(s->accounts.v);
    free(s->standbys.v);
    free(s->former_standbys.v);
    free(s->losses.v);
    free(s->lines.v);
    free(s->strings);
    memset(s, 0, sizeof *s);
}
