/* alert.c - see alert.h.
 *
 * The state file is a JSON object with the last delivered `verdict`, whether a message is `due`, and the known
 * `problems`. Each has its `code`, `subject`, `node`, `text`, `phase`, highest `grade`, number of `starts`, and the
 * time when it was last `seen`. Release 0.5.0 stored its last report as text. Unless that was `ok`, the first check
 * after an upgrade sends a message. */
#include "admin/monitor/alert.h"

#include <stdlib.h>

#include "base/format.h"
#include "util/json.h"
#include "util/text.h"

#define SUMMARY_TEXT_MAX 200u
#define VERDICTS         "ok degraded unavailable" /* from best to worst */

/* The phases of a problem. */
#define PRESENT  "present"
#define UNKNOWN  "unknown"  /* Its node or the leader does not answer. */
#define FLAPPING "flapping" /* It is absent, but is expected to return. */
#define ENDED    "ended"    /* The operator has yet to hear that. */
#define CLOSED   "closed"

static int64_t number(const json_t *object, const char *key)
{
    return json_integer_value(json_object_get(object, key));
}

static const char *text(const json_t *object, const char *key)
{
    return status_shown(json_string_value(json_object_get(object, key)));
}

static void set_text(json_t *object, const char *key, const char *value)
{
    json_object_set_new(object, key, json_string(value));
}

static bool in_phase(const json_t *record, const char *phase) { return strcmp(text(record, "phase"), phase) == 0; }

static json_t *records_of(const json_t *state) { return json_object_get(state, "problems"); }

json_t *alert_load(const char *saved)
{
    json_t *state = saved ? json_loads(saved, 0, NULL) : NULL;
    if (json_is_array(records_of(state))) return state;
    json_decref(state);
    bool was_healthy = !saved || !saved[0] || strcmp(saved, "ok\n") == 0;
    return json_pack("{ss sb s[]}", "verdict", "ok", "due", !was_healthy, "problems");
}

static bool describes(const json_t *record, const struct problem *p)
{
    return strcmp(text(record, "code"), problem_code_name(p->code)) == 0 &&
           strcmp(text(record, "subject"), p->subject) == 0;
}

static json_t *find_or_add(json_t *records, const struct problem *p)
{
    for (size_t i = 0; i < json_array_size(records); i++)
        if (describes(json_array_get(records, i), p)) return json_array_get(records, i);
    json_t *record = json_pack("{ss ss sI ss}", "code", problem_code_name(p->code), "subject", p->subject, "node",
                               (json_int_t)p->node, "phase", CLOSED);
    json_array_append_new(records, record);
    return record;
}

/* Returns true if the problem has begun or worsened. */
static bool note_presence(json_t *record, const struct problem *p, int64_t now)
{
    bool begins = in_phase(record, ENDED) || in_phase(record, CLOSED);
    bool is_news = begins || p->grade > (uint64_t)number(record, "grade");
    if (begins) json_set_number(record, "starts", (uint64_t)number(record, "starts") + 1);
    if (is_news) json_set_number(record, "grade", p->grade);
    json_set_number(record, "seen", (uint64_t)now);
    set_text(record, "text", p->text);
    set_text(record, "phase", PRESENT);
    return is_news;
}

static bool is_present(const json_t *record, const struct problems *current)
{
    problems_each(p, current)
    {
        if (describes(record, p)) return true;
    }
    return false;
}

/* A check that could not have seen a problem does not show that it has ended. */
static bool is_hidden(const json_t *record, const struct problems *current)
{
    uint64_t node = (uint64_t)number(record, "node");
    return problems_find(current, PROBLEM_NO_QUORUM, 0) || problems_find(current, PROBLEM_CHECK_FAILED, 0) ||
           problems_find(current, PROBLEM_REPORTS_PENDING, 0) ||
           (node && problems_find(current, PROBLEM_NODE_DOWN, node));
}

/* A clock that was set back must not delay a message. */
static bool is_quiet(const json_t *record, int64_t now)
{
    return number(record, "seen") > now || number(record, "seen") <= now - ALERT_QUIET_S;
}

/* Returns true if the problem has ended. */
static bool note_absence(json_t *record, const struct problems *current, int64_t now)
{
    if (in_phase(record, ENDED) || in_phase(record, CLOSED)) return false;
    if (is_hidden(record, current))
        set_text(record, "phase", UNKNOWN);
    else if (number(record, "starts") >= ALERT_FLAPPING_STARTS && !is_quiet(record, now))
        set_text(record, "phase", FLAPPING);
    else
        set_text(record, "phase", ENDED);
    return in_phase(record, ENDED);
}

/* A flapping problem can return after another message has said that all is well. */
static bool verdict_has_worsened(const json_t *state, const struct problems *current)
{
    return text_word_position(VERDICTS, problems_verdict(current)) >
           text_word_position(VERDICTS, text(state, "verdict"));
}

bool alert_update(json_t *state, const struct problems *current, int64_t now)
{
    json_t *records = records_of(state);
    bool due = json_is_true(json_object_get(state, "due")) || verdict_has_worsened(state, current);
    for (size_t i = json_array_size(records); i-- > 0;) {
        json_t *record = json_array_get(records, i);
        if (in_phase(record, CLOSED) && is_quiet(record, now))
            json_array_remove(records, i);
        else if (!is_present(record, current))
            due |= note_absence(record, current, now);
    }
    problems_each(p, current) due |= note_presence(find_or_add(records, p), p, now);
    json_object_set_new(state, "due", json_boolean(due));
    return due;
}

char *alert_summary(const struct problems *current)
{
    const struct problem *worst = problems_worst(current);
    struct buf line = {0};
    if (!worst) return str_printf("ok");
    size_t length = text_valid_prefix(slice_of(worst->text, strnlen(worst->text, SUMMARY_TEXT_MAX)));
    buf_printf(&line, "%s: %.*s%s", worst->severity == SEVERITY_WARNING ? "warning" : problems_verdict(current),
               (int)length, worst->text, worst->text[length] ? "..." : "");
    if (current->n > 1) buf_printf(&line, ", and %zu more", current->n - 1);
    return (char *)line.p;
}

void alert_print(FILE *to, json_t *state, const struct problems *current)
{
    fprintf(to, "%s\n", problems_verdict(current));
    problems_each(p, current)
    {
        if (p->severity != SEVERITY_WARNING) fprintf(to, "%s\n", p->text);
    }
    problems_each(p, current)
    {
        if (p->severity == SEVERITY_WARNING) fprintf(to, "warning: %s\n", p->text);
    }
    for (size_t i = 0; i < json_array_size(records_of(state)); i++) {
        const json_t *record = json_array_get(records_of(state), i);
        if (in_phase(record, ENDED))
            fprintf(to, "ended: %s\n", text(record, "text"));
        else if (!in_phase(record, CLOSED) && number(record, "starts") >= ALERT_FLAPPING_STARTS)
            fprintf(to, "flapping, so its end is reported after a quiet hour: %s\n", text(record, "text"));
    }
    problems_print_remedies(to, current);
}

void alert_delivered(json_t *state, const struct problems *current)
{
    for (size_t i = 0; i < json_array_size(records_of(state)); i++) {
        json_t *record = json_array_get(records_of(state), i);
        if (in_phase(record, ENDED)) set_text(record, "phase", CLOSED);
    }
    set_text(state, "verdict", problems_verdict(current));
    json_object_set_new(state, "due", json_false());
}
