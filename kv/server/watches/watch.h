/* watch.h - pushes events to clients that watch keys. */
#ifndef QFS_KV_SERVER_WATCH_H
#define QFS_KV_SERVER_WATCH_H

#include "kv/server/server.h"

void kv__watch_init(struct kv_server *s);
void kv__watch_free(struct kv_server *s);
uint32_t kv__watch_count(const struct kv_server *s);
/* These handle a client's frames, and close its connection if a frame is invalid. */
void kv__watch_open(struct kv__conn *c, struct slice payload);
void kv__watch_stop(struct kv__conn *c, struct slice payload);
/* These send as many events as the connections take. */
void kv__watch_pump(struct kv__conn *c);
void kv__watch_pump_all(struct kv_server *s);
/* Reports the progress of idle watches. Call it once a second. */
void kv__watch_tick(struct kv__conn *c);
void kv__watch_drop_all(struct kv__conn *c);
/* Redirects all watchers after leadership was lost. */
void kv__watch_orphan(struct kv_server *s);

#endif
