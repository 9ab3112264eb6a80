/* forms.c - see forms.h. As evidence, a form has a role above those of numbers. */
#include "mr/job/forms.h"

#include <stdlib.h>
#include <strings.h>

#include "mr/cells/time_format.h"
#include "mr/job/account.h"
#include "mr/job/columns.h"
#include "mr/job/query.h"
#include "mr/util.h"

#define FIRST_ROLE 0x10000U
#define SLOTS      ((2UL * MR_QUERY_ITEMS_MAX + 1) * MR_USES * MR_TRAITS) /* for each column of a summary */

enum { HAS_PLACE = 1, HAS_NO_PLACE }; /* as the column */

void mr__forms_add(struct mr_forms *f, uint32_t slot, uint32_t form, struct slice cell)
{
    check(form && slot < SLOTS);
    while (f->seen.n / sizeof form <= slot) put_u32(&f->seen, 0);
    uint32_t *seen = (uint32_t *)f->seen.p + slot;
    if (*seen == MR_FORMS_DIFFER) return;
    *seen = *seen ? MR_FORMS_DIFFER : form;
    struct mr_evidence e = {.column = f->place ? HAS_PLACE : HAS_NO_PLACE,
                            .role = FIRST_ROLE + slot,
                            .form = form,
                            .example = mr__example(f->place ? *f->place : (struct mr_place){0}, cell)};
    if (f->account) buf_append(&f->account->evidence, &e, sizeof e);
}

/* ---- advice ---- */

/* The column of a sort key, as an option names it. */
struct culprit {
    struct dialect dialect;
    struct slice header;
    uint32_t column; /* 0: it is not known */
};

/* A summary counts the fields of its result instead of its keys. */
static struct culprit find_culprit(const struct format *f, size_t index)
{
    const struct mr_query *q = f->table.query;
    size_t field = mr__summarizes(f) ? index : index < f->order.keys_n ? f->order.keys[index].from.field : 0;
    if (mr__summarizes(f) && field > q->keys_n)
        field = field - q->keys_n <= q->figures_n ? q->keys_n + q->figures[field - q->keys_n - 1].value + 1 : 0;
    struct culprit c = {mr__joins(f) ? MR_QUOTED_TABS : mr__input_dialect(f),
                        buf_slice(f->input == MR_IN_JSONL ? &q->paths : &f->table.header), (uint32_t)field};
    SCOPED_SELECTION s = {0};
    SCOPED_BUF unused = {0};
    if (!field || !f->table.columns) return c;
    bool is_known = mr__selection_of_job(f, &s, c.dialect, c.header, "", &unused) == 0 && field <= s.count;
    c.column = is_known ? s.columns[field - 1] : 0;
    return c;
}

static void put_option(const struct culprit *c, const char *before, const char *kind, const char *value,
                       struct buf *why)
{
    SCOPED_TEXT rest = str_printf(strpbrk(value, ",=\"") && !*kind ? "=%s\"%s\"" : "=%s%s", kind, value);
    buf_printf(why, "%s ", before);
    mr__put_column_word(c->dialect, c->header, c->column, rest, why);
}

/* Where day and month could be swapped, it names no option that could be copied without thought. */
static void advise_format(const struct culprit *c, struct slice first, struct slice second, struct buf *why)
{
    SCOPED_BUF formats = {0};
    mr__time_formats_of(first, second, &formats);
    size_t count = mr__count(buf_slice(&formats), 0);
    if (count == 1) put_option(c, "; give --type", "time:", (const char *)formats.p, why);
    if (count != 1)
        put_option(c, count ? "; give --type" : "; write all cells in one way, and give --type", "time:", "FORMAT",
                   why);
    for (size_t at = 0; count > 1 && at < formats.n; at += strlen((const char *)formats.p + at) + 1)
        buf_printf(why, "%s'%s'", at ? " or " : ", where FORMAT is ", formats.p + at);
}

void mr__forms_advise_format(struct dialect d, struct slice header, uint32_t column, struct slice cell, struct buf *why)
{
    advise_format(&(struct culprit){d, header, column}, cell, cell, why);
}

