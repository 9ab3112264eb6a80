/* roles.h - finds the units of a service, gives each its role, and binds them to the service's target.
 *
 * A unit is *tied* if quorumfs-volume@NAME.target wants it. The other units of the service are those that are part of
 * one of its units, are bound to it or are triggered by it, the timers that one of them wants, and the targets that one
 * of its targets wants. */
#ifndef QFS_ADMIN_SERVICE_ROLES_H
#define QFS_ADMIN_SERVICE_ROLES_H

#include "admin/service/units.h"

#define UNIT_DIRECTORY         "/etc/systemd/system"
#define RUNTIME_UNIT_DIRECTORY "/run/systemd/system"

enum unit_role {
    UNIT_BOUND,      /* It only stops with the service. */
    UNIT_CONNECTION, /* A socket with Accept=yes has started it, and its template is bound. */
    UNIT_TRIGGERED,  /* A timer, socket or path starts it. */
    UNIT_STARTED,    /* It starts with the service, and its failure moves that. */
};

/* A zeroed struct has no units. */
struct service_units {
    struct unit_list all; /* The tied units come first. */
    size_t tied;
    enum unit_role *roles;
    char *shown; /* the properties that do not change while a unit runs, for units_value() */
};

/* Returns the names of the services that this machine is set up for. */
struct unit_list roles_services(void);

/* Replaces the contents of `u`. `starts` is as for roles_assign(). Returns false if systemd does not reply. */
bool roles_find(struct service_units *u, const struct unit_list *tied, const char *starts);
/* Returns whether a unit starts at boot, and not with a target of the service. With `disables`, that ends. */
bool roles_starts_at_boot(const struct service_units *u, const char *unit, bool disables);
/* Gives the role UNIT_STARTED to the parts that start at boot. */
void roles_start_enabled(struct service_units *u);
/* Calls roles_find() for the units that are tied now, and then roles_start_enabled(). */
bool roles_find_tied(struct service_units *u, const char *name, const char *starts);
void roles_free(struct service_units *u);

/* Sets `roles` from the other fields, and is pure. A tied unit is started, and so is what a started one pulls in. But a
 * unit that a timer or path triggers is started only if it is among the words of `starts`. */
void roles_assign(struct service_units *u, const char *starts);
/* Returns the position of a unit that triggers this one, or -1. */
int roles_trigger_of(const struct service_units *u, const char *unit);

/* Returns the drop-in with which a unit runs only while this machine has the service. The caller frees it. */
char *roles_binding(const char *unit, const char *name);
/* Writes those drop-ins below `directory` where they are missing, and renews them where they are outdated. Returns how
 * many files it has written, or a negative errno. */
int roles_bind(const struct service_units *u, const char *name, const char *directory);
/* Does so for each unit that a link ties to any service, without asking systemd. It returns an exit code. */
int roles_generate(const char *directory);
/* Makes each started unit that systemd restarts append a byte to the file failures-UNIT of the contender's runtime
 * directory whenever it fails. It returns like roles_bind(). */
int roles_count_failures(const struct service_units *u, const char *name);
/* Removes the drop-ins and the link of a unit. With `keeps_binding`, it removes only the link. */
void roles_untie(const char *unit, const char *name, bool keeps_binding);

#endif
