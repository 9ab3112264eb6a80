/* service.h (public) - what the cluster knows of the service of a volume (laws 14 and 15).
 *
 * The record says whether the service should run, how it is described, and what each machine has last reported. It has
 * no command, and no machine applies the description by itself, because every writer of the cluster could then run
 * programs as root on those machines. The volume's lock (kv/exclusive.h) decides where the service runs, and
 * kv/contender.h has the rules that each machine follows.
 *
 * The fields that are called details exist from LEVEL_0_15. SERVICE_LIST omits them, and SERVICE_SHOW has them. */
#ifndef QFS_KV_PROTO_SERVICE_H
#define QFS_KV_PROTO_SERVICE_H

#include "kv/kv.h"

enum { KV_SERVICE_MACHINES_MAX = 16, KV_SERVICE_TEXT_MAX = 255, KV_SERVICE_LINES_MAX = 8192 };

enum kv_service_order { KV_SERVICE_START = 1, KV_SERVICE_STOP, KV_SERVICE_MOVE, KV_SERVICE_DRAIN, KV_SERVICE_UNDRAIN };
/* The mode of a SERVICE_DESCRIBE that leaves an existing description as it is. */
enum { KV_SERVICE_UNLESS_DESCRIBED = 1 };

/* What a machine would run. Both texts have lines such as "address 192.0.2.50/24\n", in any order. */
struct kv_service_description {
    struct slice settings; /* An admin has chosen these. They are empty if there is no description. */
    struct slice parts; /* These follow from the settings on a machine. The one that runs the service updates them. */
};

/* From STARTING to STOPPING, a machine is *active*: it may have the service's processes and its address. */
enum kv_machine_state {
    KV_MACHINE_WAITING,
    KV_MACHINE_STARTING,
    KV_MACHINE_RUNNING,
    KV_MACHINE_PAUSED, /* Somebody has stopped a unit there. */
    KV_MACHINE_STOPPING,
    KV_MACHINE_REMOVED, /* This report deletes the machine, and with the last machine the record. */
    KV_MACHINE_ADDING,  /* `service add` reports this before it stops the units of a new service. */
};

struct kv_service_machine {
    uint64_t id;      /* It is never 0, and survives a reboot. */
    uint64_t session; /* of its last report; in a reply it is 0 unless that is the session of a live contender */
    uint64_t holder;  /* the session of its mount while it is active, and otherwise 0 */
    enum kv_machine_state state;
    bool has_failed;           /* It has given up since the last order, and has not run the service since. */
    struct slice host, reason; /* The reason is why it last gave up. An empty one in a report keeps the old one. */

    /* The details. */
    bool has_details; /* The machine reports them, and obeys the description and a drain. */
    bool is_drained;  /* Only an order changes this. */
    bool has_check;
    struct slice difference;                   /* from the description */
    struct slice fault;                        /* why clients get no answer there, or would get none */
    struct slice warning;                      /* about a unit that cannot move the service */
    struct slice outside;                      /* a local file that the service has written, and that would not move */
    struct kv_service_description description; /* only in the report of a machine whose parts have changed */
};

struct kv_service {
    uint64_t volume;
    bool is_stopped;
    uint64_t preferred; /* The holder leaves for this machine. It is reset when any machine starts. */
    uint64_t orders;    /* counts them */
    uint64_t founder;   /* the session that has created the record */
    struct slice name;
    unsigned count; /* 0 if the volume has no service */
    struct kv_service_machine machines[KV_SERVICE_MACHINES_MAX];
    bool has_details;
    bool
        is_revised; /* A command or a change of parts has written the description, so it needs machines with details. */
    struct kv_service_description description;

    /* Only replies have the rest. */
    struct slice key, holder_name;
    uint64_t holder;            /* the session that has the volume, or 0 */
    uint64_t promise_ns;        /* From the time of the query, the holder cannot be evicted for this long. */
    bool is_mounted, is_silent; /* The holder is a mount; as in struct kv_volume_use. */
    bool is_unfinished, is_standby;
};

/* The decoders borrow from their input, and return false if it is malformed. kv_service_next() also does at its end. */
void kv_service_encode(const struct kv_service *service, struct buf *out);
bool kv_service_decode(struct slice in, struct kv_service *out);
bool kv_service_next(struct reader *in, struct kv_service *out);
void kv_service_machine_encode(const struct kv_service_machine *machine, struct buf *out);
bool kv_service_machine_decode(struct slice in, struct kv_service_machine *out);

/* Appends a text such as "lacks address 192.0.2.50/24", unless the machine may run what is described. */
void kv_service_compare(struct kv_service_description wanted, struct kv_service_description own, struct buf *out);
/* Returns the first line of `lines` that `other` lacks, without its line feed. It is empty if there is none. */
struct slice kv_service_lacking(struct slice lines, struct slice other);
/* Removes the first line, and returns it without its line feed. */
struct slice kv_service_take_line(struct slice *lines);

static inline bool kv_machine_is_active(const struct kv_service_machine *m) { return m->holder != 0; }
/* Returns whether a machine of a reply would take the service, or keep it. */
bool kv_machine_is_able(const struct kv_service_machine *m);
/* Returns an able machine other than this one, or NULL. It prefers one that has not failed. */
const struct kv_service_machine *kv_service_successor(const struct kv_service *service, uint64_t except);
/* Returns NULL if the service has no such machine. */
const struct kv_service_machine *kv_service_find(const struct kv_service *service, uint64_t id);
/* Returns the machine whose mount has the volume and responds, or NULL. */
const struct kv_service_machine *kv_service_runner(const struct kv_service *service);
/* Returns whether a machine other than this one is active. The id may be 0. */
bool kv_service_has_active(const struct kv_service *service, uint64_t except);
/* Returns a machine on which `service add` has not finished, or NULL. */
const struct kv_service_machine *kv_service_adder(const struct kv_service *service);
/* Counts the machines whose contenders have a session. */
unsigned kv_service_present(const struct kv_service *service);

enum kv_service_state {
    KV_SERVICE_RUNNING,
    KV_SERVICE_HELD, /* A mount that belongs to none of its machines has the volume. */
    KV_SERVICE_STARTING,
    KV_SERVICE_STOPPING,
    KV_SERVICE_STOPPED,
    KV_SERVICE_STANDBY,
    KV_SERVICE_DOWN,
};
enum kv_service_state kv_service_state(const struct kv_service *service);
/* Returns whether it should run and does not. */
bool kv_service_is_missing(const struct kv_service *service);

#endif
