/* api_watch.h - lets a pod sleep until objects of Kubernetes change.
 *
 * A start of kubectl costs about 0.1 s of processor time, and one that keeps watching takes more memory than a member.
 * So this holds a connection for each kind itself, through libcurl and with the pod's service account. An event only
 * means that the caller must list the objects again. While it cannot watch, it reports a change at each interval, and
 * the caller's kubectl reports the cause. */
#ifndef QFS_DAEMON_VOLUME_API_WATCH_H
#define QFS_DAEMON_VOLUME_API_WATCH_H

#include <jansson.h>

#include "base/base.h"

#define API_WATCH_BLIND_MS 5000U /* that interval */

/* Ends the process if libcurl cannot be loaded. */
struct api_watch *api_watch_new(void);
/* Adds a collection, such as "/api/v1/nodes". `selector` is a selector of labels, or NULL. A kind that Kubernetes does
 * not know counts as empty until it is defined. */
void api_watch_add(struct api_watch *watch, const char *collection, const char *selector);
/* Waits for up to `limit_ms`. Returns false only if nothing has changed since the last call that returned true. */
bool api_watch_wait(struct api_watch *watch, uint64_t limit_ms);
/* A child process must not free its copy, because that would end the parent's connections. */
void api_watch_free(struct api_watch *watch);

/* Each kubelet reports its Node every few minutes. Such a line of a watch counts as a change only if the Node's labels,
 * addresses or readiness differ from the last one, which the object `nodes` remembers. Any other line counts. */
bool api_watch_is_news(json_t *nodes, struct slice line);

#endif
