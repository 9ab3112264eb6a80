/* undelete_text.h - the output that undelete has both with an identity and through a mount. */
#ifndef QFS_CLI_BACKUP_UNDELETE_TEXT_H
#define QFS_CLI_BACKUP_UNDELETE_TEXT_H

#include "admin/backup/undelete/choice.h"

/* A function for backup_cmd.warn. */
void undelete_warn(struct backup_cmd *cmd, const char *text);
/* Prints the distinct versions, below `path` unless that is NULL. Returns whether there are any. */
bool undelete_print_versions(struct backup_history *history, const char *path);
/* As backup_choose(), with a note if it continues an interrupted run. */
enum backup_choice undelete_choose(struct backup_history *history, const char *target, bool replaces,
                                   struct backup_version *out);
/* Prints notes if older snapshots have entries that the chosen one lacks. */
void undelete_mention_older(struct backup_history *history, const struct backup_version *chosen, const char *path,
                            bool replaces);

/* These report what a command has done. The first takes and returns the exit code of its failure. */
int undelete_print_incomplete(const struct backup_cmd *cmd, const char *target, int code);
/* Returns `code`, or EXIT_PARTIAL if that is 0 and the command has passed over an omitted volume. */
int undelete_print_omitted(const struct backup_cmd *cmd, int code);
void undelete_print_result(const struct backup_cmd *cmd, const char *target, const struct backup_version *version);
void undelete_print_replaced(const char *target, const struct backup_version *version, uint64_t changed);
/* Returns the name of a snapshot as a word of the shell. The caller frees it. */
char *undelete_quote(struct slice snapshot);

#endif
