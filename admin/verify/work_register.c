/* work_register.c - two ways to replace a record: in place through a kept descriptor, and by rename. */
#include "admin/verify/worker.h"

#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>

#define RECORD_WORDS 25U
/* The record straddles a page boundary for every page size up to 64 KiB. */
#define STRADDLING_OFFSET (65536 - 96)

static void transfer_record(struct worker *w, int fd, off_t offset, struct verify_event *event)
{
    uint64_t record[RECORD_WORDS] = {0};
    if (event->kind == VERIFY_WRITE) {
        event->value = verify__new_record(w, event, record, RECORD_WORDS);
        verify__must_transfer(w, pwrite(fd, record, sizeof record, offset), sizeof record, "pwrite");
        return;
    }
    verify__must_transfer(w, pread(fd, record, sizeof record, offset), sizeof record, "pread");
    event->value = record[0];
    if (verify__record_is_whole(record, RECORD_WORDS)) return;
    event->kind = VERIFY_READ_TORN;
    event->what = "pread returned a mixed record that begins with value";
}

static void overwrite(struct worker *w, bool write, struct verify_event *event)
{
    event->what = write ? "pwrite stored value" : "pread returned value";
    transfer_record(w, verify__kept_file(w, 0), STRADDLING_OFFSET, event);
}

static void replace(struct worker *w, bool write, struct verify_event *event)
{
    char temporary[32];
    snprintf(temporary, sizeof temporary, "new.%u", w->process);
    event->what = write ? "rename installed value" : "open and pread returned value";
    int fd = write ? verify__open(w, temporary, O_WRONLY | O_CREAT | O_EXCL) : verify__open(w, WORKER_FILE, O_RDONLY);
    transfer_record(w, fd, 0, event);
    verify__must(w, close(fd), "close");
    if (!write) return;
    event->start = verify__now(w);
    verify__must(w, rename(temporary, WORKER_FILE), "rename");
}

static void write_first_value(struct worker *w) { verify__operate(w, true); }

static void check_register(struct worker *w, struct history history, struct verify_failure *failure)
{
    bool atomic = w->round->options->atomic_reads || w->round->workload == &verify__rename;
    if (verify__check_torn(&history, atomic, &w->round->result->torn_reads, failure))
        verify__check_register(history, failure);
}

const struct workload verify__overwrite = {"overwrite", write_first_value, overwrite, check_register};
const struct workload verify__rename = {"rename", write_first_value, replace, check_register};
