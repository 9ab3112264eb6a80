/* systemd.c - see systemd.h. */
#include "admin/setup/systemd.h"

#include <sys/mman.h>
#include <unistd.h>

#include "admin/client/cluster.h"
#include "admin/client/host/program.h"
#include "util/file.h"

int systemd_control(const char *verb, const char *object)
{
    int status =
        program_run((const char *[]){"systemctl", "--quiet", verb, object, NULL}, -1, STDOUT_FILENO, STDERR_FILENO);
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
    bool known = program_run((const char *[]){"systemctl", "show", "--value", "-p", property, SYSTEMD_UNIT, NULL}, -1,
                             output, -1) == 0 &&
                 file_read_at(output, text + 1, sizeof text - 3, 0) > 0;
    close(output);
    text[strcspn(text, "\n")] = '|';
    return known && strstr(values, text);
}

void systemd_print_log(time_t since)
{
    char option[48];
    snprintf(option, sizeof option, "--since=@%lld", (long long)since);
    program_run((const char *[]){"journalctl", "--sync", NULL}, -1, -1, -1);
    program_run((const char *[]){"journalctl", "--quiet", "--no-pager", "--output=cat", "--lines=8", option, "--unit",
                                 SYSTEMD_UNIT, NULL},
                -1, STDERR_FILENO, -1);
}
