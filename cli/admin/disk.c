/* disk.c - `quorumfs disk`: lists the disks of all members, and changes those of this machine. */
#include "admin/monitor/disks.h"
#include "admin/setup/disk_change.h"
#include "cli/options.h"

enum verb { LIST, ADD, REPLACE, REMOVE };

struct disk_args {
    struct disk_change change;
    uint64_t timeout_ms;
};

#define FIELD(member) OPTION_FIELD(struct disk_args, change.member)

static const struct option_row options[] = {
    {"--dir DIR", OPTION_PATH, FIELD(dir), "the directory that was given to `init` or `join`"},
    {"-C, --cluster CLUSTER", OPTION_TEXT, FIELD(dir), OPTION_CLUSTER_HELP, .verbs = "list"},
    OPTION_IDENTITY,
    {"--timeout TIME", OPTION_TIME, OPTION_FIELD(struct disk_args, timeout_ms),
     "how long to wait for each member's reply (default 1500ms)", .min = 1, .max = KV_ADMIN_WAIT_MAX_MS,
     .verbs = "list"},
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

static int list(const char *spec, uint64_t timeout_ms, bool json)
{
    struct cluster cluster;
    struct cluster_facts f;
    bool answered = false;
    int code = cluster_parse("disk", spec, &cluster);
    if (code) return code;
    struct io_loop *loop = io_loop_new();
    facts_ask_within(loop, &cluster, timeout_ms, &f);
    io_loop_free(loop);
    for (unsigned i = 0; i < f.n; i++) answered |= f.nodes[i].answered;
    if (!answered)
        code = fail(EXIT_UNREACHABLE, NO_ANSWER_TEXT);
    else if (json)
        print_json(&f);
    else
        disks_print_list(stdout, &f);
    facts_free(&f);
    return code;
}

int cmd_disk(int argc, char **argv)
{
    struct disk_args args = {0};
    struct parsed_line parsed;
    int code = options_parse(&command_line, argc, argv, &args, &parsed);
    if (code) return code;
    struct disk_change change = args.change;
    int most = parsed.verb == LIST ? 0 : parsed.verb == REPLACE ? 2 : 1;
    if (parsed.count > most) return usage_error("disk", "unexpected argument '%s'", parsed.operands[most]);
    if (parsed.verb == LIST) return list(change.dir, args.timeout_ms, change.json);
    if (!parsed.count || !parsed.operands[0][0] || !parsed.operands[parsed.count - 1][0])
        return usage_error("disk", "%s needs a directory", parsed.verb_name);
    if (parsed.verb != ADD) change.removed = parsed.operands[0];
    if (parsed.verb != REMOVE) change.added = parsed.operands[parsed.count - 1];
    return disk_change_run(&change);
}
