/* work_append.c - appends to one file while others follow its size and its tail. The final contents give the order of
 * the appends, which makes the number of records a counter. */
#include "admin/verify/worker.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#define RECORD_WORDS 8U
#define RECORD_BYTES (RECORD_WORDS * sizeof(uint64_t))
#define READ_RECORDS 256U

static uint64_t records_in(struct worker *w, int64_t bytes, const char *call)
{
    if (verify__must(w, bytes, call) % RECORD_BYTES) verify__fail(w, "%s saw part of an appended record", call);
    return (uint64_t)bytes / RECORD_BYTES;
}

/* Reads the records after w->cursor, stores their tags and returns their number. */
static size_t read_on(struct worker *w, uint64_t tags[READ_RECORDS])
{
    uint64_t records[READ_RECORDS][RECORD_WORDS];
    off_t offset = (off_t)(w->cursor * RECORD_BYTES);
    size_t n = records_in(w, pread(verify__kept_file(w, O_APPEND), records, sizeof records, offset), "pread");
    for (size_t i = 0; i < n; i++) {
        tags[i] = records[i][0];
        if (!tags[i] || !verify__record_is_whole(records[i], RECORD_WORDS))
            verify__fail(w, "pread returned zeros or mixed bytes in place of record %zu", (size_t)w->cursor + i + 1);
    }
    w->cursor += n;
    return n;
}

static void follow_tail(struct worker *w, struct verify_event *event)
{
    uint64_t tags[READ_RECORDS];
    size_t n = read_on(w, tags);
    event->what = "pread reached record";
    event->value = w->cursor;
    event->tag = n ? tags[n - 1] : 0;
    if (n == READ_RECORDS) event->kind = VERIFY_READ_AT_LEAST;
}

static void observe(struct worker *w, int fd, struct verify_event *event)
{
    struct stat st;
    switch (prng_below(&w->rng, 4)) {
    case 0:
        event->what = "fstat found the end after record";
        event->value = records_in(w, fstat(fd, &st) ? -1 : st.st_size, "fstat");
        break;
    case 1:
        event->what = "stat found the end after record";
        event->value = records_in(w, stat(WORKER_FILE, &st) ? -1 : st.st_size, "stat");
        break;
    default:
        follow_tail(w, event);
        break;
    }
}

static void operate(struct worker *w, bool append, struct verify_event *event)
{
    uint64_t record[RECORD_WORDS];
    int fd = verify__kept_file(w, O_APPEND);
    if (!append) {
        observe(w, fd, event);
        return;
    }
    event->what = "write appended record";
    event->tag = verify__new_record(w, event, record, RECORD_WORDS);
    verify__must_transfer(w, write(fd, record, sizeof record), sizeof record, "write");
}

static struct verify_event *append_of(struct history history, uint64_t tag)
{
    return tag && tag <= history.n && history.v[tag - 1].kind == VERIFY_WRITE ? &history.v[tag - 1] : NULL;
}

/* Sets the value of each append to its position in the file. */
static bool number_appends(struct worker *w, struct history history, struct verify_failure *failure)
{
    uint64_t tags[READ_RECORDS], position = 0;
    for (size_t n; (n = read_on(w, tags)) > 0;) {
        for (size_t i = 0; i < n; i++) {
            struct verify_event *append = append_of(history, tags[i]);
            if (!append) return verify__violation(failure, "the file has a record that was never appended", NULL, NULL);
            if (append->value) return verify__violation(failure, "a record was appended twice", append, NULL);
            append->value = ++position;
        }
    }
    return true;
}

static bool tags_agree(struct history history, struct verify_failure *failure)
{
    for (size_t i = 0; i < history.n; i++) {
        const struct verify_event *event = &history.v[i], *append = append_of(history, event->tag);
        if (append && !append->value) return verify__violation(failure, "an appended record was lost", append, NULL);
        if (event->tag && (!append || append->value != event->value))
            return verify__violation(failure, "a record was read at a position where it did not stay", event, append);
    }
    return true;
}

static void check_appends(struct worker *w, struct history history, struct verify_failure *failure)
{
    if (number_appends(w, history, failure) && tags_agree(history, failure)) verify__check_counter(history, failure);
}

const struct workload verify__append = {"append", NULL, operate, check_appends};
