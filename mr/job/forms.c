/* forms.c - see forms.h. As evidence, a form has a role above those of numbers. */
#include "mr/job/forms.h"

#include <stdlib.h>

#include "mr/job/account.h"
#include "mr/job/key_text.h"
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

/* Appends the column of a sort key as --type takes it. A summary counts the fields of its result instead of its keys.
 */
static void put_type_advice(const struct format *f, size_t index, struct buf *why)
{
    const struct mr_query *q = f->table.query;
    size_t field = mr__summarizes(f) ? index : index < f->order.keys_n ? f->order.keys[index].from.field : 0;
    if (mr__summarizes(f) && field > q->keys_n)
        field = field - q->keys_n <= q->figures_n ? q->keys_n + q->figures[field - q->keys_n - 1].value + 1 : 0;
    if (!field) return;
    struct slice header = buf_slice(f->input == MR_IN_JSONL ? &q->paths : &f->table.header);
    SCOPED_BUF item = {0}, space = {0};
    struct dialect d = f->table.columns ? MR_COMMAS : mr__input_dialect(f);
    struct slice name =
        mr__fields_at(d, f->table.columns ? slice_str(f->table.columns) : header, (uint32_t)field, &space);
    name = text_trim(mr__drop_padded_quotes(mr__input_dialect(f), name));
    if (mr__find(name, ',') < name.n || mr__find(name, '=') < name.n)
        mr__put_quoted(MR_COMMAS, "", name, &item);
    else if (name.n)
        put_bytes(&item, name);
    else
        buf_printf(&item, "%zu", field);
    buf_printf(&item, "=text");
    buf_printf(why,
               "; give --type %s for the order of text, or a format such as %s, or write all its cells as one type",
               text_word((const char *)item.p).text, "NAME=time:%m/%d/%Y");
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
        [MR_TRAIT_UNREAD] = "each of which looks like an amount or a time, but has no certain value"};
    uint32_t slot = first->role - FIRST_ROLE, trait = slot % MR_TRAITS;
    buf_printf(why, "a column has both '%s' and ", text_show(slice_str(first->example.cell)).text);
    buf_printf(why, "'%s', %s", text_show(slice_str(other->example.cell)).text, problems[trait]);
    if (trait == MR_TRAIT_KIND || trait == MR_TRAIT_UNREAD) put_type_advice(f, slot / MR_TRAITS / MR_USES, why);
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
