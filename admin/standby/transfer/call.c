/* call.c - see call.h. */
#include "admin/standby/transfer/call.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/format.h"

static void send_request(struct kv_request *request) { kv_call(request->waiter.client, &request->call); }

static int await_reply(struct kv_request *request)
{
    struct standby_site *site = request->waiter.arg;
    const int err = request->done ? 0 : site->wait(site, &request->done);
    return err || request->reply.status > 0 ? err : request->reply.status;
}

struct kv_waiter standby_waiter(struct standby_site *site)
{
    return (struct kv_waiter){site->client, .arg = site, .wait = await_reply, .wake = site->wake, .send = send_request};
}

int standby_ask(struct standby_site *site, const struct kv_op *op, uint64_t *off, struct buf *data)
{
    struct kv_reply reply;
    const int err = kv_ask(standby_waiter(site), op, &reply, data);
    if (!err && off) *off = reply.off;
    return err;
}

int standby_sleep(struct standby_site *site, uint64_t ns) { return kv_sleep(standby_waiter(site), ns); }

/* ---- the link ---- */

int standby__fail(struct standby_link *link, int err, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    if (!link->error[0]) vsnprintf(link->error, sizeof link->error, format, args);
    va_end(args);
    return err;
}

static const char *new_token_advice(const struct standby_link *link)
{
    if (link->pushes) return "run `quorumfs standby demote` on the standby, and `quorumfs standby push` on the source";
    return "run `quorumfs token create --standby` on the source, and `quorumfs standby follow` on the standby";
}

static bool needs_new_token(const struct standby_link *link, const struct standby_site *site, int err)
{
    if (site != (link->pushes ? link->standby : link->source)) return false;
    return err == QE_IDENTITY || err == QE_CERT_EXPIRED || err == QE_CERT_REVOKED || err == QE_CERT_FOREIGN ||
           err == QE_PEER_FOREIGN;
}

int standby__site_failed(struct standby_link *link, const struct standby_site *site, int err)
{
    char why[KV_EXPLANATION_MAX];
    if (needs_new_token(link, site, err))
        return standby__fail(link, err, "the connection to %s needs a new token (%s); %s", site->title,
                             err == QE_IDENTITY ? "the certificate has expired or cannot be read" : err_text(err),
                             new_token_advice(link));
    switch (err) {
    case 0:
        return 0;
    case -ETIMEDOUT:
        kv_client_explain(site->client, why);
        return standby__fail(link, err, "%s" KV_STANDBY_UNREACHED " (%s)", site->title, why[0] ? why : "no reply");
    case -ENOSPC:
        return standby__fail(link, err,
                             "%s" KV_STANDBY_FULL
                             "; it lacks disk space or memory. Add a disk with `quorumfs disk add`, add "
                             "memory, or delete some of its snapshots%s",
                             site->title,
                             site == link->standby ? ". To keep a volume off it, run `quorumfs volume set PATH "
                                                     "--no-standby` on the source"
                                                   : "");
    default:
        return standby__fail(link, err, "a request to %s failed: %s", site->title, err_text(err));
    }
}

int standby__load_source(struct standby_link *link)
{
    return standby__site_failed(link, link->source, standby_site_status(link->source, &link->of_source, NULL));
}

int standby__load_standby(struct standby_link *link)
{
    return standby__site_failed(link, link->standby, standby_site_status(link->standby, &link->of_standby, NULL));
}

void standby__path(struct standby_link *link, uint64_t ino, struct buf *out)
{
    const struct kv_op op = {.code = KV_INODE_PATH, .ino = ino};
    put_u8(out, '/');
    int err = standby_ask(link->source, &op, NULL, out);
    if (!err || standby_ask(link->standby, &op, NULL, out) == 0) return;
    out->n--;
    buf_printf(out, "%s %" PRIu64, err == -ENAMETOOLONG ? "the deeply nested inode" : "the deleted inode", ino);
}

int standby__pace(struct standby_link *link, uint64_t bytes)
{
    if (!link->settings.rate) return 0;
    uint64_t now = clock_now(link->source->clock), start = max_u64(link->paced_until, now);
    link->paced_until = start + bytes * NS_PER_S / link->settings.rate;
    return start > now ? standby__site_failed(link, link->source, standby_sleep(link->source, start - now)) : 0;
}

void standby__pace_refund(struct standby_link *link, uint64_t bytes)
{
    if (link->settings.rate) link->paced_until -= min_u64(link->paced_until, bytes * NS_PER_S / link->settings.rate);
}

static void put_flags(const struct standby_link *link, struct buf *report)
{
    const int damage = !link->knows_damage ? KV_REPORT_DAMAGE_UNKNOWN : link->damaged ? KV_REPORT_DAMAGED : 0;
    const int omits = kv_client_level(link->standby->client) >= LEVEL_0_15 ? KV_REPORT_OMITS : 0;
    put_u8(report, (uint8_t)(damage | omits | KV_REPORT_TAKES_BLOCKS));
}

int standby__report(struct standby_link *link, uint64_t *has)
{
    struct buf progress = {0};
    const struct kv_standby_progress shown = kv_site_progress(&link->of_standby.state);
    kv_standby_progress_encode(&shown, &progress);
    put_flags(link, &progress);
    const struct kv_op op = {.code = KV_STANDBY_REPORT,
                             .name = slice_of(link->settings.machine, IDENTITY_ID_BYTES),
                             .data = buf_slice(&progress)};
    int err = standby_ask(link->source, &op, has, NULL);
    buf_free(&progress);
    link->reported_at = clock_now(link->source->clock);
    if (err != -ENOENT) return standby__site_failed(link, link->source, err);
    return standby__fail(link, err, "the source does not know this standby; %s", new_token_advice(link));
}

/* ---- pages ---- */

static void request_page(struct standby_pages *pages)
{
    struct buf bounds = {0};
    fs_position_encode(&pages->at, &bounds);
    fs_position_encode(&pages->until, &bounds);
    put_bytes(&bounds, pages->others);
    const struct kv_op op = {
        .code = KV_DELTA, .off = pages->from, .off2 = pages->to, .mode = pages->mode, .data = buf_slice(&bounds)};
    kv_request_start(&pages->next, standby_waiter(pages->site), &op);
    buf_free(&bounds);
}

int standby__one_page(struct standby_pages *pages)
{
    if (!pages->next.waiter.client) request_page(pages);
    int err = kv_request_finish(&pages->next);
    buf_clear(&pages->page);
    put_bytes(&pages->page, buf_slice(&pages->next.data));
    pages->data_bytes = pages->next.reply.off;
    kv_request_free(&pages->next);
    if (err) return err;
    pages->contents = reader_of(buf_slice(&pages->page));
    const struct fs_position end = fs_position_decode(&pages->contents);
    if (pages->contents.bad || !fs_position_before(&pages->at, &end)) return QE_FRAME;
    pages->at = end;
    return 0;
}

int standby__next_page(struct standby_pages *pages)
{
    if (!fs_position_before(&pages->at, &pages->until)) return 0;
    int err = standby__one_page(pages);
    if (!err && fs_position_before(&pages->at, &pages->until)) request_page(pages);
    return err ? err : 1;
}

int standby__next_record(struct standby_pages *pages, struct fs_record *out)
{
    while (!fs_record_next(&pages->contents, out)) {
        int got = pages->contents.bad ? QE_FRAME : standby__next_page(pages);
        if (got <= 0) return got;
    }
    return 1;
}

void standby__pages_free(struct standby_pages *pages)
{
    kv_request_free(&pages->next);
    buf_free(&pages->page);
}
