/* forms.c - see forms.h. As evidence, a form has a role above those of numbers. */
#include "mr/tables/forms.h"

#include <stdlib.h>

#include "mr/tables/account.h"
#include "mr/tables/key_text.h"
#include "mr/tables/query.h"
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

enum mr_time_fault mr__forms_note_time(struct mr_forms *f, uint32_t use, enum mr_time_fault fault,
                                       const struct mr_time *time, struct slice cell)
{
    if (fault && !time->may_be_hour) return fault;
    if (time->unit) mr__forms_note(f, use, MR_TRAIT_UNIT, time->unit, cell);
    if (time->suffix) mr__forms_note(f, use, MR_TRAIT_ZONE, 1 + (time->suffix == MR_SUFFIX_OFFSET), cell);
    if (time->suffix >= MR_SUFFIX_AMOUNT)
        mr__forms_note(f, use, MR_TRAIT_AMOUNT, time->suffix == MR_SUFFIX_EITHER ? MR_DOUBTFUL : MR_CERTAIN, cell);
    if (time->form == MR_TIME_SECONDS) mr__forms_note(f, use, MR_TRAIT_HOUR, fault ? MR_DOUBTFUL : MR_CERTAIN, cell);
    return MR_TIME_VALID;
}

/* Appends the column of a sort key as --type takes it. A summary counts the fields of its result instead of its keys.
 */
static void put_type_advice(const struct format *f, size_t index, struct buf *why)
{
    const struct mr_query *q = f->table.query;
    size_t field = mr__summarizes(f) ? index : index < f->order.keys_n ? f->order.keys[index].from.field : 0;
    if (mr__summarizes(f) && field > q->keys_n)
        field = field - q->keys_n <= q->figures_n ? q->keys_n + q->figures[field - q->keys_n - 1].value + 1 : 0;
    if (!field || !(mr__summarizes(f) || f->order.by_mapper)) {
        buf_printf(why, "; correct the column, or add the option t for times or b for the order of text, as in NAME:t");
        return;
    }
    struct buf item = {0}, space = {0};
    struct slice header = buf_slice(f->input == MR_IN_JSONL ? &q->paths : &f->table.header);
    struct slice name = f->table.columns
                            ? mr__fields_at(MR_COMMAS, slice_str(f->table.columns), (uint32_t)field, &space)
                            : mr__fields_at(mr__input_dialect(f), header, (uint32_t)field, &space);
    name = text_trim(mr__drop_padded_quotes(mr__input_dialect(f), name));
    if (mr__find(name, ',') < name.n || mr__find(name, '=') < name.n)
        mr__put_quoted(MR_COMMAS, "", name, &item);
    else if (name.n)
        put_bytes(&item, name);
    else
        buf_printf(&item, "%zu", field);
    buf_printf(&item, "=text");
    buf_printf(why, "; give --type %s for the order of text, or write all its cells as one type",
               text_word((const char *)item.p).text);
    buf_free(&item);
    buf_free(&space);
}

static void explain(const struct format *f, const struct mr_evidence *first, const struct mr_evidence *other,
                    struct buf *why)
{
    static const char *const options[MR_USES] = {"--sort-key", "--by", "--where", "--compute"};
    static const char *const problems[MR_TRAITS] = {
        [MR_TRAIT_KIND] = "which differ in their kind or sign and have no common order",
        [MR_TRAIT_WIDTH] = "which a position compares as text, so --limit would keep the wrong rows; add the option n "
                           "for the order of numbers or b for that of text, as in 2,2nr",
        [MR_TRAIT_UNIT] = "which count different units of time since 1970, or one of them is no time; write them as "
                          "dates, or name a placeholder with --missing",
        [MR_TRAIT_ZONE] = "and only one of these times is followed by a number that can be a zone; drop that field "
                          "with --columns LIST --then",
        [MR_TRAIT_SIGN] = "which differ in a currency or percent sign and have no common order or sum; a sign is read "
                          "only if every number has it, so give all of them the same sign",
        [MR_TRAIT_HOUR] = "which may be a date with its hour or a count of seconds, and no other row shows which; "
                          "write it as 2024-05-31T08:00",
        [MR_TRAIT_AMOUNT] = "and a number after that time which may be its zone or an amount; write a zone with two "
                            "digits, as in --map \"sed 's/ +2 / +02 /'\" --reducers 0 --then, or drop that field with "
                            "--columns LIST --then",
        [MR_TRAIT_TEXT] = "which looks like an amount, but is no number such as 12 or -0.5"};
    uint32_t slot = first->role - FIRST_ROLE;
    if (slot % MR_TRAITS == MR_TRAIT_SIGN)
        buf_printf(why, "a column has ");
    else
        buf_printf(why, "the column of %s has ", options[slot / MR_TRAITS % MR_USES]);
    if (first != other) buf_printf(why, "both '%s' and ", text_show(slice_str(first->example.cell)).text);
    buf_printf(why, "'%s', %s", text_show(slice_str(other->example.cell)).text, problems[slot % MR_TRAITS]);
    if (slot % MR_TRAITS == MR_TRAIT_KIND || slot % MR_TRAITS == MR_TRAIT_TEXT)
        put_type_advice(f, slot / MR_TRAITS / MR_USES, why);
}

/* From 2033 to 2036, one count of seconds in a hundred looks like a date and an hour. */
bool mr__forms_explain(const struct format *f, const struct mr_evidence *all, size_t count,
                       const struct mr_place **place, struct buf *why)
{
    const struct mr_evidence **first = xcalloc(SLOTS, sizeof(const struct mr_evidence *)), *found = NULL;
    for (const struct mr_evidence *e = all; !found && e < all + count; e++) {
        uint32_t slot = e->role - FIRST_ROLE;
        if (slot >= SLOTS) continue;
        bool must_agree = slot % MR_TRAITS < MR_TRAIT_HOUR;
        if (!first[slot] || (!must_agree && e->form == MR_CERTAIN)) first[slot] = e;
        if (must_agree && first[slot]->form != e->form) found = e;
    }
    for (size_t slot = 0; !found && slot < SLOTS; slot++)
        if (slot % MR_TRAITS >= MR_TRAIT_HOUR && first[slot] && first[slot]->form == MR_DOUBTFUL) found = first[slot];
    if (found) explain(f, first[found->role - FIRST_ROLE], found, why);
    *place = found && found->column == HAS_PLACE ? &found->example.place : NULL;
    free((void *)first);
    return found != NULL;
}
