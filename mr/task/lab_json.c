/* lab_json.c - the lab's key/value objects as JSON text (lab.h): what Go's encoder writes can be read, with its fields
 * in any order, unknown ones left out; what we write any JSON reader can read.
 *
 * Failure modes: bytes that are no UTF-8 when writing; text that is no such object when reading. */
#include "mr/task/lab_files.h"

#include <jansson.h>

#include "mr/util.h"

bool mr__lab_put(struct buf *b, struct slice key, struct slice value)
{
    if (text_valid_prefix(key) < key.n || text_valid_prefix(value) < value.n) return false;
    put_bytes(b, slice_str("{\"Key\":"));
    mr__json_str(b, key);
    put_bytes(b, slice_str(",\"Value\":"));
    mr__json_str(b, value);
    put_bytes(b, slice_str("}\n"));
    return true;
}

/* A missing member is an empty string, as in Go. */
static bool get_member(const json_t *object, const char *name, struct buf *out)
{
    const json_t *member = json_object_get(object, name);
    buf_clear(out);
    if (!json_is_string(member)) return member == NULL;
    buf_append(out, json_string_value(member), json_string_length(member));
    return true;
}

int mr__lab_get(struct slice *in, struct buf *key, struct buf *value)
{
    json_error_t error;
    *in = text_trim(*in);
    if (in->n == 0) return 0;
    json_t *object = json_loadb((const char *)in->p, in->n, JSON_DISABLE_EOF_CHECK | JSON_ALLOW_NUL, &error);
    bool ok = json_is_object(object) && get_member(object, "Key", key) && get_member(object, "Value", value);
    if (ok) *in = slice_after(*in, (size_t)error.position);
    json_decref(object);
    return ok ? 1 : -EBADMSG;
}
