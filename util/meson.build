util_sources = files(
  'caller.c',
  'cgroup.c',
  'descendants.c',
  'fatal.c',
  'file.c',
  'group_probe.c',
  'interrupt.c',
  'listing.c',
  'lz4_block.c',
  'memory.c',
  'processors.c',
  'mounts.c',
  'node_census.c',
  'number.c',
  'pidfile.c',
  'subprocess.c',
  'supervisor.c',
  'supervisor_plan.c',
  'supervisor_process.c',
  'supervisor_spawn.c',
  'suspend.c',
  'text.c',
  'unpack.c',
)
util_deps = [base_dep, lz4, zlib, zstd, dependency('liblzma'),
  meson.get_compiler('c').find_library('bz2', kwargs: bundled), dependency('libutf8proc', kwargs: bundled)]
util_lib = static_library('qfs_util', util_sources, include_directories: root, dependencies: [util_deps, libmount])
util_dep = declare_dependency(link_with: util_lib, include_directories: root, dependencies: util_deps)
