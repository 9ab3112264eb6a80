/* advice.c - see advice.h. */
#include "cli/backup/advice.h"

#include <stdlib.h>

#include "base/format.h"
#include "util/text.h"

static void put_option(struct buf *line, const char *name, const char *value)
{
    if (!value) return;
    buf_printf(line, " %s ", name);
    text_shell_quote(line, value);
}

static void put_command(struct buf *line, const struct rollback_advice *advice, const struct fs_snapshot *from)
{
    char *name = str_printf("%.*s", (int)from->name.n, (const char *)from->name.p);
    buf_printf(line, "%squorumfs undelete --replace%s", line->n ? " && " : "", advice->force ? " --force" : "");
    if (advice->no_verify) buf_printf(line, " --no-verify");
    put_option(line, "-C", advice->cluster);
    put_option(line, "--identity", advice->identity);
    put_option(line, "--from", name);
    free(name);
}

/* A path in .snapshots would contradict --from, so this returns the live one. The caller frees it. */
static char *live_path(const struct choice *choice)
{
    if (!choice->in_snapshots) return str_printf("%s%s", choice->given[0] == '-' ? "./" : "", choice->given);
    char *absolute = realpath(choice->given, NULL), *part = str_printf("/.snapshots/%s", choice->from);
    const char *given = absolute && !strstr(choice->given, part) ? absolute : choice->given, *at = strstr(given, part);
    const char *rest = at ? at + strlen(part) : "";
    char *path =
        at ? str_printf("%.*s%s", (int)(at - given), given, *rest ? rest : "/") : str_printf("%s", choice->target);
    free(absolute);
    free(part);
    return path;
}

static void put_path(struct buf *line, const struct choice *choice)
{
    char *path = live_path(choice);
    put_u8(line, ' ');
    text_shell_quote(line, path);
    free(path);
}

/* Frees `line`. It may be longer than an error message. */
static void print(const char *introduction, struct buf *line)
{
    if (line->n) fprintf(stderr, "%s%.*s\n", introduction, (int)line->n, (const char *)line->p);
    buf_free(line);
}

void advice_complete(const struct rollback_advice *advice)
{
    struct buf line = {0};
    for (const struct choice *c = advice->choices; c < advice->choices + advice->count; c++) {
        if (c == advice->choices || c->snapshot != c[-1].snapshot) put_command(&line, advice, c->snapshot);
        put_path(&line, c);
    }
    print("  to complete it: ", &line);
}

void advice_undo(const struct rollback_advice *advice, const struct fs_snapshot *before)
{
    struct buf line = {0}, created = {0};
    for (const struct choice *c = advice->choices; c < advice->choices + advice->count; c++) {
        if (!c->was_absent && line.n == 0) put_command(&line, advice, before);
        put_path(c->was_absent ? &created : &line, c);
    }
    print("  to undo it: ", &line);
    print("  to undo it, remove what did not exist before:", &created);
}

void advice_free_space(const struct rollback_advice *advice, const struct fs_snapshot *saved)
{
    struct buf line = {0};
    char *name = str_printf("%.*s", (int)saved->name.n, (const char *)saved->name.p);
    put_option(&line, "quorumfs snapshot delete", name);
    put_option(&line, "-C", advice->cluster);
    put_option(&line, "--identity", advice->identity);
    print("  to free the space of replaced and deleted files, and give up undoing it:", &line);
    free(name);
}
