/* config_block.h - the marked block that set-up keeps in node.conf and in /etc/fstab. The other lines of those files
 * belong to the administrator. These functions work on text, and the caller frees each result. */
#ifndef QFS_SETUP_CONFIG_BLOCK_H
#define QFS_SETUP_CONFIG_BLOCK_H

/* Returns the lines of the block, or NULL if there is none. */
char *config_block_lines(const char *text);
/* Returns the text with `lines` as its block, which comes last. NULL only removes the block. */
char *config_block_replace(const char *text, const char *lines);

#endif
