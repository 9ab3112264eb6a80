setup_sources = files(
  'clone.c',
  'config_block.c',
  'data.c',
  'disk_change.c',
  'down.c',
  'host.c',
  'host_directory.c',
  'host_system.c',
  'identities.c',
  'leave.c',
  'membership.c',
  'rejoin.c',
  'replace.c',
  'network.c',
  'node_conf.c',
  'readdress.c',
  'recovered.c',
  'reuse.c',
  'settings.c',
  'setup.c',
  'starter.c',
  'stores.c',
  'systemd.c',
  'up.c',
)
setup_deps = [change_dep, mount_dep]
setup_lib = static_library('qfs_setup', setup_sources, include_directories: root, dependencies: setup_deps)
setup_dep = declare_dependency(link_with: setup_lib, include_directories: root, dependencies: setup_deps)
