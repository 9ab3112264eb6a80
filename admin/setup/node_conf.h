/* node_conf.h - the reader of node.conf, for the node, the set-up commands and the systemd generator. See
 * quorumfs-node.conf(5). To add a setting, extend the enum and the table in node_conf.c. */
#ifndef QFS_SETUP_NODE_CONF_H
#define QFS_SETUP_NODE_CONF_H

#include "base/base.h"

enum node_setting {
    CONF_ID,
    CONF_CLUSTER,
    CONF_JOIN,
    CONF_IDENTITY,
    CONF_CA,
    CONF_LISTEN,
    CONF_DATA,
    CONF_STORES,
    CONF_WITNESS,
    CONF_HTTP,
    CONF_OPTIONS,
    CONF_NOTIFY,
    CONF_COUNT,
};

struct node_conf {
    char *values[CONF_COUNT]; /* NULL if the file does not assign the setting */
    char *fault;              /* describes the first invalid line, or is NULL */
};

/* Skips invalid lines, so that a machine with a damaged file can still be inspected and removed. */
struct node_conf node_conf_parse(struct slice text);
void node_conf_free(struct node_conf *conf);
/* Returns CONF_COUNT for an unknown name. */
enum node_setting node_conf_find(struct slice name);
/* Returns the assigned value or the default, which is "" for most settings. */
const char *node_conf_get(const struct node_conf *conf, enum node_setting setting);
/* Returns a warning if a value is valid but probably a mistake, or NULL. The caller frees it. */
char *node_conf_doubt(const struct node_conf *conf, enum node_setting setting);
/* Appends the arguments for `quorumfs node`, each with a NUL. Returns NULL, or the reason why no node may start. */
const char *node_conf_arguments(const struct node_conf *conf, struct buf *words);

#endif
