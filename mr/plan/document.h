/* document.h - the names and versions of input files. */
#ifndef QFS_MR_PLAN_DOCUMENT_H
#define QFS_MR_PLAN_DOCUMENT_H

#include "mr/plan/split.h"

/* Sets name_depth so that each file is named by the shortest end of its path that no other file shares. */
void mr__name_documents(struct input_file *files, size_t n);

/* Returns the base name of `path` together with the `depth` directories before it. */
const char *mr__document_name(const char *path, uint32_t depth);

static inline uint64_t mr__mix(uint64_t hash, uint64_t number)
{
    uint8_t bytes[sizeof number];
    store_u64(bytes, number);
    return hash64(hash, bytes, sizeof bytes);
}

/* Returns the part of the file's path after the directory that --input names. */
const char *mr__input_result_name(const struct input_file *file);

/* Returns a value that changes with the file. */
uint64_t mr__input_version(const struct input_file *file);

/* Returns a value that also changes with an edit that keeps the size and mtime, and with any change of attributes. */
uint64_t mr__input_stamp(const struct stat *st);

#endif
