/* net.h - a network in memory behind struct net (base/doors.h), for all the processes of a simulated world.
 *
 * What a connection promises, it keeps as TCP does: whole frames, in order, until closed() tells of a break; what it
 * cannot promise, it breaks: delay, back-pressure, resets, partitions (one-way, too), silence of a machine without
 * power until a timeout. Beyond that frames of chosen types can be lost, doubled and reordered, for protocols that
 * claim to stand it; or be messages by themselves, as in a network that knows no connections.
 *
 * A killed process's connections end without callbacks; their structs stay valid (all operations do nothing) until the
 * process is started again, so its parts can be freed in any order. The other ends get what was under way, or a part of
 * it, and then a reset. */
#ifndef QFS_TESTS_SIM_NET_H
#define QFS_TESTS_SIM_NET_H

#include "sim/clock.h"

struct sim_net;

struct sim_net_config {
    uint64_t seed;
    uint64_t delay_min, delay_max; /* one way, ns; 0 and 0: 20 to 200 us */
    uint64_t bytes_per_s;          /* of a connection's one direction; 0: endless */
    uint64_t machine_bytes_per_s;  /* of each machine's link in each direction, shared by its connections; 0: endless */
    size_t kernel_bytes;           /* under way before conn_queued() counts; 0: 256 KiB */
    size_t queue_max, queue_low;   /* 0: 64 MiB and 1 MiB */
    bool half_open;                /* who is silent does not hear that the other machine has started anew: nobody asks it */
    uint64_t timeout;              /* unanswered data, and dialling; 0: 5 s. An idle connection takes twice that */
    uint32_t slow_percent;         /* of frames: ten times the delay */
    uint32_t reset_ppm;            /* of frames: the connection breaks here */
    /* Frames of the types first .. last only (0, 0: none). */
    uint8_t lossy_first, lossy_last;
    uint32_t loss_percent, double_percent, reorder_percent;
    uint32_t corrupt_ppm; /* of frames of any type: bits change on the way, which breaks the connection */
    uint8_t reset_first, reset_last; /* reset_ppm concerns these types only (0, 0: all) */
    /* Frames that are messages by themselves, no parts of a stream: the ns after which one arrives, past others, also when
     * the way has been cut since; where it is cut already, the message is lost. 0: a part of the stream. NULL: all are. */
    uint64_t (*alone)(void *arg, uint8_t type, struct slice payload);
    void *alone_arg;
    /* Before a process sends a frame; it may kill the process. */
    void (*sending)(void *arg, unsigned proc);
    void *sending_arg;
    const struct trace *trace;
};

/* One a world (it takes sim_on_change). */
struct sim_net *sim_net_new(struct sim_world *w, const struct sim_net_config *config);
void sim_net_free(struct sim_net *n);
struct net *sim_net_door(struct sim_net *n, unsigned proc);
/* May be changed while it runs: the weather. */
struct sim_net_config *sim_net_config(struct sim_net *n);

/* Moves a process to the machine of process `host`, before it connects. Traffic within a machine uses no link. */
void sim_share_machine(struct sim_net *n, unsigned proc, unsigned host);
/* Overrides machine_bytes_per_s for the machine of a process; 0: as configured. sim_heal() ends it, too. */
void sim_limit_machine(struct sim_net *n, unsigned proc, uint64_t out_bytes_per_s, uint64_t in_bytes_per_s);
/* The link of a process's machine loses this share of its packets in both directions, and TCP repeats them. */
void sim_lose_packets(struct sim_net *n, unsigned proc, unsigned percent);
/* That link drops every full packet, so a connection stalls at its first large frame. sim_heal() ends both faults. */
void sim_drop_large_packets(struct sim_net *n, unsigned proc, bool on);
/* The bytes that the machine of a process has sent over a limited link. */
uint64_t sim_machine_sent(const struct sim_net *n, unsigned proc);

/* What `from` sends does not reach `to`. A process always reaches itself. */
void sim_cut(struct sim_net *n, unsigned from, unsigned to, bool on);
/* Both ways between every pair on different sides: side[i] is the side of process i. */
void sim_partition(struct sim_net *n, const uint8_t *side, unsigned procs);
void sim_heal(struct sim_net *n);
/* What `from` sends to `to` takes so much longer; 0: as always. sim_heal() ends it, too. */
void sim_slow_way(struct sim_net *n, unsigned from, unsigned to, uint64_t ns);
/* Breaks the connections between two processes (a == b: all of a), both ends are told. */
void sim_reset(struct sim_net *n, unsigned a, unsigned b);

struct sim_net_stats {
    uint64_t frames, bytes; /* delivered */
    uint64_t frames_by_type[UINT8_MAX + 1];
    uint64_t lost, doubled, reordered, corrupted, delayed, alone, resets, timeouts, refused, dials;
    uint64_t connections; /* ends that are open now */
};
void sim_net_stats(const struct sim_net *n, struct sim_net_stats *out);

#endif
