/* chainfile.c - see chainfile.h. "QFSMRCHN", u32 version, u32 CRC32C of the rest, the rest. */
#include "mr/plan/state/chainfile.h"

#include <stdlib.h>

#include "mr/plan/state/jobfile.h"
#include "mr/util.h"

#define VERSION_READ 2u

static const char magic[8] = {'Q', 'F', 'S', 'M', 'R', 'C', 'H', 'N'};

bool mr__chainfile_is(struct slice in) { return in.n >= sizeof magic && memcmp(in.p, magic, sizeof magic) == 0; }

/* Only the first job may have inputs, and it must have some. */
static void code_stage(struct codec c, bool first, struct stage *s)
{
    mr__job_code(c, &s->job);
    code_count(c, s->inputs, s->inputs_n, 4);
    codec_expect(c, (s->inputs_n > 0) == first);
    for (uint32_t i = 0; i < s->inputs_n; i++) mr__code_path(c, &s->inputs[i]);
    code_u64(c, s->split_bytes);
    code_u32(c, s->attempts);
    mr__code_text(c, &s->rerun);
}

void mr__chainfile_encode(struct buf *b, const struct chainfile *f)
{
    SCOPED_BUF body = {0};
    put_u8(&body, f->replace);
    put_u32(&body, f->n);
    for (uint32_t i = 0; i < f->n; i++) code_stage(codec_writing(&body), i == 0, &f->v[i]);
    mr__description_put(b, magic, buf_slice(&body));
}

int mr__chainfile_decode(struct slice in, struct chainfile *out)
{
    struct reader r = reader_of(in);
    *out = (struct chainfile){0};
    int is_older = mr__description_open(&r, magic, VERSION_READ, &out->is_outdated);
    if (is_older < 0) return is_older;
    out->replace = get_u8(&r) != 0;
    uint32_t n = get_u32(&r);
    if (n < 2 || n > MR_STAGES_MAX) r.bad = true;
    out->v = xcalloc(r.bad ? 1 : n, sizeof *out->v);
    for (; !r.bad && out->n < n; out->n++) code_stage(codec_reading(&r), out->n == 0, &out->v[out->n]);
    if (reader_done(&r)) return 0;
    mr__chainfile_free(out);
    return is_older ? QE_VERSION : QE_CORRUPT;
}

static void stage_free(struct stage *s)
{
    mr__job_free(&s->job);
    for (uint32_t i = 0; i < s->inputs_n; i++) free(s->inputs[i]);
    free(s->inputs);
    free(s->rerun);
}

void mr__chainfile_free(struct chainfile *f)
{
    for (uint32_t i = 0; i < f->n; i++) stage_free(&f->v[i]);
    free(f->v);
    *f = (struct chainfile){0};
}
