/* choice.c - see choice.h. */
#include "cli/backup/choice.h"

#include <ctype.h>
#include <sys/stat.h>

#include "cli/backup/undelete_text.h"
#include "util/text.h"

#define COMPARED_MAX 1000000u /* No further snapshot is compared after this many entries. */

int choice_not_found(const struct resolver *r, const struct choice *choice)
{
    if (r->job->err) return catalog_job_failed(r->job, r->client);
    if (choice->from[0])
        return fail(EXIT_ABSENT, "the snapshot '%s' does not have %s; see `quorumfs undelete --list PATH`",
                    choice->from, choice->path);
    if (r->catalog->count == 0)
        return fail(EXIT_ABSENT,
                    "the cluster has no snapshots; `quorumfs snapshot schedule --hourly 24` takes them regularly");
    return fail(EXIT_ABSENT, "no snapshot has %s; check the path with `ls .snapshots/*` at the root of a mount",
                choice->path);
}

struct shell_word {
    char text[FS_NAME_MAX * sizeof "'\\''"];
};

static struct shell_word quoted_name(const struct fs_snapshot *s)
{
    struct shell_word word;
    struct buf quoted = {0};
    snprintf(word.text, sizeof word.text, "%.*s", (int)s->name.n, (const char *)s->name.p);
    text_shell_quote(&quoted, word.text);
    snprintf(word.text, sizeof word.text, "%.*s", (int)quoted.n, (const char *)quoted.p);
    buf_free(&quoted);
    return word;
}

static bool is_saved_state(const struct fs_snapshot *s)
{
    size_t length = strlen(CHOICE_SAVED_PREFIX);
    return s->name.n > length && memcmp(s->name.p, CHOICE_SAVED_PREFIX, length) == 0 && isdigit(s->name.p[length]);
}

static bool take(const struct resolver *r, struct choice *choice, const struct fs_snapshot *s)
{
    choice->snapshot = s;
    return backup_find(r->job, s, choice->path, &choice->attr, NULL) == 0;
}

/* Returns the snapshot of an interrupted run, or NULL. */
static const struct fs_snapshot *interrupted(const struct resolver *r, const struct choice *choice)
{
    struct fs_attr attr;
    uint32_t id = backup_find(r->job, NULL, choice->target, &attr, NULL) ? 0 : backup_unfinished(r->job, NULL, &attr);
    return catalog_by_id(r->catalog, id);
}

int choice_make(const struct resolver *r, struct choice *choice, bool replaces)
{
    const struct fs_snapshot *s, *partial = NULL;
    if (choice->from[0]) {
        if (catalog_find(r->catalog, choice->from, &s)) return EXIT_FAILED;
        return take(r, choice, s) ? 0 : choice_not_found(r, choice);
    }
    s = interrupted(r, choice);
    if (s && take(r, choice, s)) {
        undelete_note_resumed(choice->target, s->name);
        return 0;
    }
    for (size_t i = r->catalog->count; i-- > 0 && !r->job->err;) {
        s = &r->catalog->snapshots[i];
        if ((replaces && is_saved_state(s)) || !take(r, choice, s)) continue;
        if (!backup_unfinished(r->job, s, &choice->attr)) return 0;
        if (!partial) partial = s;
    }
    if (partial && take(r, choice, partial)) return 0;
    for (size_t i = r->catalog->count; replaces && i-- > 0 && !r->job->err;)
        if (take(r, choice, s = &r->catalog->snapshots[i]))
            return fail(EXIT_ABSENT, "only states saved by --replace have %s; name one, as in --from %s", choice->path,
                        quoted_name(s).text);
    return choice_not_found(r, choice);
}

void choice_mention_older(const struct resolver *r, const struct choice *choice, bool replaces)
{
    struct backup_job *job = r->job;
    uint64_t compared = 0, most = 0;
    unsigned notes = 0;
    size_t i = (size_t)(choice->snapshot - r->catalog->snapshots);
    if (!S_ISDIR(choice->attr.mode)) return;
    job->snapshot = choice->snapshot;
    for (; i > 0 && compared < COMPARED_MAX && notes < UNDELETE_NOTES_MAX && !job->err; i--) {
        struct fs_attr attr;
        struct backup_count count;
        const struct fs_snapshot *s = job->since = &r->catalog->snapshots[i - 1];
        if (backup_find(job, s, choice->path, &attr, NULL) || !S_ISDIR(attr.mode)) continue;
        if (backup_count_missing(job, choice->path, &count) == -ESTALE) { /* It has just been deleted. */
            job->err = 0;
            continue;
        }
        compared += count.compared;
        if (job->err || count.missing <= most) continue;
        most = count.missing;
        notes++;
        undelete_note_older(choice->path, s->name, most, replaces);
    }
    if (i > 0 || job->err) undelete_note_uncompared(choice->path);
    if (job->err != -EINTR) job->err = 0;
}
