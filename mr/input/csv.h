/* csv.h - checks CSV text as it is read, and finds where its records end.
 *
 * Only a separator or a line end may follow a closing quote. Everything between the quotes is data, including CR. A log
 * (fields.h) has no faults, but may have bad records. */
#ifndef QFS_MR_INPUT_CSV_H
#define QFS_MR_INPUT_CSV_H

#include "mr/cells/fields.h"

enum csv_fault { CSV_VALID, CSV_UNCLOSED, CSV_TEXT_AFTER_QUOTE };

struct csv_scan {
    /* The caller sets these. The text starts with a record. */
    struct dialect dialect;
    uint8_t *text;
    size_t length;
    size_t limit; /* records that start here or later are left alone; at least 1 */
    bool at_end;  /* no text follows */
    bool lone_cr; /* Outside quotes, a CR without LF ends a record. It is replaced with LF. */

    bool quotes_line_end;  /* some quoted field has a LF */
    bool has_broken_quote; /* in a log */
    enum csv_fault fault;
    size_t opened, closed; /* the quotes of the faulty field */
};

/* Returns the length of the complete, valid records. */
size_t mr__csv_scan(struct csv_scan *scan);

#endif
