/* units.c - see units.h. */
#include "admin/service/units.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/affix.h"
#include "base/format.h"
#include "util/file.h"
#include "util/listing.h"
#include "util/mounts.h"
#include "util/subprocess.h"

enum { DIRECTORY_MODE = 0755, FILE_MODE = 0644 };

/* ---- names ---- */

bool unit_list_has(const struct unit_list *list, const char *name)
{
    for (size_t i = 0; i < list->n; i++)
        if (strcmp(list->v[i], name) == 0) return true;
    return false;
}

void unit_list_add(struct unit_list *list, const char *name)
{
    if (unit_list_has(list, name)) return;
    list->v = xrealloc(list->v, (list->n + 1) * sizeof *list->v);
    list->v[list->n++] = str_printf("%s", name);
}

void unit_list_parse(struct unit_list *list, const char *words)
{
    struct buf word = {0};
    bool is_quoted = false;
    for (const char *at = words; *at || word.n; at += *at != '\0') {
        if (*at == '"') {
            is_quoted = !is_quoted;
        } else if (*at && (is_quoted || (*at != ' ' && *at != '\n'))) {
            at += is_quoted && at[0] == '\\' && at[1];
            buf_printf(&word, "%c", *at);
        } else if (word.n) {
            unit_list_add(list, (const char *)word.p);
            buf_clear(&word);
        }
    }
    buf_free(&word);
}

void unit_list_free(struct unit_list *list)
{
    for (size_t i = 0; i < list->n; i++) free(list->v[i]);
    free(list->v);
    *list = (struct unit_list){0};
}

static struct unit_name instance(const char *name, const char *type)
{
    struct unit_name unit;
    snprintf(unit.text, sizeof unit.text, "quorumfs-volume@%s.%s", name, type);
    return unit;
}

struct unit_name units_contender(const char *name) { return instance(name, "service"); }
struct unit_name units_target(const char *name) { return instance(name, "target"); }

uint64_t service_machine_id(const char *name)
{
    char host[HOST_NAME_MAX + 1] = "", *system = file_first_line("/etc/machine-id");
    gethostname(host, HOST_NAME_MAX);
    char *text = str_printf("%s/%s/%s", system ? system : "", host, name);
    const uint64_t id = hash64(0, text, strlen(text)) | 1;
    free(text);
    free(system);
    return id;
}

/* ---- systemctl ---- */

static bool run(const char *words, const struct unit_list *units, int output, int errors)
{
    struct unit_list line = {0};
    unit_list_add(&line, "systemctl");
    unit_list_parse(&line, words);
    unit_list_add(&line, "--");
    for (size_t i = 0; units && i < units->n; i++) unit_list_add(&line, units->v[i]);
    line.v = xrealloc(line.v, (line.n + 1) * sizeof *line.v);
    line.v[line.n] = NULL;
    const int code =
        subprocess_run((const char *const *)line.v, &(struct subprocess_options){.output = output, .errors = errors});
    unit_list_free(&line);
    return code == 0;
}

bool units_control(const char *words, const struct unit_list *units)
{
    return run(words, units, STDERR_FILENO, STDERR_FILENO);
}

bool unit_control(const char *words, const char *unit)
{
    return units_control(words, &(struct unit_list){(char *[]){(char *)unit}, 1});
}

bool units_try(const char *words, const struct unit_list *units)
{
    return run(words, units, SUBPROCESS_NULL, SUBPROCESS_NULL);
}

/* With Id, no unit has an empty paragraph. */
char *units_show(const struct unit_list *units, const char *properties)
{
    if (!units->n) return str_printf("%s", "");
    const int output = memfd_create("systemctl", MFD_CLOEXEC);
    char *words = str_printf("show --property=Id,%s", properties), *path = str_printf("/proc/self/fd/%d", output);
    char *shown = output >= 0 && run(words, units, output, STDERR_FILENO) ? file_read_text(path) : NULL;
    close(output);
    free(words);
    free(path);
    return shown;
}

struct unit_value units_value(const char *shown, size_t unit, const char *property)
{
    struct unit_value value = {""};
    const size_t skipped = strlen(property) + 1;
    for (size_t paragraph = 0; shown && *shown && paragraph <= unit;) {
        const size_t length = strcspn(shown, "\n");
        if (paragraph == unit && strncmp(shown, property, skipped - 1) == 0 && shown[skipped - 1] == '=')
            snprintf(value.text, sizeof value.text, "%.*s", (int)(length - skipped), shown + skipped);
        paragraph += length == 0;
        shown += length + (shown[length] != '\0');
    }
    return value;
}

