/* units.c - see units.h. */
#include "admin/service/units.h"

#include <limits.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "base/affix.h"
#include "base/format.h"
#include "base/scoped.h"
#include "util/file.h"
#include "util/pidfile.h"
#include "util/subprocess.h"

enum { SECOND_MS = 1000, SIGNAL_BYTES = 65536 };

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

void unit_list_join(struct unit_list *list, const struct unit_list *more)
{
    for (size_t i = 0; i < more->n; i++) unit_list_add(list, more->v[i]);
}

bool unit_is(const char *unit, const char *type) { return slice_ends_with(slice_str(unit), type); }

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

struct unit_name units_connection(const char *socket, const char *instance)
{
    struct unit_name unit;
    const size_t length = strchr(socket, '@') ? strcspn(socket, "@") : strlen(socket) - strlen(".socket");
    snprintf(unit.text, sizeof unit.text, "%.*s@%s.service", (int)length, socket, instance);
    return unit;
}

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

void unit_request_stop(const char *unit)
{
    const char *const line[] = {"systemctl", "stop", "--no-block", "--", unit, NULL};
    subprocess_run(line, &(struct subprocess_options){.errors = SUBPROCESS_NULL, .limit_ms = SECOND_MS});
}

/* With Id, no unit has an empty paragraph. */
char *units_show(const struct unit_list *units, const char *properties)
{
    if (!units->n) return str_printf("%s", "");
    const int output = memfd_create("systemctl", MFD_CLOEXEC);
    SCOPED_TEXT words = str_printf("show --property=Id,%s", properties), path = str_printf("/proc/self/fd/%d", output);
    const bool has_reply = output >= 0 && run(words, units, output, STDERR_FILENO) && lseek(output, 0, SEEK_END) > 0;
    char *shown = has_reply ? file_read_text(path) : NULL;
    close(output);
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

bool units_have(const char *shown, size_t unit, const char *property, const char *value)
{
    return strcmp(units_value(shown, unit, property).text, value) == 0;
}

struct unit_list units_words(const char *shown, size_t unit, const char *properties)
{
    struct unit_list words = {0};
    SCOPED_UNITS names = {0};
    unit_list_parse(&names, properties);
    for (size_t i = 0; i < names.n; i++) unit_list_parse(&words, units_value(shown, unit, names.v[i]).text);
    return words;
}

/* ---- waiting for a change ---- */

static int connect_to_manager(const char *runtime)
{
    static const char greeting[] = "\0AUTH EXTERNAL\r\nDATA\r\nBEGIN\r\n";
    struct sockaddr_un to = {.sun_family = AF_UNIX};
    snprintf(to.sun_path, sizeof to.sun_path, "%s/systemd/private", runtime);
    const int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    if (connect(fd, (struct sockaddr *)&to, sizeof to) == 0 &&
        send(fd, greeting, sizeof greeting - 1, MSG_NOSIGNAL) > 0)
        return fd;
    close(fd);
    return -1;
}

/* The manager sends all its D-Bus signals to each direct connection. They are only a reason to ask it, so they are not
 * decoded. A new connection may have missed any of them. */
enum units_news units_await(int *fd, const char *runtime, int ms)
{
    char bytes[SIGNAL_BYTES];
    enum units_news news = UNITS_QUIET;
    ssize_t n;
    if (*fd < 0) {
        *fd = connect_to_manager(runtime);
        if (*fd < 0 && ms) pause_ms(SECOND_MS);
        return *fd < 0 ? UNITS_CHANGED : UNITS_RELOADED;
    }
    poll(&(struct pollfd){.fd = *fd, .events = POLLIN}, 1, ms);
    while ((n = recv(*fd, bytes, sizeof bytes, 0)) > 0)
        if (news != UNITS_RELOADED)
            news = memmem(bytes, (size_t)n, "Reloading", sizeof "Reloading") ? UNITS_RELOADED : UNITS_CHANGED;
    if (n < 0 && errno == EAGAIN) return news;
    close(*fd);
    *fd = -1;
    return UNITS_CHANGED;
}

void units_remove_file(const char *path)
{
    SCOPED_TEXT parent = str_printf("%s", path);
    *strrchr(parent, '/') = '\0';
    if (unlink(path) == 0) rmdir(parent);
}
