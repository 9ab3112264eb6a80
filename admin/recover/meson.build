recover_sources = files(
  'adopt.c',
  'export.c',
  'recover.c',
  'recover_columns.c',
  'recover_data.c',
  'recover_host.c',
  'recover_point.c',
  'recover_reader.c',
  'recover_return.c',
  'recover_sources.c',
  'recover_survivor.c',
  'restorable.c',
)
recover_deps = [backup_dep, setup_dep]
recover_lib = static_library('qfs_recover', recover_sources, include_directories: root, dependencies: recover_deps)
recover_dep = declare_dependency(link_with: recover_lib, include_directories: root, dependencies: recover_deps)
