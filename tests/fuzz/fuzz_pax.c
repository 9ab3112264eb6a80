/* fuzz_pax.c - the extended headers of a tar archive. What is left for libarchive must be a valid header of the same
 * length, with nothing more to take. */
#include "admin/backup/archive/pax.h"
#include "admin/backup/archive/seal.h"
#include "base/format.h"
#include "tests/fuzz/fuzz.h"

enum { RAW, FRAMED, BLOCKS, KINDS };

static void take_records(struct slice in)
{
    struct backup__pax pax = {0}, again = {0};
    uint8_t *records = xmalloc(in.n ? in.n : 1); /* has the exact size, for the sanitizer */
    if (in.n) memcpy(records, in.p, in.n);
    if (backup__pax_take(&pax, records, in.n)) {
        struct reader xattrs = reader_of(buf_slice(&pax.xattrs));
        while (fuzz_more(&xattrs)) {
            check(get_slice32(&xattrs).n > 0);
            get_slice32(&xattrs);
        }
        check(reader_done(&xattrs) && backup__pax_take(&again, records, in.n));
        check(!again.xattrs.n && !again.access_acl.n && !again.default_acl.n);
        check(!again.size && !again.major && !again.minor);
    } else {
        check(slice_eq(in, slice_of(records, in.n)) && pax.xattrs.n == 0);
    }
    backup__pax_free(&pax);
    backup__pax_free(&again);
    free(records);
}

/* Each item of the script becomes a record with the right length. */
static void take_framed(struct slice script)
{
    enum { FRAME_BYTES = sizeof "000 \n" - 1 };
    struct buf records = {0};
    for (struct reader in = reader_of(script); fuzz_more(&in);) {
        struct slice text = fuzz_bytes(&in);
        buf_printf(&records, "%03zu ", text.n + FRAME_BYTES);
        put_bytes(&records, text);
        put_u8(&records, '\n');
    }
    take_records(buf_slice(&records));
    buf_free(&records);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct backup__seal seal;
    if (size == 0) return 0;
    struct slice in = slice_of(data + 1, size - 1);
    if (data[0] % KINDS == RAW) take_records(in);
    if (data[0] % KINDS == FRAMED) take_framed(in);
    if (data[0] % KINDS == BLOCKS) backup__seal_first(in, &seal);
    if (data[0] % KINDS == BLOCKS && in.n >= TAR_BLOCK) backup__pax_length(in.p);
    return 0;
}

void fuzz_seeds(void (*emit)(struct slice seed))
{
    static const char *const records[] = {"SCHILY.xattr.user.a%3Db=value",
                                          "LIBARCHIVE.xattr.user.a=eA",
                                          "SCHILY.acl.access=user::rw-,user:7:r--",
                                          "SCHILY.acl.default=other::---",
                                          "SCHILY.devmajor=4096",
                                          "SCHILY.devminor=1",
                                          "GNU.sparse.realsize=4611686018427387904",
                                          "path=a/b"};
    struct buf script = {0};
    char blocks[SEAL_BYTES];
    for (size_t i = 0; i < sizeof records / sizeof *records; i++) put_fuzz_bytes(&script, slice_str(records[i]));
    fuzz_emit_buf(emit, FRAMED, &script);
    fuzz_emit(emit, RAW, slice_str("12 path=a/b\n25 SCHILY.xattr.user.a=x\n"));
    backup__seal_header(blocks);
    backup__seal_record(&(struct backup__seal){.id = 1, .index = 2}, false, blocks + TAR_BLOCK);
    fuzz_emit(emit, BLOCKS, slice_of(blocks, sizeof blocks));
    buf_free(&script);
}
