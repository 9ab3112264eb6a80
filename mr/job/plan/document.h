/* document.h - distinct names for input files, as the inverted index prints them. */
#ifndef QFS_MR_JOB_DOCUMENT_H
#define QFS_MR_JOB_DOCUMENT_H

#include "mr/job/plan/split.h"

/* Sets name_depth so that each file is named by the shortest end of its path that no other file shares. */
void mr__name_documents(struct input_file *files, size_t n);

/* Returns the base name of `path` together with the `depth` directories before it. */
const char *mr__document_name(const char *path, uint32_t depth);

#endif
