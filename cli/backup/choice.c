/* choice.c - see choice.h. */
#include "cli/backup/choice.h"

#include <sys/stat.h>

#include "base/scoped.h"
#include "cli/backup/omissions.h"
#include "cli/backup/undelete_check.h"
#include "cli/backup/undelete_text.h"
#include "util/text.h"

enum { STATUS_MS = 500 };

static int not_found(const struct resolver *r, const struct choice *choice)
{
    if (r->cmd->err) return catalog_cmd_failed(r->cmd, r->client);
    if (choice->from)
        return fail(EXIT_ABSENT, "the snapshot '%s' does not have %s; see `quorumfs undelete --list PATH`",
                    text_show(choice->from->name).text, choice->path);
    if (choice->catalog->count == 0)
        return fail(EXIT_ABSENT,
                    "the cluster has no snapshots; `quorumfs snapshot schedule --hourly 24` takes them regularly");
    return fail(EXIT_ABSENT, "no snapshot has %s; check the path with `ls .snapshots/*` at the root of a mount",
                choice->path);
}

static struct backup_cluster_history history_of(const struct resolver *r, const struct choice *choice)
{
    return backup_cluster_history(r->cmd, choice->catalog->snapshots, choice->catalog->count, choice->path);
}

int choice_list(const struct resolver *r, const struct choice *choice, bool with_path)
{
    struct backup_cluster_history h = history_of(r, choice);
    bool any = undelete_print_versions(&h.history, with_path ? choice->path : NULL);
    if (!r->cmd->err) omissions_warn(r->cmd, choice->catalog->snapshots, choice->catalog->count, choice->path);
    return any && !r->cmd->err ? 0 : not_found(r, choice);
}

static int choose(const struct resolver *r, struct choice *choice, bool replaces)
{
    struct backup_cluster_history h = history_of(r, choice);
    if (choice->from) {
        choice->snapshot = choice->from;
        size_t age = h.history.count - 1 - (size_t)(choice->snapshot - h.snapshots);
        return backup_version_at(&h.history, age, &choice->version) ? 0 : not_found(r, choice);
    }
    enum backup_choice made = undelete_choose(&h.history, choice->target, replaces, &choice->version);
    if (made == BACKUP_NO_VERSION || r->cmd->err) return not_found(r, choice);
    if (made == BACKUP_ONLY_SAVED) {
        SCOPED_TEXT name = undelete_quote(choice->version.snapshot);
        return fail(EXIT_ABSENT, "only states saved by --replace have %s; name one, as in --from %s", choice->path,
                    name);
    }
    if (choice->needs_check && undelete_prefer_readable(&h.history, choice->path, replaces, &choice->version))
        choice->needs_check = false;
    if (r->cmd->err)
        return fail(catalog_cmd_failed(r->cmd, r->client), "--no-verify restores %s without reading it", choice->path);
    choice->snapshot = backup_snapshot_of(&h, choice->version.age);
    return 0;
}

int choice_take(const struct resolver *r, struct choice *choice, bool replaces, bool verifies)
{
    choice->needs_check = verifies;
    int code = choose(r, choice, replaces);
    if (code) return code;
    omap_free(r->cmd->copy.copied);
    r->cmd->copy.copied = choice->needs_check ? omap_new() : NULL;
    return backup_hold(r->cmd, choice->snapshot) ? catalog_cmd_failed(r->cmd, r->client) : 0;
}

void choice_start(const struct resolver *r, const struct choice *choice)
{
    r->cmd->snapshot = choice->snapshot;
    r->cmd->progress = (struct backup_progress){0};
    r->cmd->copy.kept = 0;
    r->cmd->changed = false;
}

static bool knows_of_lost_data(const struct resolver *r)
{
    struct cluster_facts facts = {0};
    bool any = false;
    facts_ask_within(r->client->loop, &r->scope->cluster, STATUS_MS, &facts);
    for (unsigned i = 0; i < facts.n; i++) any |= status_at_least(facts.nodes[i].status.lost_parts, 1);
    facts_free(&facts);
    return any;
}

/* The rollback of a tree should cost only its changes, so it reads the other files only if some may be damaged. */
int choice_verify(const struct resolver *r, const struct choice *choice, bool replaces)
{
    struct backup_cluster_history h = history_of(r, choice);
    bool reads_all = replaces && r->cmd->copy.copied &&
                     (S_ISDIR(choice->version.attr.mode) ? knows_of_lost_data(r) : !omap_count(r->cmd->copy.copied));
    int code = undelete_verify(&h.history, &choice->version, choice->path, replaces, r->cmd);
    if (code || !reads_all) return code;
    undelete_warn_of_unchanged(&h.history, &choice->version, choice->path);
    if (!r->cmd->err) return 0;
    return fail(catalog_cmd_failed(r->cmd, r->client), "--no-verify restores %s without reading it", choice->path);
}

void choice_mention_older(const struct resolver *r, const struct choice *choice, bool replaces)
{
    struct backup_cluster_history h = history_of(r, choice);
    undelete_mention_older(&h.history, &choice->version, choice->path, replaces);
    if (r->cmd->err != -EINTR) r->cmd->err = 0;
}
