/* settings.c - see settings.h. */
#include "admin/service/settings.h"

#include <grp.h>
#include <inttypes.h>
#include <pwd.h>

#include "base/affix.h"
#include "base/scoped.h"

/* A variable with a key has a line in the description for each item. */
static const struct {
    const char *name, *separator, *key;
} variables[SERVICE_VARIABLES] = {
    [SERVICE_CLUSTER] = {"CLUSTER"},
    [SERVICE_VOLUME] = {"VOLUME", "", "volume"},
    [SERVICE_MOUNTPOINT] = {"MOUNTPOINT", ""},
    [SERVICE_MOUNTPOINTS] = {"MOUNTPOINTS", ":"},
    [SERVICE_OPTIONS] = {"OPTIONS", "", "options"},
    [SERVICE_ADDRESSES] = {"ADDRESSES", " ", "address"},
    [SERVICE_CHECK] = {"CHECK"},
    [SERVICE_LOCAL] = {"LOCAL", ":", "local"},
    [SERVICE_OWNERS] = {"OWNERS", ":", "owner"},
    [SERVICE_STARTS] = {"STARTS", " "},
};

/* ---- variables ---- */

void settings_set(struct service_settings *s, enum service_variable variable, const char *value)
{
    char *copy = str_printf("%s", value ? value : "");
    free(s->v[variable]);
    s->v[variable] = copy;
}

void settings_from_environment(struct service_settings *s)
{
    for (unsigned i = 0; i < SERVICE_VARIABLES; i++) settings_set(s, i, getenv(variables[i].name));
}

void settings_from_unit(struct service_settings *s, const char *name)
{
    SCOPED_UNITS words = {0};
    unit_list_parse(&words, unit_value(units_contender(name).text, "Environment").text);
    for (unsigned i = 0; i < SERVICE_VARIABLES; i++) {
        SCOPED_TEXT prefix = str_printf("%s=", variables[i].name);
        settings_set(s, i, "");
        for (size_t w = 0; w < words.n; w++)
            if (str_starts_with(words.v[w], prefix)) settings_set(s, i, words.v[w] + strlen(prefix));
    }
}

void settings_free(struct service_settings *s)
{
    for (unsigned i = 0; i < SERVICE_VARIABLES; i++) free(s->v[i]);
    *s = (struct service_settings){0};
}

struct unit_list settings_list(const struct service_settings *s, enum service_variable variable)
{
    struct unit_list list = {0};
    SCOPED_TEXT copy = str_printf("%s", s->v[variable]);
    for (char *rest = copy, *item; (item = strsep(&rest, variables[variable].separator));)
        if (item[0]) unit_list_add(&list, item);
    return list;
}

void settings_set_list(struct service_settings *s, enum service_variable variable, const struct unit_list *list)
{
    SCOPED_BUF text = {0};
    if (variable == SERVICE_MOUNTPOINTS && list->n) settings_set(s, SERVICE_MOUNTPOINT, list->v[0]);
    for (size_t i = 0; i < list->n; i++) buf_printf(&text, "%s%s", i ? variables[variable].separator : "", list->v[i]);
    settings_set(s, variable, variable == SERVICE_MOUNTPOINTS && list->n < 2 ? "" : (const char *)text.p);
}

struct unit_list settings_points(const struct service_settings *s)
{
    return settings_list(s, s->v[SERVICE_MOUNTPOINTS][0] ? SERVICE_MOUNTPOINTS : SERVICE_MOUNTPOINT);
}

const char *settings_difference(const struct service_settings *a, const struct service_settings *b)
{
    for (unsigned i = 0; i < SERVICE_VARIABLES; i++)
        if (strcmp(a->v[i], b->v[i]) != 0) return variables[i].name;
    return NULL;
}

void settings_print(const struct service_settings *s, struct buf *out)
{
    for (unsigned i = 0; i < SERVICE_VARIABLES; i++) {
        buf_printf(out, "Environment=\"%s=", variables[i].name);
        for (const char *at = s->v[i]; *at; at++) {
            const bool is_special = *at == '"' || *at == '\\' || (uint8_t)*at < ' ';
            if (is_special) buf_printf(out, "\\x%02x", *at);
            if (!is_special) buf_printf(out, "%s%c", *at == '%' ? "%" : "", *at);
        }
        buf_printf(out, "\"\n");
    }
}

/* ---- the description ---- */

static void add_line(struct unit_list *lines, const char *key, const char *value)
{
    SCOPED_TEXT line = str_printf("%s %s", key, value);
    unit_list_add(lines, line);
}

static bool is_name(const char *text) { return text[strspn(text, "0123456789")]; }

static void add_group(struct unit_list *lines, const char *name)
{
    const struct group *group = getgrnam(name);
    SCOPED_TEXT value = group ? str_printf("%s %u", name, group->gr_gid) : str_printf("%s without an id", name);
    if (is_name(name)) add_line(lines, "group", value);
}

