/* status.h (public) - the status of a node. It travels as lines of "KEY VALUE", and readers parse it once into struct
 * status.
 *
 * Any field can be missing, because the node may not have replied or may run another release. A missing text is NULL,
 * and a missing number is not `known`. */
#ifndef QFS_KV_STATUS_H
#define QFS_KV_STATUS_H

#include <inttypes.h>

#include "base/disk_advice.h"
#include "base/format.h"
#include "kv/kv.h"

struct status_number {
    bool known;
    uint64_t value;
};

struct status_line {
    const char *key, *value;
};

/* The parser decodes the words on which readers decide, and keeps their text for display. The value 0 stands for a
 * word that is missing, or that only a later release knows. */
enum status_seat {
    STATUS_SEAT_OTHER,
    STATUS_SEAT_VOTER,
    STATUS_SEAT_LEARNER,
    STATUS_SEAT_JOINING,
    STATUS_SEAT_LEAVING
};
enum status_standing { STATUS_STANDING_OTHER, STATUS_UNFORMED, STATUS_FENCED, STATUS_VOTER };
enum status_data {
    STATUS_DATA_OTHER,
    STATUS_DATA_CHECKING,
    STATUS_DATA_REFILLING,
    STATUS_DATA_INCOMPLETE,
    STATUS_DATA_COMPLETE,
};
enum status_scrub { STATUS_SCRUB_OTHER, STATUS_SCRUB_IDLE, STATUS_SCRUB_WAITING, STATUS_SCRUB_RUNNING };
enum status_site { STATUS_SITE_OTHER, STATUS_SITE_STANDBY, STATUS_SITE_DEMOTED };
enum status_link_state { STATUS_LINK_OTHER, STATUS_LINK_OK, STATUS_LINK_LOSSY, STATUS_LINK_SLOW, STATUS_LINK_DOWN };

struct status_decoded {
    enum status_standing standing;
    enum status_data file_data;
    enum status_scrub scrub_state;
    enum status_site site;
    bool leads, disk_is_late, uses_tls;
};

struct status_silence {
    uint64_t seconds;
    bool is_silent; /* The member sends no reports. */
    bool is_exact;  /* Otherwise the process has never heard from it, and knows only what a leader has recorded. */
};

/* member.ID SEAT fenced|sound ADDRESS, followed by zone.ID NAME and silence.ID SECONDS exactly|or more */
struct status_member {
    uint64_t id;
    const char *seat, *addr;
    const char *zone; /* NULL unless the operator has named it */
    struct status_silence silence;
    enum status_seat decoded_seat;
    bool fenced;
};

/* peer.ID STATE MATCH recent|silent */
struct status_peer {
    uint64_t id, match;
    const char *state;
    bool silent, needs_checkpoint;
};

/* link.ID STATE RATE BACKLOG */
struct status_link {
    uint64_t peer;
    const char *state; /* of the direction towards the peer */
    enum status_link_state decoded_state;
    uint64_t rate;            /* bytes per second; 0 if it has not been measured */
    uint64_t backlog_seconds; /* that the peer needs to catch up; only the leader knows them */
};

/* host.ID NAME */
struct status_host {
    uint64_t id;
    const char *name;
};

/* disk.N STATE SIZE FREE USED PATH, followed by disk_note.N NOTE, disk_advice.N STEP CAUSE_BYTES COMMAND_AT and
 * disk_errors.N READ WRITE CHECKSUM */
struct status_disk {
    unsigned number; /* 0 holds the data directory, and the others are stores */
    const char *state, *path;
    const char *exact_path;    /* see struct status_volume; the line is disk_path.N */
    const char *note;          /* the cause of a fault and the next step, or NULL */
    struct disk_advice advice; /* Its positions lie within the note. */
    int decoded_state;         /* an enum log_disk_state, or -1 */
    uint64_t size, free, used;
    struct status_number read_errors, write_errors, checksum_errors;
    uint64_t errors_since; /* from disk_errors_since.N TIME; 0 if the counters restart with the node */
    bool faulty;
};

/* mount.N NAME, preceded by mount_expires.N TIME, mount_connected.N 0, mount_kept.N FILES BYTES PATHS and
 * mount_mode.N MODE */
struct status_mount {
    const char *name, *mode;         /* mode: NULL if the mount has not reported it */
    int64_t expires;                 /* of its certificate; 0 if it has none */
    uint64_t kept_files, kept_bytes; /* pages of mappings that the cluster has refused */
    const char *kept_paths;          /* of some of those files, separated by tabs; may be NULL */
};

enum status_client_counter {
    STATUS_CLIENT_OPERATIONS,
    STATUS_CLIENT_READ_BYTES,
    STATUS_CLIENT_WRITE_BYTES,
    STATUS_CLIENT_RECALLS,
    STATUS_CLIENT_WAITS,
    STATUS_CLIENT_WAIT_US,
    STATUS_CLIENT_COUNTERS,
};

/* client.ID mount|client CONNECTIONS COUNTER... VERSION HOST IDENTITY NAME, where "-" is a missing text */
struct status_client {
    uint64_t id; /* the same on every node */
    bool mount;
    uint64_t connections, counts[STATUS_CLIENT_COUNTERS];
    const char *version, *host, *identity, *name;
};

/* A holder is silent after 10 s, and gone once its session has expired. */
enum status_holding { STATUS_NO_HOLDER, STATUS_HOLDER_LIVE, STATUS_HOLDER_SILENT, STATUS_HOLDER_GONE };

/* volume.ID BYTES MAX_BYTES FILES MAX_FILES PATH, standby_omits.ID if standbys lack its files, and
 * volume_public.ID if it has keys that every user can read. Then volume_holder.ID HOLDING HEX has the name of its
 * holder, volume_unfinished.ID 1 HEX has its advice, and volume_service.ID 1 HEX has its service. */
