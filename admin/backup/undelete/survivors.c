/* survivors.c - see survivors.h. */
#include "admin/backup/undelete/survivors.h"

#include <sys/stat.h>

#define VISITED_MAX 2000000u /* The files that have no survivor by then are copied. */

/* Each file of the top that has several names has a row with this, followed by its survivor if it has one. */
struct tally {
    uint64_t names, inside, unseen;
};

static bool get_row(const struct backup__survivors *s, uint64_t ino, struct tally *tally, struct slice *survivor)
{
    struct slice row;
    if (!omap_get(s->files, slice_of(&ino, sizeof ino), &row)) return false;
    memcpy(tally, row.p, sizeof *tally);
    *survivor = slice_sub(row, sizeof *tally, row.n - sizeof *tally);
    return true;
}

static void put_row(struct backup__survivors *s, uint64_t ino, struct tally tally, struct slice survivor)
{
    SCOPED_BUF row = {0};
    buf_append(&row, &tally, sizeof tally);
    put_bytes(&row, survivor);
    omap_put(s->files, slice_of(&ino, sizeof ino), buf_slice(&row));
}

bool backup__survivors_visit(struct backup__survivors *s, uint64_t ino, uint64_t names)
{
    struct slice survivor = slice_str("");
    struct tally tally = {.names = names, .unseen = names};
    s->visited += s->up > 0;
    if (names < 2) return false;
    if (!get_row(s, ino, &tally, &survivor)) {
        if (s->up > 0) return false;
        s->open++;
        s->lost++;
    }
    if (survivor.n) return false;
    s->open -= tally.unseen == 1;
    tally.unseen -= tally.unseen > 0;
    tally.inside += s->up == 0;
    put_row(s, ino, tally, survivor);
    return true;
}

bool backup__survivors_accept_renamed(const struct backup__survivors *s, uint64_t ino, uint64_t names_now)
{
    struct slice survivor;
    struct tally tally;
    return get_row(s, ino, &tally, &survivor) && !survivor.n && (tally.inside < tally.names || names_now < tally.names);
}

void backup__survivors_add(struct backup__survivors *s, uint64_t ino, struct slice where)
{
    struct slice survivor;
    struct tally tally;
    check(get_row(s, ino, &tally, &survivor) && !survivor.n && where.n);
    s->open -= tally.unseen > 0;
    s->lost--;
    put_row(s, ino, tally, where);
}

bool backup__survivors_go_on(const struct backup__survivors *s)
{
    return !s->ended && (s->up == 0 || (s->open && s->visited < VISITED_MAX));
}

void backup__survivors_search(struct backup__survivors *s, bool only_top)
{
    if (!s->files) s->files = omap_new();
    for (; backup__survivors_go_on(s) && !(only_top && s->up); s->up++) s->ended = !s->walk(s, s->up);
}

bool backup__survivor_of(const struct backup__survivors *s, uint64_t ino, struct slice *out)
{
    struct tally tally;
    return get_row(s, ino, &tally, out) && out->n;
}

void backup__survivors_free(struct backup__survivors *s) { omap_free(s->files); }

bool backup__may_survive(const struct fs_attr *past, struct backup__guard past_guard, const struct fs_attr *present,
                         struct backup__guard present_guard)
{
    bool is_copy = S_ISREG(past_guard.mode) && past->mtime == present->mtime;
    return (past->ino == present->ino || is_copy) && past->size == present->size &&
           backup__same_guard(past_guard, present_guard) && !((past->flags | present->flags) & FS_FLAGS_PROTECTING);
}
