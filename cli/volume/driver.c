/* driver.c - see driver.h.
 *
 * An engine would let a container write to the local disk under a missing mount, so every call first checks the mount.
 * Another host may still use a volume that this one removes, so removal only renames it. */
#include "cli/volume/driver.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdlib.h>
#include <sys/stat.h>

#include "cli/scope.h"
#include "cli/volume/volumes.h"

#define VOLUME_NAME_MAX 200 /* leaves space for the suffix of a removed volume */
#define REMOVED         ".removed"

struct call {
    const struct driver *driver;
    const json_t *request;
    const char *name;
    struct volumes volumes;
    char directory[PATH_MAX];                  /* in the cluster */
    char path[PATH_MAX + VOLUME_NAME_MAX + 1]; /* of the volume, in the cluster */
    struct buf entries;
};

__attribute__((format(printf, 1, 2))) static json_t *error(const char *format, ...)
{
    va_list args;
    va_start(args, format);
    json_t *text = json_vsprintf(format, args);
    va_end(args);
    return json_pack("{so}", "Err", text ? text : json_string("the request failed"));
}

static json_t *failure(const struct call *c, int err)
{
    return error("volume %s: %s", c->name ? c->name : "list", volumes_explain(err));
}

static json_t *local_path(const struct call *c, const char *name)
{
    return json_sprintf("%s/%s", c->driver->directory, name);
}

/* These are the names that Docker and Podman accept. */
static bool is_valid_name(const char *name)
{
    if (!name || !isalnum((unsigned char)name[0]) || strlen(name) > VOLUME_NAME_MAX) return false;
    for (const char *p = name; *p; p++)
        if (!isalnum((unsigned char)*p) && !strchr("_.-", *p)) return false;
    return true;
}

static int find(struct call *c, struct fs_volume *out)
{
    struct kv_volume entry = {0};
    int err = volumes_fetch_one(&c->volumes, c->path, &c->entries, &entry);
    *out = entry.volume;
    return err;
}

/* ---- the calls ---- */

static json_t *parse_options(const json_t *options, struct fs_amount *limit)
{
    const char *key;
    json_t *value;
    if (options && !json_is_null(options) && !json_is_object(options)) return error("Opts must be an object");
    json_object_foreach((json_t *)options, key, value)
    {
        const char *text = json_is_string(value) ? json_string_value(value) : "";
        if (strcmp(key, "size") == 0) {
            if (!parse_bytes(text, &limit->bytes) || limit->bytes > FS_SIZE_MAX)
                return error("the option size needs a size such as 10G, not '%s'", text);
        } else if (strcmp(key, "files") == 0) {
            if (!parse_u64(text, &limit->files) || limit->files > FS_SIZE_MAX)
                return error("the option files needs a number, not '%s'", text);
        } else {
            return error("unknown option '%s'; the options are size and files", key);
        }
    }
    return NULL;
}

/* Each host that uses a volume may create it. */
static json_t *create(struct call *c)
{
    struct fs_amount limit = {0};
    struct fs_volume existing;
    json_t *refusal = parse_options(json_object_get(c->request, "Opts"), &limit);
    if (refusal) return refusal;
    int err = volumes_create(&c->volumes, c->path, limit);
    if (err != -EEXIST) return err ? failure(c, err) : json_object();
    err = find(c, &existing);
    if (err) return failure(c, err);
    if ((limit.bytes && limit.bytes != existing.limit.bytes) || (limit.files && limit.files != existing.limit.files))
        return error("volume %s exists with other limits; `quorumfs volume set` changes them", c->name);
    return json_object();
}

static json_t *retire(struct call *c)
{
    struct fs_volume volume;
    char removed[PATH_MAX + sizeof REMOVED], name[FS_NAME_MAX + 1];
    struct kv_op rename = {.code = KV_RENAME, .flags = FS_RENAME_NOREPLACE};
    snprintf(removed, sizeof removed, "%s/" REMOVED, c->directory);
    int err = find(c, &volume);
    if (err == -ENOENT) return json_object();
    if (!err) err = volumes_walk(&c->volumes, slice_str(removed), true, &rename.ino2);
    snprintf(name, sizeof name, "%s.%" PRIu64, c->name, volume.id);
    rename.name2 = slice_str(name);
    if (!err) err = volumes_call_at(&c->volumes, c->path, rename);
    return err ? failure(c, err) : json_object();
}

