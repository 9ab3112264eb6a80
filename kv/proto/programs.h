/* programs.h (public) - what mounts and the leader say about running programs. See mount/cache/programs.h. */
#ifndef QFS_KV_PROTO_PROGRAMS_H
#define QFS_KV_PROTO_PROGRAMS_H

#include "kv/kv.h"

#define KV_PROGRAMS_MAX 4096U /* in one LEASE_PROGRAMS */

/* A LEASE_WAIT with these flags of a WRITE, which no real one has, does not wait as that write would. */
enum kv_program_wait {
    KV_WAIT_ONLY_PROGRAMS = 16, /* It fails with ETXTBSY if the file runs, and recalls no lease of a reader. */
    KV_WAIT_ENDS_PROGRAMS = 32, /* It never fails with ETXTBSY, because it recalls the leases of programs too. */
};

static inline struct kv_op kv_wait_for_programs(uint64_t ino, enum kv_program_wait how)
{
    return (struct kv_op){.code = KV_WRITE, .ino = ino, .flags = how};
}

#endif