static bool is_time(struct slice cell)
{
    struct mr_time time;
    return mr__looks_like_time(cell) || (!mr__is_number(cell) && mr__time_read(cell, NULL, &time) == MR_TIME_VALID);
}

static bool is_word(const char *cell) { return !strpbrk(cell, "0123456789"); }

/* Codes such as 02134 and 02134-1234 have the order of text. Amounts and times do not. */
static void advise(const struct culprit *c, enum mr_trait trait, const char *first, const char *second, struct buf *why)
{
    const char *word = is_word(first) ? first : is_word(second) ? second : NULL;
    struct slice a = slice_str(first), b = slice_str(second), value = word == first ? b : a;
    if (word && strncasecmp(word + (*word == '-' || *word == '+'), "inf", strlen("inf")) == 0 && mr__is_number(value)) {
        buf_printf(why, "; give its --sort-key the option g, which also orders infinities");
    } else if (word) {
        put_option(c, "; give --missing", "", word, why);
        buf_printf(why, " if that cell stands for no value");
        if (!mr__is_placeholder(slice_str(word)))
            put_option(c, "; if the column has names, give --type", "text", "", why);
    } else if (is_time(a) && is_time(b)) {
        advise_format(c, a, b, why);
    } else if (trait == MR_TRAIT_UNREAD || is_time(a) || is_time(b) || mr__looks_like_amount(a) ||
               mr__looks_like_amount(b)) {
        buf_printf(why, "; write all cells as plain numbers in one unit, or as times of one format");
        put_option(c, "; if they are names or codes, give --type", "text", "", why);
    } else {
        put_option(c, "; if they are names or codes, give --type", "text", "", why);
        buf_printf(why, "; otherwise correct the cell");
    }
}

static void explain(const struct format *f, const struct mr_evidence *first, const struct mr_evidence *other,
                    struct buf *why)
{
    static const char *const problems[MR_TRAITS] = {
        [MR_TRAIT_KIND] = "which differ in their kind or sign and have no common order",
        [MR_TRAIT_WIDTH] = "which a position compares as text, so --limit would keep the wrong rows; add the option n "
                           "for the order of numbers or b for that of text, as in 2,2nr",
        [MR_TRAIT_UNIT] = "which count different units of time since 1970, or one of them is no time; write them as "
                          "dates, or name a placeholder with --missing",
        [MR_TRAIT_ZONE] = "of which only one can be the zone of the time before it; give a format that ends before "
                          "that field, as in --type 'NAME=time:%F %T'",
        [MR_TRAIT_SIGN] = "which differ in a currency or percent sign and have no common order or sum; a sign is read "
                          "only if every number has it, so give all of them the same sign",
        [MR_TRAIT_UNREAD] = "each of which looks like an amount or a time, but has no certain value",
        [MR_TRAIT_REPEAT] =
            "each of which occurs twice at a change of the clocks, so their order is not certain; " MR_REPEAT_ADVICE};
    uint32_t slot = first->role - FIRST_ROLE, trait = slot % MR_TRAITS;
    buf_printf(why, "a column has both '%s' and ", text_show(slice_str(first->example.cell)).text);
    buf_printf(why, "'%s', %s", text_show(slice_str(other->example.cell)).text, problems[trait]);
    if (trait != MR_TRAIT_KIND && trait != MR_TRAIT_UNREAD) return;
    struct culprit culprit = find_culprit(f, slot / MR_TRAITS / MR_USES);
    if (culprit.column) advise(&culprit, trait, first->example.cell, other->example.cell, why);
}

bool mr__forms_explain(const struct format *f, const struct mr_evidence *all, size_t count,
                       const struct mr_place **place, struct buf *why)
{
    const struct mr_evidence **first = xcalloc(SLOTS, sizeof(const struct mr_evidence *)), *found = NULL;
    for (const struct mr_evidence *e = all; !found && e < all + count; e++) {
        uint32_t slot = e->role - FIRST_ROLE;
        if (slot >= SLOTS) continue;
        if (!first[slot]) first[slot] = e;
        if (first[slot]->form != e->form) found = e;
    }
    if (found) explain(f, first[found->role - FIRST_ROLE], found, why);
    *place = found && found->column == HAS_PLACE ? &found->example.place : NULL;
    free((void *)first);
    return found != NULL;
}
