/* tree.c - see tree.h. */
#include "cli/admin/tree.h"

#include <stdlib.h>
#include <sys/stat.h>

#include "admin/client/volumes.h"
#include "util/file.h"
#include "util/text.h"

enum { FOUND_LINK = SCOPE_ELSEWHERE - 1 };

/* As on a mount, the name .snapshots leads to the snapshots unless a real entry has it. */
static int look_up(struct kv_request *request)
{
    struct cli_tree *tree = request->waiter.arg;
    const struct kv_op *op = &request->call.op;
    int err = cli_call(&tree->client, op, tree->timeout_ms, &request->reply, NULL);
    if (err != -ENOENT || fs_tag_of(op->ino) || !slice_eq(op->name, slice_str(KV_SNAPSHOTS_NAME))) return err;
    return cli_call(&tree->client, &(struct kv_op){.code = KV_GETATTR, .ino = op->ino | FS_TAG_LIST}, tree->timeout_ms,
                    &request->reply, NULL);
}

/* A relative path in a mount starts at the current directory, as for du(1). */
static int translate(struct cli_tree *tree, const char *given, char out[PATH_MAX])
{
    int code = given && given[0] != '/' ? scope_locate(&tree->scope, given, out) : SCOPE_ELSEWHERE;
    return code == SCOPE_ELSEWHERE ? scope_directory(&tree->scope, given, true, out) : code;
}

/* Returns FOUND_LINK, without a message, if the path is or contains a symbolic link. */
static int find_start(struct cli_tree *tree, const char *path, struct fs_attr *at)
{
    const struct text_shown shown = text_show(slice_str(path));
    buf_clear(&tree->path);
    buf_clear(&tree->start);
    size_t alias = volumes_alias_length(slice_str(path));
    if (!kv_path_normalize(path + alias, &tree->path))
        return fail(EXIT_FAILED, "give the path %s without '..'", shown.text);
    buf_append(&tree->start, path, alias);
    if (tree->path.n) put_u8(&tree->start, '/');
    put_bytes(&tree->start, buf_slice(&tree->path));
    int err =
        volumes_walk_with((struct kv_waiter){.arg = tree, .wait = look_up}, buf_slice(&tree->start), KV_PATH_FIND, at);
    if (err == -ETIMEDOUT) return fail(EXIT_UNREACHABLE, NO_ANSWER_TEXT);
    if (S_ISLNK(at->mode)) return FOUND_LINK;
    if (err) return fail(EXIT_FAILED, "cannot find %s in the cluster: %s", shown.text, err_text(err));
    if (fs_tag_of(at->ino) == FS_TAG_LIST)
        return fail(EXIT_FAILED, "%s lists the snapshots; name one of them, or see `quorumfs snapshot list`",
                    shown.text);
    return 0;
}

/* The target of a link depends on where the cluster is mounted, so only the kernel can follow it. This is not the first
 * attempt, because it would hang without a quorum. */
static int follow_links(struct cli_tree *tree, const char *given, struct fs_attr *at)
{
    char local[PATH_MAX], path[PATH_MAX];
    const struct text_shown shown = text_show(buf_slice(&tree->start));
    int code = given ? scope_locate(&tree->scope, given, path) : SCOPE_ELSEWHERE;
    if (code == SCOPE_ELSEWHERE)
        return fail(EXIT_FAILED, "%s is or contains a symbolic link; give its path in a mount", shown.text);
    if (code) return code;
    if (!realpath(given, local)) return fail(EXIT_FAILED, "cannot follow %s: %s", shown.text, strerror(errno));
    code = scope_locate(&tree->scope, local, path);
    if (code == SCOPE_ELSEWHERE) return fail(EXIT_FAILED, "%s leads out of the cluster", shown.text);
    if (!code) code = find_start(tree, path, at);
    return code == FOUND_LINK ? fail(EXIT_FAILED, "%s has just changed; try again", shown.text) : code;
}

int cli_tree_open(struct cli_tree *tree, const char *command, const char *given)
{
    char path[PATH_MAX];
    if (given && !given[0]) return usage_error(command, "the path is empty");
    const bool absolute = given && (tree->absolute || volumes_alias_length(slice_str(given)));
    char *local = given && !absolute ? file_absolute(given) : NULL;
    int code = scope_parse(&tree->scope, command, tree->spec, local);
    free(local);
    if (code) return code;
    cli_client_open(&tree->client, &tree->scope.cluster, command);
    tree->top = (struct fs_attr){.ino = FS_ROOT_INO};
    code = scope_open(&tree->scope, &tree->client, tree->timeout_ms);
    if (!code && !absolute) code = translate(tree, given, path);
    if (!code) code = find_start(tree, absolute ? given : path, &tree->top);
    return code == FOUND_LINK ? follow_links(tree, absolute ? NULL : given, &tree->top) : code;
}

void cli_tree_close(struct cli_tree *tree)
{
    if (tree->client.kv) cli_client_close(&tree->client);
    buf_free(&tree->start);
    buf_free(&tree->path);
}
