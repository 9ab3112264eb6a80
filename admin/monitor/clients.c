/* clients.c - see clients.h. */
#include "admin/monitor/clients.h"

#include "admin/monitor/report.h"
#include "util/json.h"

static const char *const counter_names[STATUS_CLIENT_COUNTERS] = {
    [STATUS_CLIENT_OPERATIONS] = "operations",
    [STATUS_CLIENT_READ_BYTES] = "read_bytes",
    [STATUS_CLIENT_WRITE_BYTES] = "write_bytes",
    [STATUS_CLIENT_RECALLS] = "recalls",
    [STATUS_CLIENT_WAITS] = "waits",
    [STATUS_CLIENT_WAIT_US] = "wait_us",
};

struct client_key {
    char text[2 * sizeof(uint64_t) + 1];
};

static struct client_key key_of(const struct status_client *c)
{
    struct client_key key;
    snprintf(key.text, sizeof key.text, "%" PRIx64, c->id);
    return key;
}

static json_t *optional_text(const char *text) { return strcmp(text, "-") ? report_string(text) : json_null(); }

static json_t *describe(const struct status_client *c)
{
    const char *colon = c->mount ? strchr(c->name, ':') : NULL;
    return json_pack("{ss so so so so so sI}", "kind", c->mount ? "mount" : "client", "name", optional_text(c->name),
                     "host", report_string(c->host), "mountpoint", optional_text(colon ? colon + 1 : "-"), "version",
                     report_string(c->version), "identity", optional_text(c->identity), "connections",
                     (json_int_t)c->connections);
}

static void add_totals(json_t *all, const struct status *s, bool only_mounts)
{
    for (size_t i = 0; i < s->active_clients.n; i++) {
        const struct status_client *c = &s->active_clients.v[i];
        json_t *row = json_object_get(all, key_of(c).text);
        if (!row && (c->mount ? c->connections == 0 : only_mounts)) continue;
        if (!row) json_object_set_new(all, key_of(c).text, row = describe(c));
        for (unsigned k = 0; k < STATUS_CLIENT_COUNTERS; k++) {
            uint64_t sum = (uint64_t)json_integer_value(json_object_get(row, counter_names[k]));
            json_set_number(row, counter_names[k], sum + c->counts[k]);
        }
    }
}

/* The leader comes first, because it has the best description of each client. */
json_t *clients_json(const struct cluster_facts *f, bool only_mounts)
{
    json_t *all = json_object();
    if (f->leader >= 0) add_totals(all, &f->nodes[f->leader].status, only_mounts);
    for (unsigned i = 0; i < f->n; i++)
        if ((int)i != f->leader && !f->nodes[i].stranger) add_totals(all, &f->nodes[i].status, only_mounts);
    return all;
}

/* Returns the status that the same process gave in the earlier survey, or NULL. */
static const struct status *earlier_status(const struct cluster_facts *before, const struct node_facts *n)
{
    for (const struct node_facts *old = before->nodes; old < before->nodes + before->n; old++)
        if (old->member.id == n->member.id && status_equals(old->status.process, n->status.process.value))
            return &old->status;
    return NULL;
}

static struct status_client earlier_counts(const struct status *before, uint64_t id)
{
    for (size_t i = 0; i < before->active_clients.n; i++)
        if (before->active_clients.v[i].id == id) return before->active_clients.v[i];
    return (struct status_client){0};
}

/* Counters belong to one process, so a node that has missed a survey or has restarted adds nothing. */
static void add_rates(json_t *all, const struct status *s, const struct status *before, double seconds)
{
    for (size_t i = 0; i < s->active_clients.n; i++) {
        const struct status_client *c = &s->active_clients.v[i];
        const struct status_client old = before ? earlier_counts(before, c->id) : *c;
        json_t *row = json_object_get(all, key_of(c).text), *rates = json_object_get(row, "per_second");
        if (!row) continue;
        if (!rates) json_object_set_new(row, "per_second", rates = json_object());
        for (unsigned k = 0; k < STATUS_CLIENT_COUNTERS; k++) {
            double growth = (double)(c->counts[k] - min_u64(c->counts[k], old.counts[k]));
            double sum = json_number_value(json_object_get(rates, counter_names[k]));
            json_object_set_new(rates, counter_names[k], json_real(sum + growth / seconds));
        }
    }
}

json_t *clients_rates_json(const struct cluster_facts *f, const struct cluster_facts *before, double seconds)
{
    json_t *all = clients_json(f, false);
    check(seconds > 0);
    for (const struct node_facts *n = f->nodes; n < f->nodes + f->n; n++)
        if (!n->stranger) add_rates(all, &n->status, earlier_status(before, n), seconds);
    return all;
}
