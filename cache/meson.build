cache_sources = files(
  'acquire.c',
  'cache.c',
  'data.c',
  'entry.c',
  'epoch.c',
  'forward.c',
  'kernel.c',
  'local.c',
  'loss.c',
  'pace.c',
  'pattern.c',
  'ranges.c',
  'readahead.c',
  'recovery.c',
  'release.c',
  'request.c',
  'rescue.c',
  'rescue_plan.c',
  'stream.c',
  'wall.c',
)
cache_lib = static_library('qfs_cache', cache_sources, include_directories: root, dependencies: [kv_dep])
cache_dep = declare_dependency(link_with: cache_lib, include_directories: root, dependencies: [kv_dep])
