/* command_body.c - parses the JSON of a transaction and of a new session. See command.h. */
#include "kv/gateway/command.h"

#include "base/base64.h"
#include "base/format.h"
#include "base/utf8.h"
#include "kv/gateway/json.h"
#include "kv/gateway/syntax.h"

#define SECONDS_BELOW 1000U /* A smaller LockDelay is in seconds, and any other in nanoseconds. */

static bool is_namespace_field(struct slice name)
{
    return kv__is_word(name, "Namespace") || kv__is_word(name, "Partition");
}

/* ---- transactions ---- */

struct step_texts {
    struct slice verb, session;
    const char *fault;
};

static enum kv_verb verb_named(struct slice name)
{
    static const char names[][sizeof "check-not-exists"] = {
        [KV_VERB_GET] = "get",
        [KV_VERB_GET_TREE] = "get-tree",
        [KV_VERB_CHECK_INDEX] = "check-index",
        [KV_VERB_CHECK_SESSION] = "check-session",
        [KV_VERB_CHECK_ABSENT] = "check-not-exists",
        [KV_VERB_SET] = "set",
        [KV_VERB_CAS] = "cas",
        [KV_VERB_LOCK] = "lock",
        [KV_VERB_UNLOCK] = "unlock",
        [KV_VERB_DELETE] = "delete",
        [KV_VERB_DELETE_CAS] = "delete-cas",
        [KV_VERB_DELETE_TREE] = "delete-tree",
    };
    for (size_t verb = 0; name.n && verb < sizeof names / sizeof *names; verb++)
        if (slice_eq(name, slice_str(names[verb]))) return (enum kv_verb)verb;
    return 0;
}

/* A misspelled field must not be ignored: without its Key, a delete-tree deletes every key. */
static void read_other_field(struct json_reader *in, struct slice name, struct step_texts *texts)
{
    const char *fault = "an operation has an unknown field; the fields are Verb, Key, Value, Flags, Index and Session";
    if (is_namespace_field(name))
        fault = kv__namespace_fault(json_read_string(in));
    else
        json_read_skip(in);
    if (fault) texts->fault = fault;
}

static void read_step_fields(struct json_reader *in, struct kv_entry_step *step, struct step_texts *texts)
{
    for (struct slice name; json_read_next_member(in, &name);) {
        if (kv__is_word(name, "Verb"))
            texts->verb = json_read_string(in);
        else if (kv__is_word(name, "Key"))
            step->key = json_read_string(in);
        else if (kv__is_word(name, "Value"))
            step->value = json_read_string(in);
        else if (kv__is_word(name, "Flags"))
            step->flags = kv__json_u64(in);
        else if (kv__is_word(name, "Index"))
            step->index = kv__json_u64(in);
        else if (kv__is_word(name, "Session"))
            texts->session = json_read_string(in);
        else
            read_other_field(in, name, texts);
    }
}

/* Go's client also sends the other kinds of operation, as nulls. */
static void read_step(struct json_reader *in, struct kv_entry_step *step, struct step_texts *texts)
{
    *step = (struct kv_entry_step){0};
    *texts = (struct step_texts){0};
    bool is_object = json_read_object(in), has_key = false, has_other = false;
    for (struct slice name; is_object && json_read_next_member(in, &name);) {
        if (!kv__is_word(name, "KV")) {
            has_other |= !json_read_at_null(in);
            json_read_skip(in);
        } else if (json_read_object(in)) {
            has_key = true;
            read_step_fields(in, step, texts);
        }
    }
    if (!has_key || has_other)
        texts->fault = "each operation must be {\"KV\": {...}}; nodes, services and checks are not supported";
    if (!base64_decode((uint8_t *)step->value.p, &step->value.n)) texts->fault = "a Value is not valid base64";
}

static struct kv__refusal refuse_step(const char *text) { return (struct kv__refusal){KV_HTTP_CONFLICT, text}; }

/* It keeps only the fields that the verb uses. */
static struct kv__refusal complete_step(struct kv_entry_step *step, const struct step_texts *texts)
{
    if (texts->fault) return kv__refuse_input(texts->fault);
    step->or_empty = slice_eq(texts->verb, slice_str("get-or-empty"));
    step->verb = step->or_empty ? KV_VERB_GET : verb_named(texts->verb);
    if (!step->verb) return refuse_step("unknown Verb");
    if (!step->key.n && !kv_verb_takes_prefix(step->verb)) return refuse_step("the Key is missing");
    if (!kv_verb_stores(step->verb)) step->value.n = 0;
    bool locks = step->verb == KV_VERB_LOCK || step->verb == KV_VERB_UNLOCK;
    if ((locks || (step->verb == KV_VERB_CHECK_SESSION && texts->session.n)) &&
        !(kv__parse_uuid(texts->session, &step->session) && kv_uuid_is_set(step->session)))
        return refuse_step("Session must be the ID from /v1/session/create");
    return kv__refuse_input(kv__step_key_fault(step));
}