/* New files get the user's own group. */
static void add_user(struct unit_list *lines, const char *name)
{
    const struct passwd *user = getpwnam(name);
    SCOPED_TEXT value = user ? str_printf("%s %u", name, user->pw_uid) : str_printf("%s without an id", name);
    if (is_name(name)) add_line(lines, "user", value);
    const struct group *group = user ? getgrgid(user->pw_gid) : NULL;
    SCOPED_TEXT group_name = str_printf("%s", group ? group->gr_name : "");
    add_group(lines, group_name);
}

static int compare_lines(const void *a, const void *b) { return strcmp(*(char *const *)a, *(char *const *)b); }

/* Machines can still be compared if the lines are too long for the cluster. */
static void put_lines(struct buf *text, struct unit_list *lines)
{
    const size_t start = text->n;
    if (lines->n) qsort((void *)lines->v, lines->n, sizeof *lines->v, compare_lines);
    for (size_t i = 0; i < lines->n; i++) buf_printf(text, "%s\n", lines->v[i]);
    if (text->n - start <= KV_SERVICE_LINES_MAX) return;
    const uint64_t digest = hash64(0, text->p + start, text->n - start);
    text->n = start;
    buf_printf(text, "digest %016" PRIx64 "\n", digest);
}

struct kv_service_description settings_describe(const struct service_settings *s, const struct service_units *u,
                                                struct buf *text)
{
    SCOPED_UNITS settings = {0}, parts = {0}, points = settings_points(s), owners = settings_list(s, SERVICE_OWNERS);
    for (unsigned v = 0; v < SERVICE_VARIABLES; v++) {
        SCOPED_UNITS items = variables[v].key ? settings_list(s, v) : (struct unit_list){0};
        for (size_t i = 0; i < items.n; i++) add_line(&settings, variables[v].key, items.v[i]);
    }
    for (size_t i = 0; i < points.n; i++) add_line(&settings, "mountpoint", points.v[i]);
    for (size_t i = 0; i < owners.n; i++) {
        if (owners.v[i][0] == '@')
            add_group(&parts, owners.v[i] + 1);
        else
            add_user(&parts, owners.v[i]);
    }
    for (size_t i = 0; i < u->all.n; i++) {
        const int trigger = u->roles[i] == UNIT_TRIGGERED ? roles_trigger_of(u, u->all.v[i]) : -1;
        /* systemd knows a bound unit, and with it its job, only until it unloads that. */
        if (u->roles[i] < UNIT_TRIGGERED || (trigger >= 0 && u->roles[trigger] == UNIT_BOUND)) continue;
        /* A unit that is masked, or whose package is gone, cannot start. */
        if (!units_have(u->shown, i, "LoadState", "loaded") && !units_have(u->shown, i, "LoadState", "")) continue;
        if (u->roles[i] == UNIT_TRIGGERED)
            add_line(&parts, "triggered", u->all.v[i]);
        else
            add_line(i < u->tied ? &settings : &parts, i < u->tied ? "unit" : "part", u->all.v[i]);
        if (units_have(u->shown, i, "DynamicUser", "yes")) continue;
        add_user(&parts, units_value(u->shown, i, "User").text);
        add_group(&parts, units_value(u->shown, i, "Group").text);
    }
    buf_clear(text);
    put_lines(text, &settings);
    buf_printf(text, "\n");
    put_lines(text, &parts);
    return settings_description_in(buf_slice(text));
}

struct kv_service_description settings_description_in(struct slice text)
{
    const uint8_t *gap = text.n ? memmem(text.p, text.n, "\n\n", 2) : NULL;
    if (!gap) return (struct kv_service_description){0};
    const size_t length = (size_t)(gap - text.p) + 1;
    return (struct kv_service_description){slice_of(text.p, length), slice_after(text, length + 1)};
}

struct unit_list settings_lines(struct slice lines, const char *key)
{
    struct unit_list values = {0};
    while (lines.n) {
        struct slice line = kv_service_take_line(&lines);
        if (!slice_take_prefix(&line, key) || !slice_take_prefix(&line, " ")) continue;
        SCOPED_TEXT value = str_printf("%.*s", (int)line.n, (const char *)line.p);
        unit_list_add(&values, value);
    }
    return values;
}

/* A list keeps its order if it has the same items, so that a repeated command changes nothing. */
static void apply_lines(struct service_settings *s, enum service_variable variable, struct slice lines, const char *key)
{
    SCOPED_UNITS items = settings_lines(lines, key);
    SCOPED_UNITS both = variable == SERVICE_MOUNTPOINTS ? settings_points(s) : settings_list(s, variable);
    const size_t former = both.n;
    unit_list_join(&both, &items);
    if (former != items.n || both.n != former) settings_set_list(s, variable, &items);
}

void settings_apply(struct service_settings *s, struct kv_service_description description)
{
    for (unsigned v = 0; v < SERVICE_VARIABLES; v++)
        if (variables[v].key) apply_lines(s, v, description.settings, variables[v].key);
    apply_lines(s, SERVICE_MOUNTPOINTS, description.settings, "mountpoint");
}
