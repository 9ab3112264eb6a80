/* report.h - the documents that the HTTP server derives from node status. Both name each value that they copy, because
 * the full status contains the names of damaged files. */
#ifndef QFS_MONITOR_REPORT_H
#define QFS_MONITOR_REPORT_H

#include <jansson.h>

#include "admin/monitor/problem.h"

/* Writes the Prometheus text format, version 0.0.4. */
void report_metrics(FILE *to, const struct cluster_facts *f);
/* Appends the metrics quorumfs_problem and quorumfs_host_info. */
void report_problem_metric(FILE *to, const struct problems *list);
/* Writes the JSON document that the status page shows. `sampled_ms` is the monotonic time of the survey. */
void report_overview(FILE *to, const struct cluster_facts *f, const struct problems *problems, uint64_t sampled_ms);
/* Returns a new JSON string for any text. Unless the text is UTF-8, each byte outside ASCII becomes a question mark. */
json_t *report_string(const char *text);

#endif
