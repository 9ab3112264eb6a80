fs_sources = files(
  'check.c',
  'data.c',
  'dirent.c',
  'extent.c',
  'inode.c',
  'key.c',
  'list.c',
  'op_attr.c',
  'op_create.c',
  'op_lookup.c',
  'op_read.c',
  'op_rename.c',
  'op_unlink.c',
  'op_write.c',
  'op_xattr.c',
  'path.c',
  'paths.c',
  'payload.c',
  'session.c',
)
fs_lib = static_library('qfs_fs', fs_sources, include_directories: root, dependencies: [base_dep])
fs_dep = declare_dependency(link_with: fs_lib, include_directories: root, dependencies: [base_dep])
