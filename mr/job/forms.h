/* forms.h - notices a column whose cells can each be read, but not in one way, such as seconds beside milliseconds.
 *
 * A task adds the first two forms of each trait to its evidence. The audit compares those of all tasks, so the verdict
 * does not depend on the splits. */
#ifndef QFS_MR_JOB_FORMS_H
#define QFS_MR_JOB_FORMS_H

#include "mr/cells/date.h"
#include "mr/cells/fields.h"

struct format;
struct mr_account;
struct mr_evidence;
struct mr_place;

/* Journals store the values of both enumerations. */
enum mr_use { MR_USE_SORT_KEY, MR_USE_PERIOD, MR_USE_TYPE, MR_USE_FIGURE, MR_USES };

enum mr_trait {
    MR_TRAIT_KIND,   /* text, a date, a time of day of a certain shape, a number, or a number with a certain sign */
    MR_TRAIT_WIDTH,  /* of a number that is compared as text */
    MR_TRAIT_UNIT,   /* of a count since 1970 */
    MR_TRAIT_ZONE,   /* whether the number after a time is read as its zone */
    MR_TRAIT_SIGN,   /* the currency or percent sign of a number, or its absence */
    MR_TRAIT_UNREAD, /* the checksum of a cell that would sort as text, but looks like 9 kg or 12/31/2023 */
    MR_TRAIT_REPEAT, /* a sorted time that the clocks show twice */
    MR_TRAITS
};

#define MR_FORMS_DIFFER UINT32_MAX

/* Start with a zeroed one and set the first two fields, which may be NULL. Free `seen` at the end. */
struct mr_forms {
    struct mr_account *account;
    const struct mr_place *place; /* of the current row */
    struct buf seen;              /* a uint32_t for each trait of each column: 0, its form or MR_FORMS_DIFFER */
};

/* Identifies a column by the option that names it, since its position may differ between the files. */
static inline uint32_t mr__use(enum mr_use use, size_t index) { return (uint32_t)index * MR_USES + use; }

void mr__forms_add(struct mr_forms *f, uint32_t slot, uint32_t form, struct slice cell);

/* `form` must not be 0. */
static inline void mr__forms_note(struct mr_forms *f, uint32_t use, enum mr_trait trait, uint32_t form,
                                  struct slice cell)
{
    uint32_t slot = use * MR_TRAITS + trait;
    if (slot >= f->seen.n / sizeof form || ((const uint32_t *)f->seen.p)[slot] != form)
        mr__forms_add(f, slot, form, cell);
}

static inline void mr__forms_note_time(struct mr_forms *f, uint32_t use, const struct mr_time *time, struct slice cell)
{
    if (time->unit) mr__forms_note(f, use, MR_TRAIT_UNIT, time->unit, cell);
    if (time->next.n) mr__forms_note(f, use, MR_TRAIT_ZONE, 1 + time->next_is_zone, time->next);
}

/* One time in a repeated hour has a certain place among all others. */
static inline void mr__forms_note_sorted_time(struct mr_forms *f, uint32_t use, const struct mr_time *time,
                                              struct slice cell)
{
    mr__forms_note_time(f, use, time, cell);
    if (time->repeats_after)
        mr__forms_note(f, use, MR_TRAIT_REPEAT, (uint32_t)(mr__time_instant(time) % (MR_FORMS_DIFFER - 4)) + 1, cell);
}

/* Appends the --type for a column whose cell looks like a time. */
void mr__forms_advise_format(struct dialect d, struct slice header, uint32_t column, struct slice cell,
                             struct buf *why);

/* Compares the forms in the evidence of a job. Returns true and appends the problem if some column has no certain
 * reading. `place` then becomes that of a row which shows it, or NULL. */
bool mr__forms_explain(const struct format *f, const struct mr_evidence *all, size_t count,
                       const struct mr_place **place, struct buf *why);

#endif
