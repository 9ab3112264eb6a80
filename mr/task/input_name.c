/* input_name.c - see input_name.h. */
#include "mr/task/input_name.h"

#include <sys/stat.h>

#include "mr/plan/state/address.h"
#include "mr/plan/unchanged.h"
#include "mr/job/warning.h"
#include "mr/util.h"

void mr__input_name_choose(struct program_context *c, const struct program *mapper, const struct input_file *f,
                           bool *opens_input)
{
    struct stat st;
    c->path = c->given_path = mr__input_name(f);
    c->local_path = f->path;
    c->opens_input = NULL;
    if (!f->name || (!mapper->command && !mapper->shared)) return;
    bool exists = stat(f->name, &st) == 0;
    if (exists && mr__input_check_path(f, f->name) == 0) return;
    if (mapper->command && !exists && !*opens_input) {
        c->opens_input = opens_input;
        return;
    }
    c->given_path = f->path;
    if (mapper->command)
        mr__warn(&c->counters->warnings,
                 "on %s the input has another path, so $MR_INPUT_FILE differs there%s; use it only as a name, and open "
                 "$MR_INPUT_PATH",
                 mr__machine_name(),
                 exists ? ", where the usual one leads to another file" : " for a mapper that opens it");
}

void mr__input_name_check(const struct program_context *c, struct slice text, struct collect *out)
{
    size_t directory = (size_t)(strrchr(c->given_path, '/') - c->given_path);
    if (directory && text.n >= directory && memmem(text.p, text.n, c->given_path, directory))
        mr__collect_refuse(out, "on this host the input has another path, which the mapper emits; use the same mount "
                                "point on every host, or let a command open $MR_INPUT_PATH and print $MR_INPUT_FILE, "
                                "and a shared object emit the record's document");
}
