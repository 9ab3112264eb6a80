daemon_sources = files(
  'identify.c',
  'log.c',
  'process.c',
  'succession.c',
  'upgrade.c',
  'upkeep.c',
)
daemon_deps = [cluster_dep, mount_dep]
daemon_lib = static_library('qfs_daemon', daemon_sources, include_directories: root, dependencies: daemon_deps)
daemon_dep = declare_dependency(link_with: daemon_lib, include_directories: root, dependencies: daemon_deps)
