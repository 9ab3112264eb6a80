change_sources = files(
  'add.c',
  'change.c',
  'disks.c',
  'join.c',
  'leave.c',
  'procedures.c',
  'remove.c',
  'replace.c',
  'run.c',
  'scrub.c',
  'step.c',
)
change_lib = static_library('qfs_change', change_sources, include_directories: root, dependencies: monitor_dep)
change_dep = declare_dependency(link_with: change_lib, include_directories: root, dependencies: monitor_dep)
