verify_sources = files(
  'check.c',
  'children.c',
  'run.c',
  'work_append.c',
  'work_create.c',
  'work_lock.c',
  'work_quiet.c',
  'work_register.c',
  'worker.c',
)
verify_lib = static_library('qfs_verify', verify_sources, include_directories: root, dependencies: base_dep)
verify_dep = declare_dependency(link_with: verify_lib, include_directories: root, dependencies: base_dep)
