/* environ.c - environ.h. */
#include "mr/task/environ.h"

#include <ctype.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "mr/util.h"

static __attribute__((format(printf, 2, 3))) void add(struct environment *e, const char *format, ...)
{
    struct buf text = {0};
    va_list args;

    va_start(args, format);
    buf_vprintf(&text, format, args);
    va_end(args);
    e->v = xrealloc(e->v, (e->n + 2) * sizeof *e->v);
    e->v[e->n++] = (char *)text.p;
    e->v[e->n] = NULL;
}

/* Hadoop replaces every character of a name that is not a letter or digit with an underscore. */
static void add_params(const struct format *f, struct environment *e)
{
    for (size_t i = 0; i < f->params_n; i++) {
        add(e, "%s", f->params[i]);
        for (char *p = e->v[e->n - 1]; *p != '='; p++)
            if (!isalnum((unsigned char)*p)) *p = '_';
    }
    for (size_t i = 0; i < f->params_n; i++) add(e, "%s", f->params[i]);
}

/* Sets each of the space-separated `names`. */
static void add_text(struct environment *e, const char *names, const char *value)
{
    while (*names) {
        size_t n = strcspn(names, " ");
        add(e, "%.*s=%s", (int)n, names, value);
        names += n + (names[n] == ' ');
    }
}

static void add_number(struct environment *e, const char *names, uint64_t value)
{
    char text[MR_DECIMAL_MAX + 1];
    snprintf(text, sizeof text, "%llu", (unsigned long long)value);
    add_text(e, names, text);
}

/* Scripts split these identifiers at their underscores, so they have as many parts as Hadoop's. */
static void add_identifiers(const struct program_context *c, struct environment *e)
{
    char phase = c->path ? 'm' : 'r';
    SCOPED_TEXT job = str_printf("job_%s_0001", c->job),
                task = str_printf("task_%s_0001_%c_%06u", c->job, phase, c->task);
    SCOPED_TEXT attempt = str_printf("attempt_%s_0001_%c_%06u_%u", c->job, phase, c->task, c->epoch << 16 | c->attempt);
    add_text(e, "mapreduce_job_id mapred_job_id", job);
    add_text(e, "mapreduce_task_id mapred_tip_id", task);
    add_text(e, "mapreduce_task_attempt_id mapred_task_id", attempt);
}

void mr__environment(const struct program_context *c, struct environment *e)
{
    add_params(c->format, e);
    add_identifiers(c, e);
    add_text(e, "MR_JOB", c->job);
    add_number(e, "MR_TASK mapreduce_task_partition mapred_task_partition", c->task);
    add_number(e, "MR_ATTEMPT", c->attempt);
    add_text(e, "mapreduce_task_ismap mapred_task_is_map", c->path ? "true" : "false");
    add_number(e, "mapreduce_job_maps mapred_map_tasks", c->maps);
    add_number(e, "mapreduce_job_reduces mapred_reduce_tasks", c->format->order.map_only ? 0 : c->reduces);
    if (!c->path) return;
    add_text(e, "MR_INPUT_FILE mapreduce_map_input_file map_input_file", c->given_path ? c->given_path : c->path);
    add_text(e, "MR_INPUT_PATH", c->local_path ? c->local_path : c->path);
    add_number(e, "MR_INPUT_OFFSET mapreduce_map_input_start map_input_start", c->off);
    add_number(e, "MR_INPUT_BYTES mapreduce_map_input_length map_input_length", c->len);
}

void mr__environment_free(struct environment *e)
{
    for (size_t i = 0; i < e->n; i++) free(e->v[i]);
    free(e->v);
    *e = (struct environment){0};
}