struct status_volume {
    struct fs_volume volume;
    const char *path;
    /* `path` may be cut short, and has ? for control characters. A following line volume_path.ID HEX then has this. */
    const char *exact_path;
    bool has_public_keys;
    enum status_holding holding;
    const char *holder, *advice; /* or NULL */
    struct slice service;        /* for kv_service_decode(), or empty */
};

/* lost.N OFFSET LENGTH NAME */
struct status_loss {
    uint64_t offset, length;
    const char *name;
};

/* standby.N LAG MAX_LAG LEFT SKIPPED HAS_COPY NAME, followed by standby_error.N TEXT and standby_link.N DIALER
 * PROMOTED, and on its source by standby_damaged.N 1 */
struct status_standby {
    uint64_t lag_seconds, max_lag_seconds, left, skipped;
    uint64_t dialer; /* the node of this cluster that runs the transfers, or 0 */
    bool has_copy, promoted, damaged;
    const char *name, *error; /* error: NULL if the last transfer worked */
    struct slice cause;       /* the part of the error that is free of file names */
    bool unreached;           /* The transfer gets no reply from one of the clusters. */
};

#define STATUS_LIST(type)                                                                                              \
    struct {                                                                                                           \
        struct type *v;                                                                                                \
        size_t n;                                                                                                      \
    }

/* A zeroed struct is the status of a node that has not replied. */
struct status {
#define TEXT(name, page)   const char *name;
#define NUMBER(name, page) struct status_number name;
#define METRIC(name, ...)  struct status_number name;
#include "kv/status_fields.def"
    struct status_decoded decoded;
    struct kv_copies_status *copies; /* the decoded copies_status, which only a leader has; or NULL */
    STATUS_LIST(status_member) members;
    STATUS_LIST(status_peer) peers;
    STATUS_LIST(status_link) links;
    STATUS_LIST(status_host) hosts;
    STATUS_LIST(status_disk) disks;
    STATUS_LIST(status_mount) connected_mounts; /* A session outlives a crash of its machine for a while. */
    STATUS_LIST(status_client) active_clients;
    STATUS_LIST(status_volume) volumes;
    STATUS_LIST(kv_quota) accounts; /* those that a warning may name; see kv/proto/quota.h */
    uint64_t accounts_omitted;      /* further ones that need a warning; the sum of account_omitted.REFUSED COUNT */
    STATUS_LIST(status_standby) standbys;
    STATUS_LIST(status_standby) former_standbys; /* standby_former.N NAME, on a cluster that is itself a standby now */
    STATUS_LIST(status_loss) losses;
    STATUS_LIST(status_line) lines; /* all of them, including those of later releases */
    char *strings;                  /* owns every text above */
};

/* Replaces the contents of *out. A malformed line counts as missing, and of a repeated field the first counts. */
void status_parse(struct slice text, struct status *out);
void status_free(struct status *s);
/* Appends the bytes of a binary field. */
void status_decode_hex(const char *digits, struct buf *out);

/* These comparisons are false for a missing value. */
static inline bool status_nonzero(struct status_number n) { return n.known && n.value != 0; }
static inline bool status_equals(struct status_number n, uint64_t value) { return n.known && n.value == value; }
static inline bool status_at_least(struct status_number n, uint64_t min) { return n.known && n.value >= min; }
static inline bool status_below(struct status_number n, uint64_t limit) { return n.known && n.value < limit; }
static inline bool status_is(const char *text, const char *value) { return text && strcmp(text, value) == 0; }
static inline bool status_disk_is(const struct status_disk *d, enum log_disk_state state)
{
    return d && d->decoded_state == (int)state;
}

static inline uint64_t status_or(struct status_number n, uint64_t fallback) { return n.known ? n.value : fallback; }
static inline const char *status_shown(const char *text) { return text ? text : "-"; }

/* Returns the id of the node's cluster, or 0 if it has not reported one. */
uint64_t status_cluster_id(const struct status *s);
/* Returns a zeroed struct if the node has not reported that link. */
struct status_link status_link_to(const struct status *s, uint64_t peer);

/* ---- the table ---- */

/* Whether the document of the status page has the field. It gives a missing number as null, except for a time that
 * nodes omit to mean "never". */
enum status_page { STATUS_HIDDEN, STATUS_SHOWN, STATUS_SHOWN_OR_ZERO };
/* The last two are gauges: 1 for any value but 0, and the value converted to seconds. */
enum status_metric { STATUS_NO_METRIC, STATUS_GAUGE, STATUS_COUNTER, STATUS_NONZERO, STATUS_MICROSECONDS };

struct status_field {
    const char *name;
    size_t offset;
    bool is_text;
    enum status_page page;
    enum status_metric kind;
    const char *metric, *help;
};

extern const struct status_field status_fields[];               /* ends with a row without a name */
const struct status_field *status_field_find(const char *name); /* or NULL */
struct status_number status_field_number(const struct status *s, const struct status_field *field);
const char *status_field_text(const struct status *s, const struct status_field *field);

/* ---- writing: these compile only for a declared field of the right type ---- */

#define STATUS_KEY(field)                     _Generic(((struct status *)0)->field, const char * : #field)
#define STATUS_PRINT(out, field, format, ...) buf_printf(out, "%s " format "\n", STATUS_KEY(field), __VA_ARGS__)
#define STATUS_PUT(out, field, number)                                                                                 \
    buf_printf(out, "%s %" PRIu64 "\n",                                                                                \
               _Generic(((struct status *)0)->field, struct status_number                                              \
                        : #field),                                                                                     \
               (uint64_t)(number))

#endif
