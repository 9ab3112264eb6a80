/* top_text.h - prints the reports of `quorumfs top` as tables. */
#ifndef QFS_CLI_TOP_TEXT_H
#define QFS_CLI_TOP_TEXT_H

#include <jansson.h>

static inline double top_number(const json_t *object, const char *key)
{
    return json_number_value(json_object_get(object, key));
}

/* Both leave out the least busy rows if the screen has too few `lines`. */
void top_print_cluster(const json_t *report, size_t lines);
void top_print_mount(const json_t *report, size_t lines);

#endif
