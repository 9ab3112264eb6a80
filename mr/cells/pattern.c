/* pattern.c - see pattern.h. RE2 does the matching. The C library takes the patterns with back references, and
 * describes syntax errors. */
#include "mr/cells/pattern.h"

#include <locale.h>
#include <regex.h>
#include <stdlib.h>

#include "mr/cells/automaton.h"
#include "mr/cells/ere.h"
#include "mr/cells/literals.h"
#include "mr/cells/unicode.h"
#include "mr/util.h"

#define SPECIAL       "\\[](){}.*+?^$|\n"
#define FALLBACK_MAX  2000U    /* characters of a pattern; the C library needs quadratic memory */
#define RAW_BYTE_BASE 0x10fe00 /* Invalid bytes become private-use characters. */

struct pattern {
    char *text;
    bool ignore_case, bytes, framed;
    bool plain; /* the pattern is ASCII text that matches only itself */
    struct literals literals;
    struct buf prepared, frames;
    struct ere_notes notes;
    struct automaton *automaton; /* NULL: the fallback matches */
    struct {
        regex_t regex;
        locale_t locale;
        bool compiled;
    } fallback;
};

/* Returns `text` as valid UTF-8 in NFC. The result is valid until the next call. */
static struct slice prepare(struct pattern *p, struct slice text)
{
    if (text_ascii_prefix(text) == text.n) return text;
    buf_clear(&p->prepared);
    while (text.n) {
        size_t n = p->bytes ? text_ascii_prefix(text) : text_valid_prefix(text);
        struct mr_bytes valid = {(const char *)text.p, n};
        void *composed = unicode_compose(&valid);
        buf_append(&p->prepared, valid.p, valid.n);
        free(composed);
        if (n < text.n) utf8proc_encode_char(RAW_BYTE_BASE + text.p[n++], buf_extend(&p->prepared, 4));
        text = slice_after(text, n);
    }
    return buf_slice(&p->prepared);
}

static bool compile_fallback(struct pattern *p, const char *text, struct buf *why)
{
    char cause[200];
    p->fallback.locale = newlocale(LC_CTYPE_MASK, "C.UTF-8", NULL);
    locale_t previous = uselocale(p->fallback.locale);
    int rc = regcomp(&p->fallback.regex, text, REG_EXTENDED | (p->ignore_case ? REG_ICASE : 0));
    uselocale(previous);
    p->fallback.compiled = rc == 0;
    if (rc == 0) return true;
    regerror(rc, &p->fallback.regex, cause, sizeof cause);
    buf_printf(why, "the pattern '%s' is not a valid regular expression: %s", text_show(slice_str(p->text)).text,
               cause);
    return false;
}

/* Returns false if the pattern is malformed or too large. */
static bool compile_automaton(struct pattern *p, const char *text, bool unrolled)
{
    SCOPED_BUF translated = {0};
    bool ok = mr__ere_translate(text, (struct ere_options){p->framed, unrolled}, &translated, &p->notes);
    if (ok) p->automaton = automaton_new(translated.p, translated.n, p->ignore_case);
    return ok;
}

static bool refuse(const struct pattern *p, const char *cause, struct buf *why)
{
    buf_printf(why, "the pattern '%s' cannot be used: %s", text_show(slice_str(p->text)).text, cause);
    return false;
}

static bool compile(struct pattern *p, struct buf *why)
{
    SCOPED_TEXT text = mr__str(prepare(p, slice_str(p->text)));
    p->framed = mr__ere_needs_frames(text);
    if (compile_automaton(p, text, false) && !p->automaton) compile_automaton(p, text, true);
    bool ok = mr__pattern_is_linear(p);
    if (p->notes.mistake)
        ok = refuse(p, p->notes.mistake, why);
    else if (!ok && p->notes.size > FALLBACK_MAX)
        refuse(p, "it is malformed, or too large with its repetitions; use * or + instead of large counts", why);
    else if (!ok)
        ok = compile_fallback(p, text, why);
    if (p->automaton) mr__literals_of(text, p->ignore_case, &p->literals);
    p->plain = !p->ignore_case && text_ascii_prefix(slice_of(p->text, strcspn(p->text, SPECIAL))) == strlen(p->text);
    return ok;
}

static void clear(struct pattern *p)
{
    if (p->fallback.compiled) regfree(&p->fallback.regex);
    if (p->fallback.locale) freelocale(p->fallback.locale);
    automaton_free(p->automaton);
    buf_free(&p->prepared);
    buf_free(&p->frames);
    free(p->text);
    *p = (struct pattern){0};
}

struct pattern *mr__pattern_get(const char *text, bool ignore_case, bool bytes, struct buf *why)
{
    static struct pattern last;
    if (last.text && strcmp(last.text, text) == 0 && last.ignore_case == ignore_case && last.bytes == bytes)
        return &last;
    clear(&last);
    last = (struct pattern){.text = str_printf("%s", text), .ignore_case = ignore_case, .bytes = bytes};
    if (compile(&last, why)) return &last;
    clear(&last);
    return NULL;
}

struct pattern *mr__pattern_new(const char *text, struct buf *why)
{
    struct pattern *p = xmalloc(sizeof *p);
    *p = (struct pattern){.text = mr__str(slice_str(text))};
    if (compile(p, why)) return p;
    mr__pattern_free(p);
    return NULL;
}

void mr__pattern_free(struct pattern *p)
{
    if (p) clear(p);
    free(p);
}

static bool fallback_matches(const struct pattern *p, struct slice line)
{
    regmatch_t range = {.rm_so = 0, .rm_eo = (regoff_t)line.n};
    SCOPED_TEXT text = mr__str(line);
    locale_t previous = uselocale(p->fallback.locale);
    int rc = regexec(&p->fallback.regex, text, 1, &range, REG_STARTEND);
    uselocale(previous);
    return rc == 0;
}

static bool automaton_matches(struct pattern *p, struct slice line)
{
    if (p->framed) {
        buf_clear(&p->frames);
        mr__ere_frame(line, &p->frames);
        line = buf_slice(&p->frames);
    }
    return automaton_finds(p->automaton, line.p, line.n);
}

bool mr__pattern_matches(struct pattern *p, struct slice line)
{
    size_t n = p->plain ? strlen(p->text) : 0;
    const uint8_t *hit = n && line.n ? memmem(line.p, line.n, p->text, n) : NULL;
    if (hit && (hit + n == line.p + line.n || hit[n] < 0x80)) return true;
    if (p->literals.n && mr__literals_find(&p->literals, line) == line.n) return false;
    line = prepare(p, line);
    if (p->automaton && !automaton_matches(p, line)) return false;
    return mr__pattern_is_linear(p) || fallback_matches(p, line);
}

size_t mr__pattern_candidate(const struct pattern *p, struct slice text)
{
    return mr__literals_find(&p->literals, text);
}

bool mr__pattern_is_linear(const struct pattern *p) { return p->automaton && !p->notes.approximate; }
