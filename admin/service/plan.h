/* plan.h - decides what `quorumfs service add` would set up, and refuses what would be wrong. It changes nothing. */
#ifndef QFS_ADMIN_SERVICE_PLAN_H
#define QFS_ADMIN_SERVICE_PLAN_H

#include "admin/service/addresses.h"
#include "admin/service/orders.h"
#include "admin/service/settings.h"

/* The strings but the name may be NULL, and the lists empty. */
struct service_request {
    const char *name, *cluster, *volume, *options, *check;
    struct unit_list units, points, locals;
    struct moving_addresses addresses;
    bool replaces, drops_addresses;
    uint64_t timeout_ms, wait_ms;
};

struct service_plan {
    const struct service_request *request;
    struct orders *orders;
    struct service_settings former;
    const struct service_units *former_units;
    /* plan_make() sets the rest. */
    struct service_settings settings;
    struct service_units units;
    char *commands;                       /* their ExecStart=, which may have blank lines, or NULL */
    struct unit_list points, resolved;    /* the mount points as they were given, and without links */
    struct unit_list stored;              /* those whose files the volume has, if it gets further ones */
    struct kv_service_description wanted; /* It is empty if the cluster has none, or no machine has been added yet. */
    struct kv_service_description own;
    struct buf wanted_text, own_text;
    bool is_held;   /* This machine runs the service, or is about to. */
    bool defines;   /* `own` is to become the description. */
    bool completes; /* An earlier command has stopped the service for data outside its mount points. */
};

/* Prints its errors, and returns an exit code. `orders` then has the service of the volume. */
int plan_make(struct service_plan *p);
void plan_free(struct service_plan *p);

#endif
