/* overview.c - the JSON document that the status page shows. */
#include <stdlib.h>

#include "admin/client/reports/copies.h"
#include "admin/client/reports/zones.h"
#include "admin/monitor/clients.h"
#include "admin/monitor/disks.h"
#include "admin/monitor/health.h"
#include "admin/monitor/outlook.h"
#include "admin/monitor/placement.h"
#include "admin/monitor/report.h"
#include "admin/monitor/services.h"
#include "admin/monitor/slow.h"
#include "admin/client/member_name.h"
#include "admin/monitor/table.h"
#include "util/json.h"

json_t *report_string(const char *text)
{
    json_t *string = json_string(text);
    if (string) return string;
    struct buf ascii = {0};
    for (const uint8_t *p = (const uint8_t *)text; *p; p++) put_u8(&ascii, *p <= INT8_MAX ? *p : '?');
    string = json_stringn((const char *)ascii.p, ascii.n);
    buf_free(&ascii);
    return string;
}

static json_t *describe_field(const struct status *s, const struct status_field *field)
{
    if (field->is_text) return report_string(status_shown(status_field_text(s, field)));
    struct status_number number = status_field_number(s, field);
    return number.known || field->page == STATUS_SHOWN_OR_ZERO ? json_integer((json_int_t)status_or(number, 0))
                                                               : json_null();
}

static json_t *describe_member(const struct cluster_facts *f, const struct node_facts *n,
                               const struct problems *problems)
{
    char value[IDENTITY_NAME_MAX + 1];
    bool answered = n->answered && !n->stranger;
    json_t *member = json_pack("{s:o, s:o, s:b}", "address", report_string(n->member.addr), "seat",
                               report_string(n->seat), "answered", answered);
    json_set_number(member, "id", n->member.id);
    if (facts_host(f, n->member.id, value)) json_object_set_new(member, "host", report_string(value));
    zones_set_json(f, n->member.id, member);
    json_object_set_new(member, "member_role", json_string(status_role(f, n)));
    json_object_set_new(member, "disks", disks_json(n));
    json_object_set_new(member, "links", slow_links_json(n));
    if (f->leader >= 0 && n->is_member) json_set_number(member, "lag", health_lag(f, n));
    json_object_set_new(member, "problems", n->is_member ? problems_sentences(problems, n->member.id) : json_array());
    if (!answered) return member;
    for (const struct status_field *field = status_fields; field->name; field++)
        if (field->page != STATUS_HIDDEN) json_object_set_new(member, field->name, describe_field(&n->status, field));
    return member;
}

static void add_mount(json_t *root, const struct status_mount *m)
{
    json_t *details = json_pack("{s:o, s:o, s:I}", "name", report_string(m->name), "mode",
                                m->mode ? report_string(m->mode) : json_null(), "tls_expires", (json_int_t)m->expires);
    json_array_append_new(json_object_get(root, "mounts"), report_string(m->name));
    json_array_append_new(json_object_get(root, "mount_details"), details);
}

static void add_volume(json_t *list, const struct status_volume *row)
{
    const struct fs_volume *volume = &row->volume;
    json_t *entry = json_pack("{s:o}", "path", report_string(row->path));
    json_set_number(entry, "bytes", volume->used.bytes);
    json_set_number(entry, "files", volume->used.files);
    if (volume->limit.bytes) json_set_number(entry, "max_bytes", volume->limit.bytes);
    if (volume->limit.files) json_set_number(entry, "max_files", volume->limit.files);
    if (row->holder) json_object_set_new(entry, "holder", report_string(row->holder));
    if (row->holder) json_object_set_new(entry, "holder_silent", json_boolean(row->holding != STATUS_HOLDER_LIVE));
    json_array_append_new(list, entry);
}

void report_overview(FILE *to, const struct cluster_facts *f, const struct problems *problems, uint64_t sampled_ms)
{
    struct kv_copies_status copies;
    json_t *members = json_array();
    json_t *root = json_pack("{s:n, s:o, s:[], s:[]}", "leader", "members", members, "mounts", "mount_details");
    problems_set_json(problems, root);
    json_object_set_new(root, "volumes", json_array());
    json_object_set_new(root, "services", services_json(f));
    json_object_set_new(root, "slow", slow_notes(f));
    json_object_set_new(root, "summary", json_string(health_summary(f).text));
    json_object_set_new(root, "files_outlook", outlook_of_files(f, problems));
    json_object_set_new(root, "repair_outlook", outlook_of_repair(f, problems));
    json_set_number(root, "survives", health_survives(f));
    json_object_set_new(root, "copies",
                        copies_of_cluster(f, &copies) ? placement_json(&f->nodes[f->leader].status) : json_null());
    json_object_set_new(root, "mount_activity", clients_json(f, true));
    json_set_number(root, "sampled_ms", sampled_ms);
    for (unsigned i = 0; i < f->n; i++) json_array_append_new(members, describe_member(f, &f->nodes[i], problems));
    if (f->leader >= 0) {
        json_set_number(root, "leader", f->nodes[f->leader].member.id);
        const struct status *s = &f->nodes[f->leader].status;
        for (size_t i = 0; i < s->connected_mounts.n; i++) add_mount(root, &s->connected_mounts.v[i]);
        for (size_t i = 0; i < s->volumes.n; i++) add_volume(json_object_get(root, "volumes"), &s->volumes.v[i]);
    }
    json_dumpf(root, to, JSON_COMPACT);
    json_decref(root);
}