struct unit_value unit_value(const char *unit, const char *property)
{
    char *shown = units_show(&(struct unit_list){(char *[]){(char *)unit}, 1}, property);
    const struct unit_value value = units_value(shown, 0, property);
    free(shown);
    return value;
}

/* ---- the units of a service ---- */

bool units_add_tied(struct unit_list *units, const char *name)
{
    struct unit_name target = units_target(name);
    char *shown = units_show(&(struct unit_list){(char *[]){target.text}, 1}, "Wants,Requires");
    const bool has_reply = shown != NULL;
    unit_list_parse(units, units_value(shown, 0, "Wants").text);
    unit_list_parse(units, units_value(shown, 0, "Requires").text);
    free(shown);
    return has_reply;
}

bool units_add_parts(struct unit_list *units)
{
    for (size_t known = 0; known < units->n;) {
        char *shown = units_show(units, "ConsistsOf");
        if (!shown) return false;
        for (const size_t asked = units->n; known < asked; known++)
            unit_list_parse(units, units_value(shown, known, "ConsistsOf").text);
        free(shown);
    }
    return true;
}

char *units_binding(const char *unit, const char *name, const char *directory)
{
    return str_printf("%s/%s.d/%s.conf", directory, unit, units_target(name).text);
}

/* quorumfs-generator writes the same lines for the links that it finds. */
static int bind_unit(const char *unit, const char *name, const char *directory)
{
    const struct unit_name target = units_target(name);
    char *parent = str_printf("%s/%s.d", directory, unit), *path = units_binding(unit, name, directory);
    char *text = str_printf("[Unit]\nBindsTo=%s\nAfter=%s\nIgnoreOnIsolate=yes\n", target.text, target.text);
    int result = 0;
    if (access(path, F_OK) != 0) {
        result = file_make_directories(parent, DIRECTORY_MODE, DIRECTORY_MODE);
        if (!result) result = file_replace(path, slice_str(text), FILE_MODE);
        if (!result) result = 1;
    }
    free(parent);
    free(path);
    free(text);
    return result;
}

int units_bind(const struct unit_list *units, const char *name, const char *directory)
{
    int written = 0;
    for (size_t i = 0; i < units->n; i++) {
        const int result = bind_unit(units->v[i], name, directory);
        if (result < 0) return result;
        written += result;
    }
    return written;
}

/* ---- control groups ---- */

static bool is_slice(const char *name) { return slice_ends_with(slice_str(name), ".slice"); }

static char *own_group(void)
{
    char *table = file_read_text("/proc/self/cgroup"), *group = NULL;
    const char *line = !table || strncmp(table, "0::", 3) == 0 ? table : strstr(table, "\n0::");
    const char *path = line ? strchr(line, '/') : NULL;
    struct mounts mounts = mounts_read(0);
    for (size_t i = 0; path && !group && i < mounts.n; i++)
        if (strcmp(mounts.v[i].type, "cgroup2") == 0 && strcmp(mounts.v[i].root, "/") == 0)
            group = str_printf("%s%.*s", mounts.v[i].point, (int)strcspn(path, "\n"), path);
    mounts_free(&mounts);
    free(table);
    return group;
}

char *units_find_groups(void)
{
    char *group = own_group(), *control = group ? str_printf("%s/cgroup.freeze", group) : NULL;
    const bool can_freeze = control && access(control, W_OK) == 0;
    free(control);
    if (!can_freeze) {
        free(group);
        return NULL;
    }
    do *strrchr(group, '/') = '\0';
    while (is_slice(group));
    return group;
}

/* Only slices are searched, because another unit may contain a manager whose units have the same names. systemd puts
 * an underscore before a name that could be a file of the kernel. */
void units_freeze(const char *groups, const struct unit_list *units, bool frozen)
{
    if (!groups) return;
    LISTING(children, groups);
    while (listing_next(&children)) {
        const bool is_own = unit_list_has(units, children.name + (children.name[0] == '_'));
        char *path = str_printf("%s/%s%s", groups, children.name, is_own ? "/cgroup.freeze" : "");
        const int control = is_own ? open(path, O_WRONLY | O_CLOEXEC) : -1;
        if (control >= 0) {
            file_write_all(control, frozen ? "1" : "0", 1);
            close(control);
        }
        if (!is_own && is_slice(children.name)) units_freeze(path, units, frozen);
        free(path);
    }
}
