/* settings.h - the options of jobs that mr.h does not have. The structures of mr.h have a fixed layout, while this
 * header is not installed and may change in any release. */
#ifndef QFS_MR_SETTINGS_H
#define QFS_MR_SETTINGS_H

#include "mr/mr.h"

/* Zero and NULL select the default. The strings are borrowed. */
struct mr_settings {
    struct mr_extras extras;
    const char *columns;       /* names or numbers, separated by commas */
    const char *output_header; /* the first line of each part; empty: the header of the input */
    uint32_t record_lines, task_records;
    char csv_escape;
};

/* Runs one job or a chain of `n` jobs, like mr_chain_with(). */
int mr_run_jobs(const struct mr_options *options, const struct mr_settings *settings, size_t n);

/* Runs one task alone, like mr_task_with(). */
int mr_run_task(const struct mr_options *options, const struct mr_settings *settings);

#endif
