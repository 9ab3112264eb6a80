/* lookup.c - finds bands, and this node's role in them. */
#include "raft/data/data_priv.h"

bool data__band_from(const struct node_data *nd, uint64_t index, struct band *out)
{
    return nd->sm->band_from && nd->sm->band_from(nd->sm->arg, index, out);
}

bool data__band_at(const struct node_data *nd, uint64_t index, struct band *out)
{
    return data__band_from(nd, index, out) && out->first <= index;
}

static bool has_role(const struct node_data *nd, uint64_t index, uint64_t *until,
                     bool (*role)(const struct band *, uint64_t))
{
    struct band b;
    *until = UINT64_MAX;
    if (!data__band_from(nd, index, &b)) return true;
    *until = index < b.first ? b.first - 1 : b.last;
    return index < b.first || !b.keepers.n || role(&b, nd->cfg->id);
}

bool data__omits(const struct node_data *nd, uint64_t index)
{
    return nd->omitted.last && index >= nd->omitted.first && index <= nd->omitted.last;
}

bool data__owes(const struct node_data *nd, uint64_t index, uint64_t *until)
{
    const struct omitted *o = &nd->omitted;
    bool owes = has_role(nd, index, until, band_owed_by);
    if (o->last && index <= o->last) *until = min_u64(*until, index < o->first ? o->first - 1 : o->last);
    return owes && !data__omits(nd, index);
}

bool data__keeps(const struct node_data *nd, uint64_t index, uint64_t *until)
{
    return has_role(nd, index, until, band_involves);
}

bool data_has_bands(const struct node_data *nd) { return data__band_from(nd, 0, &(struct band){0}); }
