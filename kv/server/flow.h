/* flow.h - limits the memory of calls and replies in flight, by pausing connections and holding queries back. */
#ifndef QFS_KV_SERVER_FLOW_H
#define QFS_KV_SERVER_FLOW_H

#include "kv/store/txn.h"

struct kv__conn;

/* The totals of all connections. */
struct kv__load {
    size_t calls_bytes;  /* operations of calls in flight */
    size_t writes_bytes; /* batches that have not been applied */
    size_t reads_bytes;  /* replies that are being built */
    size_t unsent_bytes; /* queued replies; an upper bound */
    size_t turn_bytes;   /* large replies of this loop iteration */
    bool choked;         /* Some writers are paused because of writes_bytes. */
    bool flooded;        /* All clients are paused. */
    bool starved;        /* Queries are held because of reads_bytes or turn_bytes. */
};

void kv__flow_init(struct kv_server *s);
void kv__flow_free(struct kv_server *s);
void kv__flow_set_limits(struct kv_server *s, size_t writes_max, size_t unsent_max);
const struct kv__load *kv__flow_load(const struct kv_server *s);
/* Returns the larger of calls_bytes and writes_bytes. */
uint64_t kv__flow_bytes(const struct kv_server *s);

/* ---- calls ---- */

/* A call holds a reference to its connection between these two. */
void kv__conn_begin(struct kv__conn *c, size_t bytes);
void kv__conn_end(struct kv__conn *c, size_t bytes);
void kv__flow_add_writes(struct kv_server *s, size_t bytes);
void kv__flow_drop_writes(struct kv_server *s, size_t bytes);
void kv__flow_change(struct kv__conn *c); /* The connection has sent a change. */
void kv__flow_joined(struct kv__conn *c); /* It has become a client. */
void kv__flow_closed(struct kv__conn *c);
/* These resume one paused connection or all of them, if the load permits. */
void kv__flow_ease(struct kv__conn *c);
void kv__flow_turn(struct kv_server *s);

/* ---- replies ---- */

void kv__flow_add_reads(struct kv__conn *c, size_t bytes);
void kv__flow_drop_reads(struct kv__conn *c, size_t bytes);
void kv__flow_starve(struct kv_server *s); /* A query is held because of reads_bytes. */
void kv__flow_sent(struct kv__conn *c);    /* The send queue has changed. */
/* Returns whether the client has stopped reading. Call it once a second. */
bool kv__flow_unread(struct kv__conn *c, uint64_t now);
/* Returns whether a reply of this size may be queued now. */
bool kv__flow_may_answer(struct kv__conn *c, size_t bytes);
/* The connection has used part of this iteration's budget for large replies, or has found none left. */
void kv__flow_took(struct kv__conn *c, size_t bytes);
void kv__flow_next(struct kv__conn *c);
/* Ends a loop iteration. If queries are held, it calls `resume` for the connections in a fair order. */
void kv__flow_release(struct kv_server *s, void (*resume)(struct kv__conn *c));

#endif