/* The inode number proves that the local path leads to the volume, and that the mount process is alive. */
static json_t *mountpoint(struct call *c)
{
    struct fs_volume volume;
    struct stat st;
    int err = find(c, &volume);
    if (err) return failure(c, err);
    json_t *path = local_path(c, c->name);
    err = stat(json_string_value(path), &st) ? -errno : st.st_ino == volume.id ? 0 : -ESTALE;
    if (!err) return json_pack("{so}", "Mountpoint", path);
    json_decref(path);
    return error("the mount at %s does not work (%s); mount the cluster again", c->driver->directory, err_text(err));
}

static json_t *get(struct call *c)
{
    struct fs_volume v;
    json_t *reply = mountpoint(c);
    if (json_object_get(reply, "Err")) return reply;
    buf_clear(&c->entries);
    if (find(c, &v) == 0)
        json_object_set_new(reply, "Status",
                            json_pack("{sI sI sI sI}", "bytes", (json_int_t)v.used.bytes, "max_bytes",
                                      (json_int_t)v.limit.bytes, "files", (json_int_t)v.used.files, "max_files",
                                      (json_int_t)v.limit.files));
    json_object_set_new(reply, "Name", json_string(c->name));
    return json_pack("{so}", "Volume", reply);
}

static json_t *list(struct call *c)
{
    struct kv_volume entry;
    char path[PATH_MAX + 2];
    size_t length = strlen(c->directory);
    int err = volumes_fetch(&c->volumes, &c->entries);
    if (err) return failure(c, err);
    json_t *volumes = json_array();
    for (struct reader in = reader_of(buf_slice(&c->entries)); kv_volume_next(&in, &entry);) {
        snprintf(path, sizeof path, "/%.*s", (int)entry.key.n, (const char *)entry.key.p);
        if (strncmp(path, c->directory, length) != 0 || path[length] != '/') continue;
        const char *name = path + length + 1;
        if (is_valid_name(name))
            json_array_append_new(volumes, json_pack("{ss so}", "Name", name, "Mountpoint", local_path(c, name)));
    }
    return json_pack("{so}", "Volumes", volumes);
}

/* ---- dispatching ---- */

static json_t *with_cluster(struct call *c, json_t *(*answer)(struct call *c))
{
    struct scope scope;
    struct mount_entry mount;
    const char *directory = c->driver->directory;
    if (!mount_table_locate(directory, &mount, c->directory) ||
        scope_parse(&scope, "volume-plugin", mount.source, NULL))
        return error("the cluster is not mounted at %s; mount it and try again", directory);
    c->volumes.timeout_ms = c->driver->timeout_ms;
    cli_client_open(&c->volumes.client, &scope.cluster, "volume-plugin");
    int code = scope_open(&scope, &c->volumes.client, c->volumes.timeout_ms);
    if (!code) code = scope_locate(&scope, directory, c->directory);
    snprintf(c->path, sizeof c->path, "%s/%s", c->directory, c->name ? c->name : "");
    json_t *reply = code ? error("the mount at %s does not answer; see the plugin's log", directory) : answer(c);
    cli_client_close(&c->volumes.client);
    buf_free(&c->entries);
    return reply;
}

json_t *driver_call(const struct driver *d, const char *call, const json_t *request)
{
    static const struct {
        const char *call;
        json_t *(*answer)(struct call *c);
    } named_calls[] = {
        {"/VolumeDriver.Create", create},   {"/VolumeDriver.Remove", retire}, {"/VolumeDriver.Mount", mountpoint},
        {"/VolumeDriver.Path", mountpoint}, {"/VolumeDriver.Get", get},
    };
    struct call c = {.driver = d, .request = request};
    if (strcmp(call, "/Plugin.Activate") == 0) return json_pack("{s[s]}", "Implements", "VolumeDriver");
    if (strcmp(call, "/VolumeDriver.Capabilities") == 0) return json_pack("{s{ss}}", "Capabilities", "Scope", "global");
    if (strcmp(call, "/VolumeDriver.Unmount") == 0) return json_object();
    if (strcmp(call, "/VolumeDriver.List") == 0) return with_cluster(&c, list);
    for (size_t i = 0; i < sizeof named_calls / sizeof *named_calls; i++) {
        if (strcmp(call, named_calls[i].call) != 0) continue;
        c.name = json_string_value(json_object_get(request, "Name"));
        if (is_valid_name(c.name)) return with_cluster(&c, named_calls[i].answer);
        return error("the request needs a Name of up to %d letters, digits and characters of '_.-' that starts with a "
                     "letter or digit",
                     VOLUME_NAME_MAX);
    }
    return NULL;
}
