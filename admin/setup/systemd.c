/* systemd.c - see systemd.h. */
#include "admin/setup/systemd.h"

#include <sys/mman.h>
#include <unistd.h>

#include "admin/client/cluster.h"
#include "util/file.h"
#include "util/subprocess.h"

int systemd_control(const char *verb, const char *object)
{
    const int status = subprocess_run((const char *[]){"systemctl", "--quiet", verb, object, NULL},
                                      &(struct subprocess_options){.input = SUBPROCESS_NULL});
    if (status < 0) return fail(EXIT_FAILED, "cannot run systemctl: %s", err_text(status));
    if (status == 0) return EXIT_OK;
    return fail(EXIT_FAILED, "`systemctl %s%s%s` failed; correct the cause and repeat the command", verb,
                object ? " " : "", object ? object : "");
}

bool systemd_unit_is(const char *property, const char *values)
{
    char text[64] = "|";
    int output = memfd_create("systemctl", MFD_CLOEXEC);
    if (output < 0) return false;
    const char *const argv[] = {"systemctl", "show", "--value", "-p", property, SYSTEMD_UNIT, NULL};
    bool known = subprocess_run(argv, &(struct subprocess_options){.output = output, .errors = SUBPROCESS_NULL}) == 0 &&
                 file_read_at(output, text + 1, sizeof text - 3, 0) > 0;
    close(output);
    text[strcspn(text, "\n")] = '|';
    return known && strstr(values, text);
}

void systemd_print_log(time_t since)
{
    char option[48];
    snprintf(option, sizeof option, "--since=@%lld", (long long)since);
    const struct subprocess_options to_stderr = {.output = STDERR_FILENO, .errors = SUBPROCESS_NULL};
    subprocess_run((const char *[]){"journalctl", "--sync", NULL}, &to_stderr);
    subprocess_run((const char *[]){"journalctl", "--quiet", "--no-pager", "--output=cat", "--lines=8", option,
                                    "--unit", SYSTEMD_UNIT, NULL},
                   &to_stderr);
}
