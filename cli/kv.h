/* kv.h - what the files of `quorumfs kv` share. */
#ifndef QFS_CLI_KV_H
#define QFS_CLI_KV_H

#include "cli/cli.h"

struct kv_args {
    const char *spec, *from, *to, *encoding;
    uint64_t timeout_ms, limit, grace_ms;
    bool absent, sizes, json, zero, exact, replace, in_place, values, plaintext;
    enum kv_code put_code; /* KV_SET, or what --replace or --in-place has chosen */
    const char *listen, *token_file, *node_name;
    int plain_operands; /* those before "--", including the verb */
    struct scope *scope;
    size_t root_length; /* the bytes that the scope's root adds to each key */
};

/* kv_keys.c. Appends the key or prefix in the cluster that the user means. Returns 0 or an exit code. */
int kv_full_key(const struct kv_args *a, struct slice given, struct buf *out);
/* The same for a key that may be created. It refuses one that would hide the snapshots. */
int kv_new_key(const struct kv_args *a, struct slice given, struct buf *out);
/* Refuses a key that exists only in the current directory, where keys do not start, and warns of one that may be
 * meant there. Returns 0 or an exit code. */
int kv_check_relative_key(const struct kv_args *a, const char *given);
/* Returns a key of the cluster as the user knows it. */
static inline struct slice kv_shown_key(const struct kv_args *a, struct slice key)
{
    return a->root_length ? slice_sub(key, a->root_length, key.n - a->root_length) : key;
}

/* kv.c */
/* A whole file or stdin, of at most `max` bytes. 0 or an exit code, having said why. */
int kv_read_all(int fd, const char *what, size_t max, struct buf *out);
/* VALUE, '@FILE' or (where stdin is allowed) '-'. The same. */
int kv_read_value(const char *arg, bool may_stdin, struct buf *out);
/* Says what a negative status means and returns the exit code. */
int kv_explain(struct slice key, int status, bool changed);
/* As cli_call(). If a change fails with EBUSY, it reports who holds the volumes of its keys. */
int kv_call_naming_holders(struct cli_client *c, const struct kv_args *a, struct kv_op op, struct kv_reply *reply,
                           struct buf *data);
/* Refuses a key (if `exact`) or a prefix that no key can match. Returns 0 or an exit code. */
int kv_check_prefix(struct slice key, bool exact);
/* Waits for a first reply from the cluster. Returns 0 or an exit code. */
int kv_connect(struct cli_client *c, const struct kv_args *a);
int kv_flush(void);                     /* stdout: 0 or an exit code */

/* kv_list.c, kv_txn.c, kv_watch.c: 0 or an exit code */
int kv_list(struct cli_client *c, const struct kv_args *a, int argc, char **argv);
int kv_txn(struct cli_client *c, const struct kv_args *a, int argc, char **argv);
int kv_watch_keys(struct cli_client *c, const struct kv_args *a, int argc, char **argv);
/* kv_serve.c: opens its own clients. Returns an exit code. */
int kv_serve(const struct kv_args *a, int argc, char **argv);
/* kv_trigger.c: runs the command after changes of the key or prefix. Returns an exit code. */
int kv_trigger(struct cli_client *c, const struct kv_args *a, struct slice key, char *const *command);

/* kv_print.c: a JSON object on one line, begun and ended by these; bytes that are no UTF-8 get the name NAME_base64 */
void kv_json_begin(void);
void kv_json_bytes(const char *name, struct slice value);
void kv_json_u64(const char *name, uint64_t value);
void kv_json_text(const char *name, const char *value);
void kv_json_version(uint64_t ino, uint64_t version);   /* "version": "INO.VERSION" */
void kv_json_raw(const char *name, const char *text);   /* text is JSON */
void kv_json_array(const char *name);                   /* its elements are objects, begun and ended by these, too */
void kv_json_array_end(const char *head);               /* prints `head` and the closing bracket */
void kv_json_end(const char *tail);                     /* prints the closing brace and `tail` */
/* As a word of a transaction's script: quoted if need be. */
void kv_print_word(struct slice s, bool quote);

#endif
