/* settings.h - the variables of a service's contender on this machine, and the description that follows from them.
 *
 * The settings of a description (kv/proto/service.h) have these lines:
 *
 *   volume PATH      unit UNIT      mountpoint DIR      address CIDR
 *   options LIST     owner USER     local DIR           outside DIR
 *
 * No machine has the last one, so it keeps the service from all of them until `service add` has dealt with that
 * directory. The parts have the lines "part UNIT", "triggered UNIT", "user USER ID" and "group GROUP ID". */
#ifndef QFS_ADMIN_SERVICE_SETTINGS_H
#define QFS_ADMIN_SERVICE_SETTINGS_H

#include "admin/service/roles.h"
#include "kv/proto/service.h"

enum service_variable {
    SERVICE_CLUSTER,
    SERVICE_VOLUME,
    SERVICE_MOUNTPOINT,
    SERVICE_MOUNTPOINTS, /* It replaces the former if there are several, and has them separated by colons. */
    SERVICE_OPTIONS,
    SERVICE_ADDRESSES,
    SERVICE_CHECK,
    SERVICE_LOCAL,  /* the directories of --local, separated by colons */
    SERVICE_OWNERS, /* users and @groups whose ids must agree, separated by colons */
    SERVICE_STARTS, /* for roles_assign() */
    SERVICE_VARIABLES
};

/* Once it is loaded, no value is NULL. */
struct service_settings {
    char *v[SERVICE_VARIABLES];
};

void settings_from_environment(struct service_settings *s);
void settings_from_unit(struct service_settings *s, const char *name);
void settings_free(struct service_settings *s);
void settings_set(struct service_settings *s, enum service_variable variable, const char *value);
/* Both are for the variables that have lists. */
struct unit_list settings_list(const struct service_settings *s, enum service_variable variable);
void settings_set_list(struct service_settings *s, enum service_variable variable, const struct unit_list *list);
struct unit_list settings_points(const struct service_settings *s);
/* Returns the name of the first variable that differs, or NULL. */
const char *settings_difference(const struct service_settings *a, const struct service_settings *b);
/* Appends the lines of a drop-in that sets them. */
void settings_print(const struct service_settings *s, struct buf *out);

/* Replaces `text` by a description, and returns that. It borrows from there. */
struct kv_service_description settings_describe(const struct service_settings *s, const struct service_units *u,
                                                struct buf *text);
/* Returns the description in such a text. */
struct kv_service_description settings_description_in(struct slice text);
/* Returns the values of the lines with one key. */
struct unit_list settings_lines(struct slice lines, const char *key);
/* Takes the variables that a description determines. */
void settings_apply(struct service_settings *s, struct kv_service_description description);

#endif
