/* advice.c - see advice.h. */
#include "cli/backup/advice.h"

#include <stdlib.h>

#include "base/format.h"
#include "base/scoped.h"
#include "util/text.h"

/* A command line that is being built. */
struct line {
    const struct rollback *rollback;
    bool for_others; /* It goes into backquotes, and has paths of the cluster and no options of this machine. */
    bool no_undo;
    struct buf text;
};

static void put_word(struct line *l, const char *word)
{
    put_u8(&l->text, ' ');
    (l->for_others ? text_shell_inline : text_shell_quote)(&l->text, word);
}

/* Without a catalog, the command says itself whose snapshot it means. */
static void put_name(struct line *l, const struct catalog *catalog, const struct fs_snapshot *snapshot)
{
    SCOPED_TEXT name = catalog_name(catalog ? catalog : &(struct catalog){0}, snapshot);
    put_word(l, name);
}

static void put_client_options(struct line *l)
{
    const char *const options[][2] = {{"-C", l->rollback->cluster}, {"--identity", l->rollback->identity}};
    for (size_t i = 0; i < sizeof options / sizeof *options && !l->for_others; i++) {
        if (!options[i][1]) continue;
        put_word(l, options[i][0]);
        put_word(l, options[i][1]);
    }
}

/* A path in .snapshots would contradict --from, so this returns the live one. The caller frees it. */
static char *live_path(const struct choice *choice)
{
    if (!choice->in_snapshots) return str_printf("%s%s", choice->given[0] == '-' ? "./" : "", choice->given);
    SCOPED_TEXT absolute = realpath(choice->given, NULL),
                part = str_printf("/.snapshots/%.*s", (int)choice->from->name.n, (const char *)choice->from->name.p);
    const char *given = absolute && !strstr(choice->given, part) ? absolute : choice->given, *at = strstr(given, part);
    const char *rest = at ? at + strlen(part) : "";
    return at ? str_printf("%.*s%s", (int)(at - given), given, *rest ? rest : "/") : str_printf("%s", choice->target);
}

static void put_path(struct line *l, const struct choice *choice)
{
    SCOPED_TEXT path = l->for_others ? NULL : live_path(choice);
    put_word(l, path ? path : choice->target);
}

/* Appends a command up to its first path, which the caller can follow with others. */
static void put_command(struct line *l, const struct choice *first, const struct fs_snapshot *from)
{
    const struct rollback *r = l->rollback;
    buf_printf(&l->text, "%squorumfs %s", l->text.n ? " && " : "",
               r->of_volume ? "volume rollback" : "undelete --replace");
    if (r->resolver->cmd->copy.despite_locks) put_word(l, "--force");
    if (r->no_verify) put_word(l, "--no-verify");
    if (l->no_undo) put_word(l, "--no-undo");
    put_client_options(l);
    if (r->of_volume) {
        if (r->absolute || l->for_others) put_word(l, "--absolute");
        if (from->name.p[0] == '-') put_word(l, "--");
        put_path(l, first);
        put_name(l, first->catalog, from);
    } else {
        put_word(l, "--from");
        put_name(l, first->catalog, from);
        put_path(l, first);
    }
}

static void put_completion(struct line *l)
{
    const struct rollback *r = l->rollback;
    for (const struct choice *c = r->choices; c < r->choices + r->count; c++) {
        if (c == r->choices || c->snapshot->id != c[-1].snapshot->id)
            put_command(l, c, c->snapshot);
        else
            put_path(l, c);
    }
}

/* `created` gets the paths that did not exist before. */
static void put_undo(struct line *l, const struct fs_snapshot *before, struct line *created)
{
    for (const struct choice *c = l->rollback->choices; c < l->rollback->choices + l->rollback->count; c++) {
        if (!c->was_absent && l->text.n == 0)
            put_command(l, c, before);
        else
            put_path(c->was_absent ? created : l, c);
    }
}

/* Frees the line. It may be longer than an error message. */
static void print(const char *introduction, struct line *l)
{
    if (l->text.n) fprintf(stderr, "%s%.*s\n", introduction, (int)l->text.n, (const char *)l->text.p);
    buf_free(&l->text);
}

void advice_complete(const struct rollback *r)
{
    struct line line = {.rollback = r, .no_undo = r->no_undo};
    put_completion(&line);
    print("  to complete it: ", &line);
}

void advice_without_undo(const struct rollback *r)
{
    struct line line = {.rollback = r, .no_undo = true};
    put_completion(&line);
    print("  to use the space of the present files, which are then lost: ", &line);
}

void advice_undo(const struct rollback *r, const struct fs_snapshot *before)
{
    struct line line = {.rollback = r}, created = {.rollback = r};
    put_undo(&line, before, &created);
    print("  to undo it: ", &line);
    print("  to undo it, remove what did not exist before:", &created);
}

void advice_free_space(const struct rollback *r, const struct fs_snapshot *saved, const char *volume)
{
    struct line line = {.rollback = r};
    buf_printf(&line.text, " quorumfs snapshot delete");
    put_name(&line, NULL, saved);
    if (saved->volume) {
        put_word(&line, "--volume");
        put_word(&line, volume);
    }
    put_client_options(&line);
    print("  to free the space of replaced and deleted files, and give up undoing it:", &line);
}

char *advice_for_others(const struct rollback *r, const struct fs_snapshot *before)
{
    struct line finish = {.rollback = r, .for_others = true}, undo = finish, created = finish;
    struct buf text = {0};
    finish.no_undo = r->no_undo;
    put_completion(&finish);
    if (before) put_undo(&undo, before, &created);
    buf_printf(&text, "finish it with `%.*s`", (int)finish.text.n, (const char *)finish.text.p);
    if (undo.text.n) buf_printf(&text, ", or undo it with `%.*s`", (int)undo.text.n, (const char *)undo.text.p);
    buf_free(&finish.text);
    buf_free(&undo.text);
    buf_free(&created.text);
    return (char *)text.p;
}

char *advice_after_restore(const struct rollback *r, const struct fs_snapshot *before)
{
    struct line undo = {.rollback = r, .for_others = true};
    struct buf text = {0};
    if (before) put_command(&undo, r->choices, before);
    buf_printf(&text, "a restore with --replace has begun; repeat its command");
    if (undo.text.n && text.n + undo.text.n + sizeof ", or undo it with ``" <= FS_VOLUME_ADVICE_MAX)
        buf_printf(&text, ", or undo it with `%.*s`", (int)undo.text.n, (const char *)undo.text.p);
    buf_free(&undo.text);
    return (char *)text.p;
}