struct kv__refusal kv__txn_parse(struct buf *body, struct kv__txn *out)
{
    struct json_reader in = kv__json_of(body);
    bool is_array = json_read_array(&in);
    for (out->count = 0; is_array && json_read_next_element(&in); out->count++) {
        if (out->count == KV_ENTRY_STEPS_MAX)
            return (struct kv__refusal){KV_HTTP_TOO_LARGE,
                                        "Transaction contains too many operations; the limit is 128"};
        struct step_texts texts;
        read_step(&in, &out->steps[out->count], &texts);
        if (in.bad) break;
        struct kv__refusal refusal = complete_step(&out->steps[out->count], &texts);
        if (refusal.status) return refusal;
    }
    return kv__refuse_input(json_read_done(&in) ? NULL
                                                : "the body must be a JSON array such as [{\"KV\": {\"Verb\": \"get\", "
                                                  "\"Key\": \"a\"}}], in which Value is a base64 string, and Flags and "
                                                  "Index are unsigned numbers");
}

/* ---- sessions ---- */

static const char *read_lock_delay(struct json_reader *in, uint64_t *ns)
{
    const char *fault = "LockDelay must be a time such as \"15s\", or a number that is not negative";
    if (json_read_at_string(in)) return kv__parse_duration(json_read_string(in), ns) ? NULL : fault;
    struct slice number = json_read_number(in);
    if (!number.n) return NULL;
    const uint8_t *point = memchr(number.p, '.', number.n);
    if (memchr(number.p, 'e', number.n) || memchr(number.p, 'E', number.n)) return fault;
    if (point) number.n = (size_t)(point - number.p);
    if (!kv__parse_u64(number, ns) || *ns > INT64_MAX) return fault;
    if (*ns < SECONDS_BELOW) *ns *= NS_PER_S;
    return NULL;
}

/* Stores whether the list has the one check that a session can have. */
static const char *read_checks(struct json_reader *in, bool *has_check)
{
    if (!json_read_array(in)) return NULL;
    for (*has_check = false; json_read_next_element(in); *has_check = true) {
        bool is_known = json_read_at_string(in) && slice_eq(json_read_string(in), slice_str(KV_NODE_CHECK));
        if (!is_known) return "the only check is " KV_NODE_CHECK "; give the session a TTL instead";
    }
    return NULL;
}

static const char *read_behavior(struct json_reader *in, bool *deletes)
{
    struct slice name = json_read_string(in);
    *deletes = slice_eq(name, slice_str("delete"));
    return *deletes || !name.n || slice_eq(name, slice_str("release")) ? NULL : "Behavior must be release or delete";
}

static const char *read_ttl(struct json_reader *in, struct kv_entry_session *out)
{
    struct slice text = out->ttl_text = json_read_string(in);
    out->ttl_ns = 0;
    if (!text.n) return NULL;
    bool is_time = text.n <= KV_ENTRY_TEXT_MAX && text.p[0] != '-' && kv__parse_duration(text, &out->ttl_ns);
    bool is_in_range = !out->ttl_ns || (out->ttl_ns >= KV_ENTRY_TTL_MIN_NS && out->ttl_ns <= KV_ENTRY_TTL_MAX_NS);
    return is_time && is_in_range ? NULL : "Invalid Session TTL: it must be a time from 10s to 24h";
}

/* The name only describes a session, and `consul lock` puts its whole command there. */
static struct slice shorten_name(struct slice name)
{
    size_t kept = 0;
    while (kept < name.n) {
        size_t next = kept + max_u64(utf8_length(slice_after(name, kept)), 1);
        if (next > KV_ENTRY_TEXT_MAX) break;
        kept = next;
    }
    return slice_of(name.p, kept);
}

static const char *read_session_field(struct json_reader *in, struct slice name, struct kv_entry_session *out)
{
    if (kv__is_word(name, "TTL")) return read_ttl(in, out);
    if (kv__is_word(name, "LockDelay")) return read_lock_delay(in, &out->lock_delay_ns);
    if (kv__is_word(name, "Behavior")) return read_behavior(in, &out->deletes);
    if (kv__is_word(name, "Checks") || kv__is_word(name, "NodeChecks")) return read_checks(in, &out->has_check);
    if (kv__is_word(name, "ServiceChecks")) return read_checks(in, &(bool){false});
    if (is_namespace_field(name)) return kv__namespace_fault(json_read_string(in));
    if (kv__is_word(name, "Name")) {
        out->name = shorten_name(json_read_string(in));
        return NULL;
    }
    if (kv__is_word(name, "Node")) {
        struct slice node = json_read_string(in);
        return !node.n || slice_eq(node, out->node) ? NULL : "Node must be the NodeName of /v1/agent/self; omit it";
    }
    json_read_skip(in);
    return NULL;
}

struct kv__refusal kv__session_parse(struct buf *body, struct slice node, struct kv_entry_session *out)
{
    *out = (struct kv_entry_session){.lock_delay_ns = KV_LOCK_DELAY_NS, .has_check = true, .node = node};
    struct json_reader in = kv__json_of(body);
    bool is_object = body->n && json_read_object(&in);
    for (struct slice name; is_object && json_read_next_member(&in, &name);) {
        const char *fault = read_session_field(&in, name, out);
        if (fault && !in.bad) return kv__refuse_input(fault);
    }
    return kv__refuse_input(json_read_done(&in) ? NULL : "the body must be a JSON object such as {\"TTL\": \"30s\"}");
}
