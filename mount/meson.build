mount_sources = files(
  'attach.c',
  'caller.c',
  'dir.c',
  'handle.c',
  'init.c',
  'node.c',
  'notify.c',
  'ops.c',
  'ops_attr.c',
  'ops_dir.c',
  'ops_file.c',
  'ops_ioctl.c',
  'ops_name.c',
  'ops_xattr.c',
  'owed.c',
  'place.c',
  'reply.c',
  'request.c',
  'session.c',
)
mount_lib = static_library('qfs_mount', mount_sources, include_directories: root, dependencies: [kv_dep, fuse3, threads])
mount_dep = declare_dependency(link_with: mount_lib, include_directories: root, dependencies: [kv_dep, fuse3, threads])
