/* plugin.c - a MapReduce application that emits the first byte of each line as its key. */
#include "mr/mr.h"

static int map(struct mr_ctx *c, const struct mr_record *r)
{
    if (r->text.n) c->emit(c, (struct mr_bytes){r->text.p, 1}, r->text);
    return 0;
}

static int reduce(struct mr_ctx *c, struct mr_bytes key, struct mr_values *values)
{
    for (struct mr_bytes line; values->next(values, &line);) c->emit(c, key, line);
    return 0;
}

const struct mr_app mr_application = {.abi = MR_ABI, .unit = MR_LINE, .map = map, .reduce = reduce};
