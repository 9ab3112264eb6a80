util_sources = files(
  'fatal.c',
  'file.c',
  'memory.c',
  'number.c',
  'pidfile.c',
  'text.c',
)
util_deps = [base_dep, dependency('libutf8proc')]
util_lib = static_library('qfs_util', util_sources, include_directories: root, dependencies: util_deps)
util_dep = declare_dependency(link_with: util_lib, include_directories: root, dependencies: util_deps)
