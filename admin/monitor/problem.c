/* problem.c - see problem.h. */
#include "admin/monitor/problem.h"

#include <stdlib.h>

#include "admin/client/member_name.h"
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

/* Without `f`, it names no hosts. */
static void put_subject(struct buf *out, const struct cluster_facts *f, const struct problem_case *c)
{
    if (c->node) buf_printf(out, "%s", member_label(f, c->node->member.id).text);
    if (c->peer) buf_printf(out, " and %s", member_label(f, c->peer->member.id).text);
    if (c->kind) buf_printf(out, "%s%s", c->node ? " " : "", c->kind);
    if (c->name) buf_printf(out, " %s", c->name);
    if (!c->node && !c->kind) buf_printf(out, "cluster");
}

static void put_machine(struct buf *out, const struct cluster_facts *f, const struct node_facts *n,
                        struct slice otherwise)
{
    const struct member_words host = member_host(n ? f : NULL, n ? n->member.id : 0);
    put_bytes(out, host.text[0] ? slice_str(host.text) : otherwise);
}

static void put_absent(struct buf *out, const struct cluster_facts *f)
{
    const char *separator = ": ";
    for (unsigned i = 0; f && i < f->n; i++) {
        if (!f->nodes[i].is_member || f->nodes[i].answered) continue;
        buf_printf(out, "%s%s", separator, member_label(f, f->nodes[i].member.id).text);
        separator = ", ";
    }
}

/* `ids` is a list such as "2,3". */
static void put_ids(struct buf *out, const struct cluster_facts *f, const char *ids)
{
    uint64_t id;
    for (char *end; (id = strtoull(ids, &end, 10)); ids = end + (*end == ',')) {
        member_put_id(out, f, id);
        if (*end == ',') buf_printf(out, ", ");
    }
}

static void put_dir_option(struct buf *out, const struct node_facts *n)
{
    if (n && n->status.machine_dir) text_shell_option(out, "--dir", n->status.machine_dir);
}

static bool is_chart(const struct problems *list) { return list->facts && facts_from_chart(list->facts); }

