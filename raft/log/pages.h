/* pages.h - buffers for the disk. */
#ifndef QFS_RAFT_LOG_PAGES_H
#define QFS_RAFT_LOG_PAGES_H

#include <stdint.h>

/* Whole pages, aligned for the disk. Zero-initialised it is empty. */
struct pages {
    uint8_t *p;
    uint32_t n, cap;
    void *raw;
};
void raft__pages_reserve(struct pages *b, uint32_t n); /* keeps what is there */
void raft__pages_free(struct pages *b);

#endif
