/* decode.c - see decode.h. */
#include "mr/cells/decode.h"

#include <strings.h>

#include "mr/util.h"

#define OUTPUT_SLACK 64U /* more than any one character needs */

size_t mr__bom_length(struct slice text) { return mr__starts_with(text, slice_str("\xef\xbb\xbf")) ? 3 : 0; }

void mr__utf8_vote(struct utf8_votes *votes, struct slice lines)
{
    while ((lines = slice_after(lines, text_ascii_prefix(lines))).n) {
        struct slice rest = slice_of(lines.p, mr__find(lines, '\n'));
        if (mr__find(rest, 0) == rest.n) ++*(text_valid_prefix(rest) == rest.n ? &votes->valid : &votes->invalid);
        lines = slice_after(lines, rest.n);
    }
}

const char *mr__fallback_encoding(const char *encoding)
{
    bool is_list = encoding && (strncasecmp(encoding, "utf-8,", strlen("utf-8,")) == 0 ||
                                strncasecmp(encoding, "utf8,", strlen("utf8,")) == 0);
    return is_list ? strchr(encoding, ',') + 1 : encoding;
}

static const char *choose_encoding(struct slice head, const char *given)
{
    if (mr__starts_with(head, slice_of("\xff\xfe\0\0", 4))) return "UTF-32LE";
    if (mr__starts_with(head, slice_of("\0\0\xfe\xff", 4))) return "UTF-32BE";
    if (mr__starts_with(head, slice_str("\xff\xfe"))) return "UTF-16LE";
    if (mr__starts_with(head, slice_str("\xfe\xff"))) return "UTF-16BE";
    if (!given || mr__bom_length(head) || strcasecmp(given, "utf-8") == 0 || strcasecmp(given, "utf8") == 0)
        return NULL;
    return strcasecmp(given, "latin-1") == 0 ? "latin1" : given; /* iconv lacks this common spelling. */
}

int mr__decoder_open(struct decoder *d, struct slice head, const char *encoding, struct buf *why)
{
    const char *name = choose_encoding(head, encoding);
    *d = (struct decoder){0};
    if (!name) return 0;
    if (*name) d->iconv = iconv_open("UTF-8", name);
    if (!*name || (intptr_t)d->iconv == -1)
        return mr__refuse(why, "unknown encoding '%s'; 'iconv --list' prints the names that --encoding accepts", name);
    d->encoding = name;
    return 0;
}

void mr__decoder_close(struct decoder *d)
{
    if (d->encoding) iconv_close(d->iconv);
    *d = (struct decoder){0};
}

/* Returns an errno value. With a NULL `from`, iconv flushes a character that it has held back. */
static int convert(struct decoder *d, char **from, size_t *left, struct buf *out)
{
    int err = E2BIG;
    while (err == E2BIG) {
        buf_reserve(out, *left + OUTPUT_SLACK);
        char *to = (char *)out->p + out->n;
        size_t space = out->cap - out->n;
        err = iconv(d->iconv, from, left, &to, &space) == (size_t)-1 ? errno : 0;
        out->n = out->cap - space;
    }
    return err;
}

int mr__decoder_run(struct decoder *d, struct buf *in, bool last, struct buf *out, struct buf *why)
{
    char *from = (char *)in->p;
    size_t left = in->n;
    int err = left ? convert(d, &from, &left, out) : 0;
    if (err == 0 && last) err = convert(d, NULL, &left, out);
    d->consumed += in->n - left;
    if (left) memmove(in->p, from, left);
    in->n = left;
    if (err == 0 || (err == EINVAL && !last)) return 0;
    buf_printf(why, "the text is not valid %s at byte %llu; check the file and --encoding", d->encoding,
               (unsigned long long)d->consumed);
    return -EILSEQ;
}

void mr__decoder_reverse(const struct decoder *d, struct slice text, struct buf *out)
{
    buf_clear(out);
    if (!d->encoding) {
        put_bytes(out, text);
        return;
    }
    struct decoder reverse = {.iconv = iconv_open(d->encoding, "UTF-8")};
    if ((intptr_t)reverse.iconv == -1) return;
    for (int pass = 0; pass < 2; pass++) { /* The first may begin with a byte order mark. */
        char *from = (char *)(uintptr_t)text.p;
        size_t left = text.n;
        buf_clear(out);
        if (convert(&reverse, &from, &left, out) != 0) buf_clear(out);
    }
    iconv_close(reverse.iconv);
}

void mr__replace_lone_cr(struct buf *text, size_t from)
{
    for (size_t at = from; (at += mr__find(slice_after(buf_slice(text), at), '\r')) < text->n; at++)
        if (at + 1 == text->n || text->p[at + 1] != '\n') text->p[at] = '\n';
}

struct slice mr__clean_lines(struct slice lines, struct buf *space)
{
    bool terminated = lines.n == 0 || lines.p[lines.n - 1] == '\n';
    if (terminated && mr__find(lines, '\r') == lines.n) return lines;
    buf_clear(space);
    while (lines.n) {
        size_t n = mr__find(lines, '\r');
        buf_append(space, lines.p, n);
        lines = slice_after(lines, min_u64(n + 1, lines.n));
    }
    if (!terminated) put_u8(space, '\n');
    return buf_slice(space);
}

int text_decode(struct slice in, const char *encoding, struct buf *out, struct buf *why)
{
    struct decoder decoder;
    SCOPED_BUF text = {0};
    SCOPED_BUF space = {0};
    int rc = mr__decoder_open(&decoder, in, encoding, why);
    put_bytes(decoder.encoding ? &space : &text, in);
    if (decoder.encoding) rc = mr__decoder_run(&decoder, &space, true, &text, why);
    if (rc == 0) {
        mr__replace_lone_cr(&text, 0);
        put_bytes(out, mr__clean_lines(slice_after(buf_slice(&text), mr__bom_length(buf_slice(&text))), &space));
    }
    mr__decoder_close(&decoder);
    return rc;
}
