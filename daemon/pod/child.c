/* child.c - see child.h. */
#include "daemon/pod/child.h"

#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

#include "admin/client/cluster.h"
#include "base/format.h"
#include "daemon/volume/attempt.h"
#include "daemon/volume/kubectl.h"
#include "daemon/volume/objects.h"
#include "util/file.h"
#include "util/text.h"

#define OUTPUT_MAX 800
#define REMIND_MS  600000U

char *child_problem(const char *const *argv, struct subprocess_options options)
{
    char said[OUTPUT_MAX + 1] = "";
    const int output = options.output = options.errors = memfd_create("output", MFD_CLOEXEC);
    if (output < 0) return str_printf("cannot start a process: %s", err_text(-errno));
    const int code = subprocess_run(argv, &options);
    file_read_at(output, said, OUTPUT_MAX, 0);
    close(output);
    if (code == 0) return NULL;
    if (code < 0 && code != -ETIMEDOUT) return str_printf("cannot run %s: %s", argv[0], err_text(code));
    for (char *end; (end = strchr(said, '\n'));) *end = ' ';
    const struct slice text = text_trim(slice_str(said));
    return str_printf("%s%.*s", code < 0 ? "it did not finish in time. " : "", (int)text.n, (const char *)text.p);
}

char *child_list(const char *const *words, json_t *objects)
{
    json_t *list = NULL;
    char *problem = kubectl_run(NULL, words, NULL, &list);
    if (!problem && json_array_extend(objects, object_get(list, "items")) != 0)
        problem = str_printf("kubectl printed no list");
    json_decref(list);
    return problem;
}

void child_report(const char *subject, char *problem)
{
    static json_t *reported;
    static uint64_t forget_at;
    if (!problem) return;
    if (attempt_now_ms() >= forget_at) {
        json_decref(reported);
        reported = json_object();
        forget_at = attempt_now_ms() + REMIND_MS;
    }
    char *line = str_printf("%s: %s", subject, problem);
    if (!json_object_get(reported, line)) notice("%s", line);
    json_object_set_new_nocheck(reported, line, json_true());
    free(line);
    free(problem);
}
