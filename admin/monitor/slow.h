/* slow.h - names the members and links that are slow or broken. */
#ifndef QFS_MONITOR_SLOW_H
#define QFS_MONITOR_SLOW_H

#include <jansson.h>
#include <stdio.h>

#include "admin/monitor/problem.h"

/* Appends the findings that make a cluster degraded. */
void slow_problems(struct problems *list, const struct cluster_facts *f);
/* Returns the other findings, such as the slow link of a witness, which may be intended. */
json_t *slow_notes(const struct cluster_facts *f);
void slow_print_notes(FILE *to, const struct cluster_facts *f);
json_t *slow_links_json(const struct node_facts *n);

#endif
