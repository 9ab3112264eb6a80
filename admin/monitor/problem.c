/* problem.c - see problem.h. */
#include "admin/monitor/problem.h"

#include <stdlib.h>

#include "base/format.h"
#include "util/text.h"

static const struct problem_row {
    const char *code;
    enum problem_severity severity;
    const char *sentence, *remedy;
} rows[] = {
#define PROBLEM(name, code, severity, sentence, remedy) {code, SEVERITY_##severity, sentence, remedy},
#define REMEDY(...)
#include "admin/monitor/problems.def"
};

static const char *const remedies[] = {
#define PROBLEM(...)
#define REMEDY(name, remedy) [REMEDY_##name] = (remedy),
#include "admin/monitor/problems.def"
};

const char *problem_code_name(enum problem_code code) { return rows[code].code; }

const char *problem_severity_name(enum problem_severity severity)
{
    static const char *const names[] = {"warning", "degraded", "unavailable"};
    return names[severity];
}

/* ---- placeholders ---- */

static void put_subject(struct buf *out, const struct problem_case *c)
{
    if (c->node) buf_printf(out, "node %" PRIu64, c->node->member.id);
    if (c->peer) buf_printf(out, " and node %" PRIu64, c->peer->member.id);
    if (c->kind) buf_printf(out, "%s%s", c->node ? " " : "", c->kind);
    if (c->name) buf_printf(out, " %s", c->name);
    if (!c->node && !c->kind) buf_printf(out, "cluster");
}

static void put_dir_option(struct buf *out, const struct node_facts *n)
{
    if (!n || !n->status.machine_dir) return;
    buf_printf(out, " --dir ");
    text_shell_quote(out, n->status.machine_dir);
}

static void put_add_disk(struct buf *out, const struct node_facts *n, bool by_hand)
{
    if (by_hand) {
        buf_printf(out, "restart the node with a further --store");
        return;
    }
    buf_printf(out, "run `quorumfs disk add DIR");
    put_dir_option(out, n);
    buf_printf(out, "`");
}

static bool is(struct slice placeholder, const char *name) { return slice_eq(placeholder, slice_str(name)); }

static const char *plain_value(struct slice placeholder, const struct problem_case *c)
{
    if (is(placeholder, "name")) return c->name;
    if (is(placeholder, "detail")) return c->detail;
    if (is(placeholder, "amount")) return c->amount;
    check(is(placeholder, "advice"));
    return c->advice;
}

static void put_value(struct buf *out, struct slice placeholder, const struct problem_case *c, bool by_hand)
{
    if (is(placeholder, "subject")) {
        put_subject(out, c);
    } else if (is(placeholder, "node")) {
        check(c->node);
        buf_printf(out, "%" PRIu64, c->node->member.id);
    } else if (is(placeholder, "quoted")) {
        check(c->name);
        text_shell_quote(out, c->name);
    } else if (is(placeholder, "dir")) {
        put_dir_option(out, c->node);
    } else if (is(placeholder, "add_disk")) {
        put_add_disk(out, c->node, by_hand);
    } else {
        const char *value = plain_value(placeholder, c);
        if (value) put_bytes(out, slice_str(value));
    }
}

static char *expand(const struct problems *list, const char *template, const struct problem_case *c)
{
    struct buf raw = {0}, escaped = {0};
    for (const char *open; (open = strchr(template, '{'));) {
        const char *close = strchr(open, '}');
        check(close);
        buf_append(&raw, template, (size_t)(open - template));
        put_value(&raw, slice_of(open + 1, (size_t)(close - open - 1)), c, list->by_hand);
        template = close + 1;
    }
    put_bytes(&raw, slice_str(template));
    text_escape(&escaped, buf_slice(&raw), "\\\"'");
    put_u8(&escaped, 0);
    buf_free(&raw);
    return (char *)escaped.p;
}

/* ---- the list ---- */

void problems_add(struct problems *list, enum problem_code code, const struct problem_case *found)
{
    check(code < PROBLEM_CODES);
    const struct problem_row *row = &rows[code];
    check(!found->event || row->severity == SEVERITY_WARNING);
    list->v = xrealloc(list->v, (list->n + 1) * sizeof *list->v);
    list->v[list->n++] = (struct problem){
        .code = code,
        .severity = row->severity,
        .node = found->node && !found->peer ? found->node->member.id : 0,
        .grade = found->grade,
        .event = found->event,
        .subject = expand(list, "{subject}", found),
        .text = expand(list, row->sentence, found),
        .remedy = expand(list, found->remedy == REMEDY_USUAL ? row->remedy : remedies[found->remedy], found),
    };
}

void problems_remove(struct problems *list, size_t index)
{
    check(index < list->n);
    struct problem *p = &list->v[index];
    free(p->subject);
    free(p->text);
    free(p->remedy);
    list->n--;
    memmove(p, p + 1, (list->n - index) * sizeof *p);
}

void problems_free(struct problems *list)
{
    while (list->n) problems_remove(list, list->n - 1);
    free(list->v);
    list->v = NULL;
}

uint64_t problem_id(const struct problem *p)
{
    const char *code = problem_code_name(p->code);
    return (uint64_t)crc32c(0, code, strlen(code)) << 32 | crc32c(0, p->subject, strlen(p->subject));
}

const struct problem *problems_find(const struct problems *list, enum problem_code code, uint64_t node)
{
    problems_each(p, list)
    {
        if (p->code == code && (!node || p->node == node)) return p;
    }
    return NULL;
}

const char *problems_verdict(const struct problems *list)
{
    enum problem_severity worst = SEVERITY_WARNING;
    problems_each(p, list)
    {
        if (p->severity > worst) worst = p->severity;
    }
    return worst == SEVERITY_WARNING ? "ok" : problem_severity_name(worst);
}

/* ---- output ---- */

json_t *problems_sentences(const struct problems *list, uint64_t node)
{
    json_t *sentences = json_array();
    problems_each(p, list)
    {
        if (p->severity != SEVERITY_WARNING && (!node || p->node == node))
            json_array_append_new(sentences, json_string(p->text));
    }
    return sentences;
}

static json_t *finding_json(const struct problem *p)
{
    return json_pack("{ss ss ss ss ss sb}", "code", problem_code_name(p->code), "severity",
                     problem_severity_name(p->severity), "subject", p->subject, "text", p->text, "remedy", p->remedy,
                     "clearable", p->event != 0);
}

void problems_set_json(const struct problems *list, json_t *object)
{
    json_t *warnings = json_array(), *findings = json_array();
    problems_each(p, list)
    {
        if (p->severity == SEVERITY_WARNING) json_array_append_new(warnings, json_string(p->text));
        json_array_append_new(findings, finding_json(p));
    }
    json_object_set_new(object, "health", json_string(problems_verdict(list)));
    json_object_set_new(object, "problems", problems_sentences(list, 0));
    json_object_set_new(object, "warnings", warnings);
    json_object_set_new(object, "findings", findings);
}

void problems_print_warnings(FILE *to, const struct problems *list)
{
    problems_each(p, list)
    {
        if (p->severity == SEVERITY_WARNING) fprintf(to, "warning: %s\n", p->text);
    }
}

void problems_print_remedies(FILE *to, const struct problems *list)
{
    if (list->n) fputs("\nwhat to do:\n", to);
    problems_each(p, list) fprintf(to, "  %s (%s): %s\n", problem_code_name(p->code), p->subject, p->remedy);
}