static void put_add_disk(struct buf *out, const struct node_facts *n, const struct problems *list)
{
    if (is_chart(list) || list->by_hand) {
        buf_printf(out, is_chart(list) ? "add a disk with the chart's value dataDisks"
                                       : "restart the node with a further --store");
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

static void put_value(struct buf *out, struct slice placeholder, const struct problem_case *c,
                      const struct problems *list, bool in_command)
{
    if (is(placeholder, "subject")) {
        put_subject(out, list->facts, c);
    } else if (is(placeholder, "node")) {
        check(c->node);
        member_put_id(out, in_command ? NULL : list->facts, c->node->member.id);
    } else if (is(placeholder, "its machine") || is(placeholder, "that machine")) {
        put_machine(out, list->facts, c->node, placeholder);
    } else if (is(placeholder, "absent")) {
        put_absent(out, list->facts);
    } else if (is(placeholder, "advice_ids")) {
        put_ids(out, list->facts, c->advice);
    } else if (is(placeholder, "quoted")) {
        check(c->name);
        text_shell_inline(out, c->name);
    } else if (is(placeholder, "dir")) {
        put_dir_option(out, c->node);
    } else if (is(placeholder, "add_disk")) {
        put_add_disk(out, c->node, list);
    } else {
        const char *value = plain_value(placeholder, c);
        if (value) put_bytes(out, slice_str(value));
    }
}

/* Takes the text after an opening backquote. The other commands act on a machine, and take {dir}. */
static bool acts_on_cluster(const char *command)
{
    char word[16] = "", verb[16] = "";
    if (sscanf(command, "quorumfs %15[a-z] %15[a-z]", word, verb) < 1) return false;
    if (strcmp(word, "disk") == 0) return strcmp(verb, "list") == 0;
    return text_word_position("copies du member parity quota scrub snapshot standby status token volume", word) >= 0;
}

static char *expand(const struct problems *list, const char *template, const struct problem_case *c)
{
    struct buf raw = {0}, escaped = {0};
    const char *command = NULL; /* after an open backquote */
    const char *option =
        status_is(c->kind, "standby") ? NULL : list->reader.cluster_option; /* That concerns two clusters. */
    for (const char *at = template; *at; at++) {
        if (*at == '{') {
            const char *close = strchr(at, '}');
            check(close);
            put_value(&raw, slice_of(at + 1, (size_t)(close - at - 1)), c, list, command != NULL);
            at = close;
            continue;
        }
        if (*at == '`' && command && option && acts_on_cluster(command)) put_bytes(&raw, slice_str(option));
        if (*at == '`') command = command ? NULL : at + 1;
        put_u8(&raw, (uint8_t)*at);
    }
    text_escape(&escaped, buf_slice(&raw), "\\\"'");
    put_u8(&escaped, 0);
    buf_free(&raw);
    return (char *)escaped.p;
}

/* ---- the list ---- */

static enum problem_remedy remedy_in_pod(enum problem_code code, enum problem_remedy remedy)
{
    static const struct {
        enum problem_code code;
        enum problem_remedy usual, in_pod;
    } substitutes[] = {
        {PROBLEM_NODE_DOWN, REMEDY_USUAL, REMEDY_START_POD},
        {PROBLEM_NODE_DOWN, REMEDY_START_OR_REPLACE, REMEDY_START_POD},
        {PROBLEM_NODE_DOWN, REMEDY_CHECK_MACHINE, REMEDY_START_POD},
        {PROBLEM_CERTIFICATE_EXPIRING, REMEDY_RENEW, REMEDY_RESTART_POD},
        {PROBLEM_CERTIFICATE_DUE, REMEDY_RENEW, REMEDY_RESTART_POD},
        {PROBLEM_PAGE_DOWN, REMEDY_USUAL, REMEDY_MOVE_PAGE},
        {PROBLEM_DISK_FAULTY, REMEDY_USUAL, REMEDY_ACCEPT_BY_HAND},
        {PROBLEM_DISK_FAULTY, REMEDY_MOUNT_DISK, REMEDY_ACCEPT_BY_HAND},
        {PROBLEM_DISK_ERRORS, REMEDY_USUAL, REMEDY_MOVE_DATA},
        {PROBLEM_DISK_REMOVAL_UNFINISHED, REMEDY_USUAL, REMEDY_DROP_DATA_DISK},
        {PROBLEM_LOG_FULL, REMEDY_USUAL, REMEDY_FREE_NODE},
        {PROBLEM_DISK_FULL, REMEDY_USUAL, REMEDY_FREE_NODE},
        {PROBLEM_DISK_FILLING, REMEDY_USUAL, REMEDY_FREE_NODE},
        {PROBLEM_CLUSTER_FULL, REMEDY_ENLARGE_DISKS, REMEDY_FREE_NODES},
        {PROBLEM_CLUSTER_FULL, REMEDY_USUAL, REMEDY_FREE_CLAIMS},
        {PROBLEM_CLUSTER_FULL, REMEDY_DELETE_SNAPSHOTS, REMEDY_FREE_CLAIMS},
        {PROBLEM_CLUSTER_FILLING, REMEDY_ENLARGE_DISKS, REMEDY_FREE_NODES},
        {PROBLEM_CLUSTER_FILLING, REMEDY_USUAL, REMEDY_FREE_CLAIMS},
        {PROBLEM_CLUSTER_FILLING, REMEDY_DELETE_SNAPSHOTS, REMEDY_FREE_CLAIMS},
        {PROBLEM_VOLUME_UNFINISHED, REMEDY_USUAL, REMEDY_PURGE_RESTORE},
        {PROBLEM_LIMIT_NEAR, REMEDY_FEWER_VOLUMES, REMEDY_PURGE_CLAIMS},
    };
    for (size_t i = 0; i < sizeof substitutes / sizeof *substitutes; i++)
        if (substitutes[i].code == code && substitutes[i].usual == remedy) return substitutes[i].in_pod;
    return remedy;
}

void problems_add(struct problems *list, enum problem_code code, const struct problem_case *found)
{
    check(code < PROBLEM_CODES);
    const struct problem_row *row = &rows[code];
    const enum problem_remedy remedy = is_chart(list) ? remedy_in_pod(code, found->remedy) : found->remedy;
    check(!found->event || row->severity == SEVERITY_WARNING);
    list->v = xrealloc(list->v, (list->n + 1) * sizeof *list->v);
    list->v[list->n++] = (struct problem){
        .code = code,
        .severity = row->severity,
        .node = found->node && !found->peer ? found->node->member.id : 0,
        .grade = found->grade,
        .event = found->event,
        .fullest = found->fullest,
        .remedy_kind = found->remedy,
        .subject = expand(&(struct problems){0}, "{subject}", found),
        .label = expand(list, "{subject}", found),
        .text = expand(list, row->sentence, found),
        .remedy = expand(list, remedy == REMEDY_USUAL ? row->remedy : remedies[remedy], found),
    };
}

void problems_refer(struct problems *list, size_t index, enum problem_code cause)
{
    check(index < list->n && problems_find(list, cause, 0));
    struct problem *p = &list->v[index];
    free(p->remedy);
    p->remedy = expand(list, remedies[REMEDY_SOLVE_CAUSE], &(struct problem_case){.advice = rows[cause].code});
    p->remedy_kind = REMEDY_SOLVE_CAUSE;
}

void problems_extend(struct problems *list, enum problem_code code, enum problem_remedy further)
{
    for (struct problem *p = list->v; p && p < list->v + list->n; p++) {
        if (p->code != code || p->remedy_kind == REMEDY_SOLVE_CAUSE) continue;
        char *both = str_printf("%s %s", p->remedy, remedies[further]);
        free(p->remedy);
        p->remedy = both;
    }
}

void problems_remove(struct problems *list, size_t index)
{
    check(index < list->n);
    struct problem *p = &list->v[index];
    free(p->subject);
    free(p->text);
    free(p->label);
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

/* Within a severity, harm to data or writes comes before a loss of redundancy. A symptom yields to its cause. */
static size_t urgency_of(const struct problem *p)
{
    static const enum problem_code rising[] = {
        PROBLEM_DISK_ERRORS,     PROBLEM_SNAPSHOTS_DELETED, PROBLEM_WRITES_RESCUED, PROBLEM_DISK_FAULTY,
        PROBLEM_NODE_DOWN,       PROBLEM_ADDRESS_LOST,      PROBLEM_MOUNT_DEAD,     PROBLEM_CLUSTER_FULL,
        PROBLEM_TOO_FEW_MEMBERS, PROBLEM_DATA_UNREACHABLE,  PROBLEM_NODE_FORKED,    PROBLEM_DATA_LOST,
    };
    size_t rank = sizeof rising / sizeof *rising;
    while (rank && rising[rank - 1] != p->code) rank--;
    return p->remedy_kind == REMEDY_SOLVE_CAUSE ? 0 : (size_t)p->severity * PROBLEM_CODES + rank;
}

const struct problem *problems_worst(const struct problems *list)
{
    const struct problem *worst = NULL;
    problems_each(p, list)
    {
        if (!worst || urgency_of(p) > urgency_of(worst)) worst = p;
    }
    return worst;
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
    json_t *finding = json_pack("{ss ss ss ss ss ss sb}", "code", problem_code_name(p->code), "severity",
                                problem_severity_name(p->severity), "subject", p->subject, "label", p->label, "text",
                                p->text, "remedy", p->remedy, "clearable", p->event != 0);
    if (!p->onset.time) return finding;
    json_object_set_new(finding, "since", json_integer(p->onset.time));
    json_object_set_new(finding, "since_is_exact", json_boolean(p->onset.is_exact));
    return finding;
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
    problems_each(p, list) fprintf(to, "  %s (%s): %s\n", problem_code_name(p->code), p->label, p->remedy);
}
