/* json.h - a helper for building JSON objects with Jansson. */
#ifndef QFS_UTIL_JSON_H
#define QFS_UTIL_JSON_H

#include <jansson.h>
#include <stdint.h>

static inline void json_set_number(json_t *object, const char *key, uint64_t value)
{
    json_object_set_new(object, key, json_integer((json_int_t)value));
}

#endif
