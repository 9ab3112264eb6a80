/* table.c - see table.h. */
#include "admin/monitor/table.h"

#include <inttypes.h>

#include "admin/client/reports/copies.h"
#include "admin/client/reports/diagnose.h"
#include "admin/client/member_name.h"

#define ROW "%-4s %-10s %-8s %-*s%6s %12s %12s %9s %9s %10s  %s%s\n"

const char *status_role(const struct cluster_facts *f, const struct node_facts *n)
{
    if (n->status.decoded.standing == STATUS_UNFORMED) return "unformed";
    if (n->status.decoded.standing == STATUS_FENCED) return "fenced";
    return !n->is_member ? "none" : !n->listed.votes ? "learner" : copies_is_witness(f, n) ? "witness" : "voter";
}

/* The column is left out if no host name is known. */
static int host_width(const struct cluster_facts *f)
{
    char host[IDENTITY_NAME_MAX + 1];
    size_t width = 0;
    for (const struct node_facts *n = f->nodes; n < f->nodes + f->n; n++)
        if (facts_host(f, n->member.id, host)) width = max_u64(width, max_u64(strlen(host), strlen("host")) + 1);
    return (int)width;
}

static const char *size_cell(struct status_number bytes, char out[SIZE_TEXT_MAX])
{
    return bytes.known ? size_text(bytes.value, out) : "-";
}

static void print_row(FILE *to, const struct cluster_facts *f, const struct node_facts *n, int width)
{
    char log[SIZE_TEXT_MAX], live[SIZE_TEXT_MAX], sync[80], name[IDENTITY_NAME_MAX + 1], id[24] = "?", instead[48] = "";
    const char *host = !width ? "" : !n->stranger && facts_host(f, n->member.id, name) ? name : "-";
    if (n->member.id) snprintf(id, sizeof id, "%" PRIu64, n->member.id);
    if (n->instead) snprintf(instead, sizeof instead, "  (node %" PRIu64 " is there)", n->instead);
    if (!n->answered) {
        fprintf(to, ROW, id, "no answer", "-", width, host, "-", "-", "-", "-", "-", "-", n->member.addr, instead);
        return;
    }
    snprintf(sync, sizeof sync, "%.20s us", shown_number(n->status.sync_us_p99).text);
    fprintf(to, ROW, id, status_shown(n->status.role), status_role(f, n), width, host,
            shown_number(n->status.term).text, shown_number(n->status.commit).text,
            shown_number(n->status.applied).text, size_cell(n->status.log_disk_bytes, log),
            size_cell(n->status.log_live_bytes, live), sync, n->member.addr, n->is_member ? "" : "  (no member)");
}

/* A certificate that was issued by hand need not be named after its host. */
static void print_new_name(FILE *to, const struct cluster_facts *f, const struct node_facts *n)
{
    char joined[IDENTITY_NAME_MAX + 1];
    if (n->stranger || !n->status.hostname || !facts_joined(f) || !facts_host(f, n->member.id, joined)) return;
    if (strcasecmp(joined, n->status.hostname) != 0) fprintf(to, "%s is now called %s\n", joined, n->status.hostname);
}

void status_table(FILE *to, const struct cluster_facts *f)
{
    int width = host_width(f);
    fprintf(to, ROW, "node", "state", "role", width, width ? "host" : "", "term", "commit", "applied", "log", "live",
            "fsync p99", "address", "");
    for (const struct node_facts *n = f->nodes; n < f->nodes + f->n; n++) print_row(to, f, n, width);
    for (const struct node_facts *n = f->nodes; n < f->nodes + f->n; n++) print_new_name(to, f, n);
    diagnose_unreachable(to, f);
    facts_strangers(to, f);
}
