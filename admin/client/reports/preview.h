/* preview.h - words the forecast (kv/space/forecast.h) for a change, and the objections to it. */
#ifndef QFS_CLUSTER_PREVIEW_H
#define QFS_CLUSTER_PREVIEW_H

#include "admin/client/admin.h"
#include "admin/client/member_name.h"
#include "admin/client/words.h"
#include "kv/space/safety.h"

/* `change` may be NULL. */
struct forecast preview_forecast(const struct cluster_facts *f, const struct forecast_change *change);
/* Returns the bytes that fallocate has reserved and that would not fit, or 0 if the change does not add to them. */
uint64_t preview_broken_reservations(const struct cluster_facts *f, const struct forecast_change *change);
/* Prints the space and the failures survived, before and after the change, and the zones that would be at risk. */
void preview_print(const struct admin *j, const struct forecast_change *change);
/* The same for a change that may add a node. `newcomer` is its status, or NULL. */
void preview_print_for(const struct admin *j, const struct forecast_change *change, const struct status *newcomer,
                       bool warns_of_zones);
/* Prints what coded data no longer survives. */
void preview_warn_of_parity(const struct forecast *after);
/* The format of a sentence about fs_marks_left_bytes(). */
#define PREVIEW_UNMARKED                                                                                               \
    "%s of the volumes with --parity stays in copies, because other files share it, or it lies among data that was "   \
    "coded earlier"
/* See forecast_space_needed(). */
uint64_t preview_space_needed(const struct cluster_facts *f, const struct forecast_change *change, uint64_t member);
/* For a change with an excess, says how much space to add: to this member if that suffices, and otherwise to all. */
struct member_words preview_space_advice(const struct cluster_facts *f, const struct forecast_change *change,
                                         uint64_t member);
/* Returns NULL, or a warning if the change removes a dead member whose data the others have no space for. The caller
 * frees it. */
char *preview_shortfall(const struct cluster_facts *f, const struct forecast_change *change);
/* Returns NULL, or a refusal if the change raises the number of copies beyond the space. The caller frees it. */
char *preview_copies_objection(const struct cluster_facts *f, const struct forecast_change *change);
/* Prints a line if `auto` keeps fewer copies than the members now allow. */
void preview_suggest_copies(FILE *to, const struct cluster_facts *f);
/* Returns NULL if every file stays readable and writes continue after the change. Otherwise it returns the reason,
 * which the caller frees. It needs no leader. */
char *preview_objection(const struct cluster_facts *f, const struct forecast_change *change);

#endif
