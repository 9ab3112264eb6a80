/* stores.c - see stores.h. */
#include "admin/client/host/stores.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/format.h"
#include "io/disk/store.h"
#include "util/file.h"

/* Drops the empty components and ".". Symbolic links stay, because resolving them would touch a disk that may hang. */
static char *absolute_path(const char *path)
{
    struct buf result = {0};
    char *text = file_absolute(path), *rest = NULL;
    for (const char *name = strtok_r(text, "/", &rest); name; name = strtok_r(NULL, "/", &rest))
        if (strcmp(name, ".") != 0) buf_printf(&result, "/%s", name);
    if (!result.n) buf_printf(&result, "/");
    free(text);
    return (char *)result.p;
}

const char *stores_add(struct log_stores_config *config, const char *path)
{
    if (!path[0]) return "the path is empty";
    if (config->n == LOG_STORES_MAX) return "a node has at most 24 stores";
    char *absolute = absolute_path(path), *data = config->data_path ? absolute_path(config->data_path) : NULL;
    const char *fault = strlen(absolute) >= LOG_STORE_PATH_MAX ? "the absolute path has more than 255 bytes" : NULL;
    if (data && strcmp(absolute, data) == 0) fault = "it is the data directory";
    for (uint32_t i = 0; i < config->n; i++)
        if (strcmp(config->dirs[i].path, absolute) == 0) fault = "it is given twice";
    free(data);
    if (fault)
        free(absolute);
    else
        config->dirs[config->n++].path = absolute;
    return fault;
}

void stores_open(struct io_loop *loop, struct disk *data, struct log_stores_config *config)
{
    for (uint32_t i = 0; i < config->n; i++) config->dirs[i].door = io_store_open(loop, config->dirs[i].path, data);
}

static void add_recorded(void *config, const char *path) { stores_add(config, path); }

void stores_open_recorded(struct io_loop *loop, struct disk *data, struct log_stores_config *config)
{
    config->inspect = true;
    log_store_paths(data, add_recorded, config);
    stores_open(loop, data, config);
}

void stores_close(struct log_stores_config *config, int code)
{
    for (uint32_t i = 0; i < config->n; i++) {
        if (io_store_close(config->dirs[i].door)) continue;
        fail(code, "the store %s does not answer; exiting without it", config->dirs[i].path);
        fflush(NULL);
        _exit(code);
    }
}

void stores_free(struct log_stores_config *config)
{
    while (config->n) free((char *)config->dirs[--config->n].path);
}
