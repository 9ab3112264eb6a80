/* disk.c - `quorumfs disk`: lists the disks of all members, and changes those of this machine. */
#include "admin/client/admin.h"
#include "admin/monitor/disks.h"
#include "admin/setup/disk_change.h"
#include "cli/options.h"

enum verb { LIST, ADD, REPLACE, REMOVE };

#define FIELD(member) OPTION_FIELD(struct disk_change, member)

static const struct option_row options[] = {
    {"--dir DIR", OPTION_PATH, FIELD(dir), "the directory that was given to `init` or `join`"},
    {"-C, --cluster CLUSTER", OPTION_TEXT, FIELD(dir), OPTION_CLUSTER_HELP, .verbs = "list"},
    OPTION_IDENTITY,
    {"--dry-run", OPTION_ON, FIELD(dry_run), "print the space before and after, and change nothing",
     .verbs = "add replace remove"},
    {"--force", OPTION_ON, FIELD(force),
     "give up a faulty disk that may have the only copy of some data, or start to empty one whose data may not fit",
     .verbs = "replace remove"},
    {"--json", OPTION_ON, FIELD(json), "print a JSON object"},
    {0},
};

static const struct command_line command_line = {
    .name = "disk",
    .usage = "usage: quorumfs disk list\n"
             "       quorumfs disk add DIR\n"
             "       quorumfs disk replace OLD [NEW]\n"
             "       quorumfs disk remove DIR\n"
             "\n"
             "Manages the disks that hold file data, while the node runs. Run a change on the machine that has the "
             "disk. It can be interrupted and repeated.\n"
             "\n"
             "  list     show the disks of all members, with their read, write and checksum errors\n"
             "  add      use the disk that is mounted at DIR; this also cancels a removal\n"
             "  replace  add NEW and remove OLD; without NEW, use the empty disk that is now mounted at OLD\n"
             "  remove   move the data off a disk, and stop using it\n",
    .options = options,
    .verbs = "list add replace remove",
    .operands = 2,
};

static void print_json(const struct cluster_facts *f)
{
    json_t *members = json_array();
    for (const struct node_facts *n = f->nodes; n < f->nodes + f->n; n++)
        if (n->is_member)
            json_array_append_new(members, json_pack("{sI sb so}", "id", (json_int_t)n->member.id, "answered",
                                                     n->answered && !n->stranger, "disks", disks_json(n)));
    put_json(json_pack("{so}", "members", members), JSON_INDENT(2) | JSON_PRESERVE_ORDER);
}

static int list(const char *spec, bool json)
{
    struct cluster cluster;
    struct admin a;
    bool answered = false;
    int code = cluster_parse("disk", spec, &cluster);
    if (code) return code;
    admin_open(&a, &cluster, ADMIN_TIMEOUT_MS);
    admin_refresh(&a);
    for (unsigned i = 0; i < a.f.n; i++) answered |= a.f.nodes[i].answered;
    if (!answered)
        code = fail(EXIT_UNREACHABLE, NO_ANSWER_TEXT);
    else if (json)
        print_json(&a.f);
    else
        disks_print_list(stdout, &a.f);
    admin_close(&a);
    return code;
}

int cmd_disk(int argc, char **argv)
{
    struct disk_change change = {0};
    struct parsed_line parsed;
    int code = options_parse(&command_line, argc, argv, &change, &parsed);
    if (code) return code;
    int most = parsed.verb == LIST ? 0 : parsed.verb == REPLACE ? 2 : 1;
    if (parsed.count > most) return usage_error("disk", "unexpected argument '%s'", parsed.operands[most]);
    if (parsed.verb == LIST) return list(change.dir, change.json);
    if (!parsed.count || !parsed.operands[0][0] || !parsed.operands[parsed.count - 1][0])
        return usage_error("disk", "%s needs a directory", parsed.verb_name);
    if (parsed.verb != ADD) change.removed = parsed.operands[0];
    if (parsed.verb != REMOVE) change.added = parsed.operands[parsed.count - 1];
    return disk_change_run(&change);
}
