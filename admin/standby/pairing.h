/* pairing.h - what lets a machine connect to the other cluster. Functions that return an exit code print their error.
 *
 * The machine joins that cluster as a read-only client, in a directory of the usual layout
 * (admin/client/host/machine.h) with one further file of settings. A pairing is prepared beside the machine's own
 * files, and then moved to MACHINE_PAIRING, where the node finds it and starts the service. The machine's own cluster
 * keeps a copy of the settings, which a new token inherits, also on another machine or after a promotion. */
#ifndef QFS_ADMIN_STANDBY_PAIRING_H
#define QFS_ADMIN_STANDBY_PAIRING_H

#include "admin/client/host/machine.h"
#include "admin/standby/site.h"

struct pairing {
    struct machine_path dir;
    struct standby_settings settings;
    bool pushes;        /* The other cluster is the standby. */
    char via[ADDR_MAX]; /* the only address to dial, or "" */
};

/* What a command line changes. An option that was not given is NULL or PAIRING_UNCHANGED. */
#define PAIRING_UNCHANGED UINT64_MAX
struct pairing_options {
    const char *via;
    uint64_t rate, max_lag_ms, skip_damaged;
};
#define PAIRING_NO_OPTIONS ((struct pairing_options){NULL, PAIRING_UNCHANGED, PAIRING_UNCHANGED, PAIRING_UNCHANGED})

static inline bool pairing_options_given(const struct pairing_options *o)
{
    return o->via || o->rate != PAIRING_UNCHANGED || o->max_lag_ms != PAIRING_UNCHANGED ||
           o->skip_damaged != PAIRING_UNCHANGED;
}

struct pairing_request {
    struct token token;
    struct cluster members; /* in the token */
    struct pairing_options options;
    bool pushes;
};

/* `home` is the directory of the machine. */
bool pairing_exists(const char *home);
int pairing_load(const char *home, struct pairing *out);
/* Saving also restarts the service. */
int pairing_save(struct pairing *pairing, const struct pairing_options *changes);
/* Returns whether its directory now holds other settings, or none. */
bool pairing_has_changed(const struct pairing *pairing);
int pairing_remove(const char *home);

/* Returns false if the pairing has been replaced or removed. The other arguments describe the machine's own cluster. */
bool pairing_is_current(const struct pairing *pairing, const struct kv_site_state *state, const struct buf *standbys);
/* Stores the settings in the machine's own cluster, if the pairing is current. Returns 0 or a negative error. */
int pairing_store(const struct pairing *pairing, struct standby_site *own);

/* Returns whether this token has been used for the machine's pairing, which may not be installed yet. */
bool pairing_has_token(const char *home, const struct token *token);
/* Spends the token, unless that has been done. Nothing uses the result until it is installed. `own` is NULL while the
 * machine's cluster does not run. */
int pairing_prepare(const char *home, struct standby_site *own, const struct pairing_request *request,
                    struct pairing *out);
int pairing_install(const char *home, const struct pairing *pairing);

/* Finds the addresses of the other cluster. */
int pairing_addresses(const struct pairing *pairing, struct cluster *out);
/* Opens the site of the other cluster. Unless `local` is NULL, it also sets up *link between the two. */
int pairing_connect(const struct pairing *pairing, struct site *remote, struct site *local, struct standby_link *link);
/* Revokes this machine's identity in the other cluster. Returns whether that cluster has confirmed it. */
bool pairing_withdraw(const struct pairing *pairing);
/* Returns the command of the other cluster that prints a token for this request. */
const char *pairing_token_command(const struct pairing_request *request);

#endif
