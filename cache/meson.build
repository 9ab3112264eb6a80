cache_sources = files(
  'acquire.c',
  'cache.c',
  'data.c',
  'entry.c',
  'epoch.c',
  'kernel.c',
  'local.c',
  'pattern.c',
  'ranges.c',
  'readahead.c',
  'release.c',
  'request.c',
  'stream.c',
)
cache_lib = static_library('qfs_cache', cache_sources, include_directories: root, dependencies: [kv_dep])
cache_dep = declare_dependency(link_with: cache_lib, include_directories: root, dependencies: [kv_dep])
